// Goal: while all replicas run and stay connected, each of them gets every write without anti-entropy (P13). Method: the
// simulated cluster on virtual time. A seed draws stalls, slow disks and distances, so that rounds end by their timeouts.
// PLOGDB_SEED sets the first seed, and PLOGDB_SEEDS their number.
import { expect, it } from "vitest";
import type { Key } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { keysOf, restart, runUntil, set, started, viewsOf, write } from "./harness.ts";

const FIRST_SEED = Number(process.env["PLOGDB_SEED"] ?? 1);
const SEEDS = Number(process.env["PLOGDB_SEEDS"] ?? 20);
const BURSTS = 8;
const STEPS_PER_BURST = 8;
const KEYS_PER_STEP = 4;
const KEYS_PER_BURST = STEPS_PER_BURST * KEYS_PER_STEP;

/** Writes each key up to three times and reads some, at any replicas. Returns at once. */
function startRequests(cluster: SimulatedCluster, random: Random, keys: readonly Key[]): void {
  const anyReplica = (): number => random.below(cluster.options.replicas);
  for (const key of keys) {
    const writes = random.chance(0.7) ? 1 : 2 + random.below(2);
    for (let i = 0; i < writes; i++) cluster.write(anyReplica(), key, set(`v${i}`), () => undefined);
    if (random.chance(0.3)) cluster.read(anyReplica(), key, () => undefined);
  }
}

/** Starts requests while event loops stall, and disks and connections become slow. All delays end afterwards. */
function runBurst(cluster: SimulatedCluster, random: Random, keys: readonly Key[]): void {
  const { replicas } = cluster.options;
  const paused = new Set<number>();
  for (let step = 0; step < STEPS_PER_BURST; step++) {
    // A later write repairs its key, so only one key is used again in the next step.
    startRequests(cluster, random, keys.slice(step * KEYS_PER_STEP, (step + 1) * KEYS_PER_STEP + 1));
    cluster.run(random.below(400) / 1000);
    const replica = random.below(replicas);
    const kind = random.below(3);
    if (kind === 0) cluster.slowDisk(replica, random.chance(0.5) ? 1 : 20 + random.below(800));
    else if (kind === 1) cluster.network.lag(replica, random.chance(0.5) ? 0 : random.below(40_000));
    else if (paused.delete(replica)) cluster.resume(replica);
    else {
      paused.add(replica);
      cluster.pause(replica);
    }
    cluster.run(random.below(60));
  }
  for (const replica of paused) cluster.resume(replica);
  for (let replica = 0; replica < replicas; replica++) {
    cluster.slowDisk(replica, 1);
    cluster.network.lag(replica, 0);
  }
}

it.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
  "every replica gets the writes whose rounds timed out, seed %i",
  { tags: "slow" },
  (seed) => {
    const random = new Random(seed * 7919);
    const cluster = started(seed, { replicas: random.chance(0.3) ? 5 : 3, repair: { verifySeconds: 3600 } });
    cluster.run(10_000); // the first pass of anti-entropy ends
    const keys = keysOf(BURSTS * KEYS_PER_BURST);
    for (let burst = 0; burst < BURSTS; burst++) {
      runBurst(cluster, random, keys.slice(burst * KEYS_PER_BURST, (burst + 1) * KEYS_PER_BURST));
      cluster.run(random.below(300));
    }
    cluster.run(5000);
    const positions = keys.map((key) => ({
      key,
      at: viewsOf(cluster, key).map(({ chosenIndex }) => chosenIndex),
    }));
    expect(positions.filter(({ at }) => at.some((position) => position > 0)).length).toBeGreaterThan(keys.length / 2);
    expect(positions.filter(({ at }) => new Set(at).size > 1)).toEqual([]);
  },
);

// A proposer that ends after its reply sends no commit notice. But the replica that voted looks after the undecided
// entry (P27), and a restart makes all replicas compare their keys, long before the next regular pass (P26).
it.each([1, 2, 3])("a replica that was left out gets the writes of a proposer that restarts, seed %i", (seed) => {
  const cluster = started(seed, { repair: { verifySeconds: 3600 } });
  cluster.run(10_000);
  for (const key of keysOf(300, "warm")) write(cluster, 0, key, set("v")); // until the proposer leaves a peer out (P8)
  const acknowledged: Key[] = [];
  for (const key of keysOf(40)) {
    cluster.write(0, key, set("v"), ({ status }) => {
      if (status === "ok") acknowledged.push(key);
      for (const peer of [1, 2]) cluster.network.cut(0, peer);
    });
  }
  runUntil(cluster, 1000, () => acknowledged.length > 0);
  cluster.kill(0, "silent");
  const missing = (): Key[] =>
    acknowledged.filter((key) => [1, 2].some((replica) => cluster.nodeStore(replica)?.newest(key) === null));
  cluster.run(2);
  expect(missing().length).toBeGreaterThan(0);
  cluster.network.heal();
  restart(cluster, 0);
  cluster.run(7000);
  expect(missing()).toEqual([]);
});
