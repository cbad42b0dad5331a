/** Mutants of the fast path. Each leaves out one condition of a step, and a simulated group must notice that. */
import { Flight } from "../../../src/replica/fast/flight.ts";
import { writeVote } from "../../../src/replica/fast/output.ts";
import { FastSteps } from "../../../src/replica/fast/steps.ts";
import { FastPath } from "../../../src/replica/fast/fast-path.ts";
import type { MutantSuite } from "../swarm/mutants/mutant-suite.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import { drawPlan } from "../swarm/plan.ts";
import { runPlan } from "../swarm/run.ts";
import type { Row } from "../../../src/replica/fast/row.ts";
import { bySeeds, type Kill } from "../swarm/mutants/seeds.ts";

type Handler = "onPrepare" | "onSubmit" | "onAccept" | "onQuery" | "onState" | "onNotice";

/** The handler takes every position for untouched. */
function blind(name: Handler): () => void {
  return replaced(
    FastSteps.prototype,
    name,
    (handler) =>
      function (this: FastSteps, flight, row) {
        const restore = replaced(Flight.prototype, "isUntouched", () => () => true);
        const isFast = handler.call(this, flight, row);
        restore();
        return isFast;
      },
  );
}

/** The handler finds in the message what it hopes for. */
function credulous(name: Handler, hoped: (flight: Flight) => Partial<Row>): () => void {
  return replaced(
    FastSteps.prototype,
    name,
    (handler) =>
      function (this: FastSteps, flight, row) {
        return handler.call(this, flight, Object.assign(Object.create(row) as Row, hoped(flight)));
      },
  );
}

const MUTANTS: readonly { readonly name: string; readonly rule: string; readonly apply: () => () => void }[] = [
  {
    name: "flight_second_grant",
    rule: "P3: the leader accepts a second entry at its fast ballot",
    apply: () => blind("onSubmit"),
  },
  {
    name: "flight_second_accept",
    rule: "P3: an acceptor accepts twice at a fast ballot",
    apply: () => blind("onAccept"),
  },
  { name: "flight_hides_accept", rule: "P18: a state leaves out an accepted entry", apply: () => blind("onQuery") },
  {
    name: "flight_stale_read",
    rule: "P19: a read ignores a newer position",
    apply: () => credulous("onState", () => ({ position: 0 })),
  },
  {
    name: "flight_any_notice",
    rule: "P13: any commit notice chooses the accepted entry",
    apply: () => credulous("onNotice", ({ accepted, position }) => ({ ballot: accepted, position: position + 1 })),
  },
  { name: "flight_empty_promise", rule: "P1: a promise leaves out an accepted entry", apply: () => blind("onPrepare") },
  {
    name: "flight_one_promise",
    rule: "P11: one promise begins the second phase",
    apply: () => replaced(FastSteps.prototype, "isPromised", () => () => true),
  },
  {
    name: "flight_any_ballot",
    rule: "P1: an acceptor accepts below its promise",
    apply: () =>
      replaced(
        FastSteps.prototype,
        "mayAccept",
        () => (flight) => flight.acceptedEntry === null && !flight.hasClient(),
      ),
  },
  {
    name: "flight_one_vote",
    rule: "P9: one vote decides",
    apply: () => replaced(FastSteps.prototype, "isDecided", () => () => true),
  },
  {
    name: "flight_vote_early",
    rule: "P2: a vote leaves before its record is durable",
    apply: () =>
      replaced(
        FastPath.prototype,
        "run",
        (run) =>
          function (this: FastPath) {
            const restore = replaced(this.host, "record", (put) => (record, header, isNew) => {
              put(record, header, isNew);
              if (record.proposer !== -1 && record.proposer !== this.host.context.self) writeVote(this.host, record);
            });
            run.call(this);
            restore();
          },
      ),
  },
];

const SEEDS = 300;

function kill(name: string, effort: number, lastSeed?: number): Kill | null {
  const restore = MUTANTS.find((one) => one.name === name)?.apply();
  try {
    return bySeeds(SEEDS * effort, lastSeed, (seed) => {
      // A state comes without a newer entry only if that has more than 1 KiB (P21).
      const plan = {
        ...drawPlan(seed, { profile: "network", replicas: 3 }),
        mostValueBytes: 3000,
        cacheBytes: 1 << 20,
      };
      return runPlan(plan).violations[0];
    });
  } finally {
    restore?.();
  }
}

export const suite: MutantSuite = { name: "fast", mutants: MUTANTS, kill };
