// Clients repeat nothing that may have been applied, keep the order of their calls on a key, and read no stale value (R1 to R4).
// Each write pushes a unique name or adds 1, so the final state shows how often it was applied. PLOGDB_SEED chooses other faults.
import { expect, it, onTestFinished, vi } from "vitest";
import { Connection } from "../../../src/api/client/connection.ts";
import { type PlogClient, PlogError, type Simulation, simulate } from "../../../src/api/simulation.ts";
import { connected, disturb } from "./clients.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const SEEDS = process.env.PLOGDB_LONG === "1" ? 200 : 2;
const FAULTY_MS = 4000;
const KEYS = ["a", "b", "c"];

class History {
  readonly violations: string[] = [];
  /** By name: "ok", or the outcome of the error. A dead client's calls stay unknown. */
  readonly outcomes = new Map<string, string | undefined>();
  /** For each counter: the highest value that any finished call has shown, and how many increments may have been applied. */
  readonly counters = new Map(KEYS.map((key) => [key, { shown: 0, possible: 0, sums: new Set<number>() }]));
  isOver = false;

  async work(sim: Simulation, db: PlogClient, client: number): Promise<void> {
    for (let number = 0; !this.isOver; await sim.sleep(sim.random(40))) {
      const [key = "", kind] = [KEYS[sim.random(KEYS.length)], sim.random(5)];
      const name = (how: string): string => `${how} ${client} ${number++}`;
      const push = (how: string, write: (value: string) => Promise<unknown>, value = name(how)): Promise<void> => {
        this.outcomes.set(value, "unknown");
        return write(value).then(
          () => void this.outcomes.set(value, "ok"),
          (error: unknown) => void this.outcomes.set(value, outcomeOf(error)),
        );
      };
      const list = `list/${key}`;
      if (kind === 0) await Promise.all([1, 2, 3].map(() => push("ordered", (value) => db.list(list).push(value))));
      else if (kind === 1) await push("batch", (value) => db.batch([{ type: "list.push", key: list, value }]));
      else if (kind === 2) await push("tx", (value) => db.transaction((tx) => tx.list(list).push(value)));
      else await this.#count(db, key, kind === 3);
    }
  }

  async #count(db: PlogClient, key: string, adds: boolean): Promise<void> {
    const counter = this.counters.get(key) ?? { shown: 0, possible: 0, sums: new Set() };
    const least = counter.shown + (adds ? 1 : 0);
    if (adds) counter.possible++;
    try {
      const value = Number(
        adds ? await db.increment(`count/${key}`) : Buffer.from((await db.get(`count/${key}`)) ?? "0"),
      );
      if (value < least || value > counter.possible || (adds && counter.sums.has(value)))
        this.violations.push(`${key}: ${value} is not from ${least} to ${counter.possible}, or is a second sum`);
      if (adds) counter.sums.add(value);
      counter.shown = Math.max(counter.shown, value);
    } catch (error) {
      if (outcomeOf(error) === "not-applied" && adds) counter.possible--;
    }
  }

  check(lists: readonly (readonly string[])[]): void {
    const all = lists.flat();
    for (const [name, outcome] of this.outcomes) {
      const times = all.filter((one) => one === name).length;
      if (times > 1 || (outcome !== "unknown" && times !== (outcome === "ok" ? 1 : 0)))
        this.violations.push(`"${name}" ended with ${outcome}, and was applied ${times} times`);
    }
    for (const list of lists) {
      const last = new Map<string, number>();
      for (const name of list.filter((one) => this.outcomes.get(one) === "ok")) {
        const [, client = "", number] = name.split(" ");
        if (Number(number) < (last.get(client) ?? 0)) this.violations.push(`"${name}" was overtaken`);
        last.set(client, Number(number));
      }
    }
  }
}

function outcomeOf(error: unknown): string | undefined {
  if (error instanceof PlogError && (error.retryable || error.code === "UNKNOWN")) return error.outcome;
  throw error;
}

/** Like a user, it begins a new watch when one rejects. */
async function keepCopy(sim: Simulation, db: PlogClient, copy: Map<string, string | null>): Promise<never> {
  for (; ; await sim.sleep(100)) {
    try {
      for await (const { key, value } of db.view({ prefix: "count/", encoding: "text" }).watch({ initial: true }))
        copy.set(key, value);
    } catch (error) {
      outcomeOf(error);
    }
  }
}

async function run(seed: number): Promise<History> {
  const history = new History();
  await simulate({ seed, faultEveryMs: 250, clockSkewMs: 100, requestMs: 1000 }, async (sim) => {
    const [victim, ...clients] = (await Promise.all([1, 2, 3, 4, 5].map(() => connected(sim)))) as [
      PlogClient,
      PlogClient,
    ];
    const copy = new Map<string, string | null>();
    void keepCopy(sim, clients[0], copy);
    void history.work(sim, victim, -1);
    void sim.sleep(sim.random(FAULTY_MS)).then(() => sim.kill(victim));
    const workers = Promise.all([
      disturb(sim, clients, FAULTY_MS),
      ...clients.map((db, at) => history.work(sim, db, at)),
    ]);
    await Promise.race([sim.sleep(FAULTY_MS), workers]);
    await sim.calm();
    history.isOver = true;
    await workers;
    await sim.sleep(4000);
    const db = await sim.connect();
    history.check(
      await Promise.all(
        KEYS.map(async (key) => (await db.list(`list/${key}`).slice()).map((one) => Buffer.from(one).toString())),
      ),
    );
    for (const [key, { shown, possible }] of history.counters) {
      const value = await db.view({ encoding: "text" }).get(`count/${key}`);
      if (Number(value) < shown || Number(value) > possible) history.violations.push(`${key} ends at ${value}`);
      if ((copy.get(key) ?? null) !== value)
        history.violations.push(`the copy of ${key} is ${copy.get(key)}, not ${value}`);
    }
  });
  return history;
}

it(`histories through clients hold under partitions, pauses and deaths (PLOGDB_SEED=${SEED})`, {
  tags: "slow",
  timeout: 300_000 + 5000 * SEEDS,
}, async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) {
    const { violations, outcomes } = await run(seed);
    expect(violations, `seed ${seed}`).toEqual([]);
    expect([...outcomes.values()], `seed ${seed}`).toContain("ok");
  }
});

it("catches the mutant R1: a client repeats a write whose connection was lost", { tags: "slow" }, async () => {
  const { end } = Connection.prototype;
  const mutant = vi.spyOn(Connection.prototype, "end").mockImplementation(function (this: Connection, error) {
    end.call(this, error, false);
  });
  onTestFinished(() => mutant.mockRestore());
  let violations: readonly string[] = [];
  for (let seed = 1; seed <= 20 && violations.length === 0; seed++) ({ violations } = await run(seed));
  expect(violations).not.toEqual([]);
});
