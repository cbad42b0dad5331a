// Each message has one index, and counts once (A1 to A5). PLOGDB_SEED chooses other faults. `npm run mutants` hunts the mutants.
import { expect, it } from "vitest";
import { EVENTS, runMessages } from "./run.ts";

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const IS_LONG = process.env.PLOGDB_LONG === "1";
/** Each seed has the next event. */
const SEEDS = EVENTS.length * (IS_LONG ? 50 : 1);
const ALWAYS = [...EVENTS, "applied", "skipped", "trim", "deletion"];
const RARE = ["repeated by the library", "UNKNOWN", "sender dies", "answers lost", "kill", "kill-all", "isolate"];

it(`holds through clients, beside deaths, lost answers, trims, moves, flushes and restores (PLOGDB_SEED=${SEED})`, {
  tags: "slow",
  timeout: 300_000 + 20_000 * SEEDS,
}, async () => {
  const met = new Set<string>();
  for (let seed = SEED; seed < SEED + SEEDS; seed++) {
    const { violations, counts } = await runMessages(seed);
    expect(violations, `seed ${seed}`).toEqual([]);
    for (const name of Object.keys(counts)) met.add(name);
  }
  expect([...met]).toEqual(expect.arrayContaining(IS_LONG ? [...ALWAYS, ...RARE] : ALWAYS));
});
