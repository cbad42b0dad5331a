// Goal: while links are cut, each node with a majority continues (P10). A single request takes less than 100 ms,
// whichever node leads the key. Under load, no such node is without a write for 250 ms, and no request takes 150 ms.
// Method: the simulated cluster, whose virtual time does not depend on the machine. The cuts are those of
// test/cluster/partitions.test.ts.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import type { WriteOutcome } from "../../src/values/operation.ts";
import type { CutMode } from "../verification/group/network.ts";
import { keyLedBy } from "../verification/model/keys.ts";
import { read, set, started, textOf, write } from "./harness.ts";

const WITHIN_MS = 100;
/** Longer than the time after which a silent connection ends. */
const CUT_MS = 6000;
const PAUSE_MS = 250;
const ALL = [0, 1, 2];

interface Scenario {
  readonly name: string;
  /** Directions in which nothing arrives, such as "02" for 0 to 2. */
  readonly cuts: readonly string[];
  readonly available: readonly number[];
}

const SCENARIOS: readonly Scenario[] = [
  { name: "0 and 2 cannot reach each other", cuts: ["02", "20"], available: ALL },
  { name: "0 is isolated", cuts: ["01", "10", "02", "20"], available: [1, 2] },
  { name: "1 is isolated", cuts: ["10", "01", "12", "21"], available: [0, 2] },
  { name: "2 is isolated", cuts: ["20", "02", "21", "12"], available: [0, 1] },
  { name: "1 receives nothing from 0", cuts: ["01"], available: ALL },
  { name: "no node receives anything from 2", cuts: ["20", "21"], available: [0, 1] },
  { name: "0 receives nothing", cuts: ["10", "20"], available: [1, 2] },
];

/** Uses one key through all available nodes in turn, beginning with `first`. Returns the longest request in ms. */
function longestRequestMs({ cuts, available }: Scenario, mode: CutMode, leader: number, first: number): number {
  const cluster = started(1 + leader);
  const key = keyLedBy(leader);
  for (const [from, to] of cuts) cluster.network.cut(Number(from), Number(to), mode);
  const endUs = cluster.time.nowUs + CUT_MS * 1000;
  let longestUs = 0;
  const timed = <T>(request: () => T): T => {
    const beganUs = cluster.time.nowUs;
    const outcome = request();
    longestUs = Math.max(longestUs, cluster.time.nowUs - beganUs);
    return outcome;
  };
  const nodeAt = (turn: number): number => available[turn % available.length] ?? -1;
  for (let turn = first; cluster.time.nowUs < endUs; turn++) {
    const value = String(turn);
    expect(timed(() => write(cluster, nodeAt(turn), key, set(value)))).toMatchObject({ status: "ok" });
    expect(textOf(timed(() => read(cluster, nodeAt(turn + 1), key)))).toBe(value);
    cluster.run(PAUSE_MS);
  }
  return longestUs / 1000;
}

const BUSY_KEYS = 50;
const READ_SHARE = 0.4;
const THINK_US = 10_000;
const CLIENTS_PER_NODE = 3;
const BUSY_CUT_MS = 1500;
/** Far below the second after which a replica recovers any undecided position (P27). */
const GAP_MS = 250;
/** A peer that still sends is avoided after one heartbeat interval and the tolerated lag (P17). */
const BUSY_WITHIN_MS = 150;

/**
 * Clients of all nodes use the same few keys, also at a node that loses its majority. So the cut leaves positions
 * undecided. Returns the longest time for which an available node completed no write, and its longest request.
 */
function longestUnderLoad({ cuts, available }: Scenario, seed: number): { gapMs: number; requestMs: number } {
  const cluster = started(seed);
  const random = new Random(seed);
  const lastUs = ALL.map(() => cluster.time.nowUs);
  let longestUs = 0;
  let longestRequestUs = 0;
  const noteGap = (node: number): void => {
    if (available.includes(node)) longestUs = Math.max(longestUs, cluster.time.nowUs - (lastUs[node] ?? 0));
    lastUs[node] = cluster.time.nowUs;
  };
  const request = (node: number): void => {
    const key = userKey(`key:${String(random.below(BUSY_KEYS))}`);
    const beganUs = cluster.time.nowUs;
    const next = (): void => {
      if (available.includes(node)) longestRequestUs = Math.max(longestRequestUs, cluster.time.nowUs - beganUs);
      cluster.time.after(random.below(THINK_US), () => request(node));
    };
    const onWrite = ({ status }: WriteOutcome): void => {
      if (status === "ok") noteGap(node);
      next();
    };
    if (random.chance(READ_SHARE)) cluster.read(node, key, next);
    else cluster.write(node, key, set("v"), onWrite);
  };
  for (const node of ALL) for (let i = 0; i < CLIENTS_PER_NODE; i++) request(node);
  cluster.run(100);
  for (const [from, to] of cuts) cluster.network.cut(Number(from), Number(to), "stalled");
  cluster.run(BUSY_CUT_MS);
  available.forEach(noteGap);
  return { gapMs: longestUs / 1000, requestMs: longestRequestUs / 1000 };
}

describe.each(["lossy", "stalled"] as const)("nodes with a majority answer within 100 ms, with %s links", (mode) => {
  it.each(SCENARIOS)("while $name", (scenario) => {
    for (const leader of ALL) {
      for (const first of scenario.available.keys()) {
        expect(longestRequestMs(scenario, mode, leader, first)).toBeLessThan(WITHIN_MS);
      }
    }
  });
});

describe("nodes with a majority continue within 250 ms after a cut under load", { tags: "slow" }, () => {
  it.each(SCENARIOS)("while $name", (scenario) => {
    for (const seed of [1, 2]) {
      const { gapMs, requestMs } = longestUnderLoad(scenario, seed);
      expect(gapMs).toBeLessThan(GAP_MS);
      expect(requestMs).toBeLessThan(BUSY_WITHIN_MS);
    }
  });
});
