/**
 * Checks the answers for one key by the versions that they name. This needs no search, so it covers every operation:
 * - Order: versions follow real time, and the writes through one node follow the order of their calls (P15).
 * - Effects: a write turns the version below it into what the value model says, and reads return that.
 */
import { wallMsAt } from "../../../src/sim/virtual-time.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import { modelCertain, type ModelValue, resultText, text } from "../model/value-model.ts";
import type { World } from "./profile.ts";

export interface Answered {
  readonly key: string;
  readonly what: string;
  /** Rises with each call. */
  readonly number: number;
  readonly nodeId: string;
  readonly start: number;
  readonly end: number;
  /** Null: a read. */
  readonly operation: Operation | null;
  /** Null: the process died. */
  readonly outcome: WriteOutcome | ReadOutcome | null;
}

type Versioned = Answered & { readonly outcome: { readonly status: "ok" } };
type Judge = Pick<World, "report" | "count">;

/** No node's wall clock is further ahead. */
const MOST_SKEW_MS = 100;

export function checkVersions(answers: readonly Answered[], judge: Judge): void {
  const rank = ({ outcome, operation }: Versioned): number => outcome.version * 2 + (operation === null ? 1 : 0);
  const sorted = answers
    .filter((one): one is Versioned => one.outcome?.status === "ok" && one.outcome.version > 0)
    .sort((a, b) => rank(a) - rank(b) || a.start - b.start);
  checkOrder(sorted, judge);
  checkEffects(sorted, judge);
}

function checkOrder(sorted: readonly Versioned[], judge: Judge): void {
  const lastWrites = new Map<string, Versioned>();
  let latest: Versioned | undefined;
  let written = 0;
  for (const one of sorted) {
    if (latest !== undefined && one.end < latest.start)
      judge.report("order", `${one.what} ended before ${latest.what} began, but took effect later`);
    if (latest === undefined || one.start > latest.start) latest = one;
    if (one.operation === null) continue;
    if (one.outcome.version === written) judge.report("order", `${one.what} got the version of another write`);
    written = one.outcome.version;
    const before = lastWrites.get(one.nodeId);
    if (before !== undefined && before.number > one.number)
      judge.report("call-order", `${before.what} took effect before ${one.what}`);
    lastWrites.set(one.nodeId, one);
  }
}

function checkEffects(sorted: readonly Versioned[], judge: Judge): void {
  let known: ModelValue = { text: null, version: 0, expiryMs: 0 };
  for (const { what, operation, outcome, end } of sorted) {
    const { version } = outcome;
    if ("found" in outcome) {
      const read = { text: text(outcome.value), version, expiryMs: outcome.expiryMs };
      if (known.version === version && (known.text !== read.text || known.expiryMs !== read.expiryMs))
        judge.report("effects", `${what} returned ${JSON.stringify(read)}, not ${JSON.stringify(known)}`);
      known = read;
    } else if (operation !== null && known.version === version - 1) {
      const expected = modelCertain(operation, known, wallMsAt(end) + MOST_SKEW_MS);
      if (expected === null) continue;
      if (expected.refusal !== null || expected.result !== resultText(operation, outcome.result))
        judge.report("effects", `${what} on ${JSON.stringify(known)} should end as ${JSON.stringify(expected)}`);
      judge.count("effects checked");
      known = expected.next;
    }
  }
}
