// Goal: no node's writes of a key starve while the other nodes write that key all the time (P7, P12, P16). Method: the
// simulated cluster on virtual time. A seed draws distances, slow disks, a learner or a dead node, and the pace of the
// writers. PLOGDB_SEED sets the first seed, and PLOGDB_SEEDS their number.
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";

const KEY = userKey("hot");
const FIRST_SEED = Number(process.env["PLOGDB_SEED"] ?? 1);
const SEEDS = Number(process.env["PLOGDB_SEEDS"] ?? 12);
/** A learner's write waited at a replica that had lost the leadership to a distant one. */
const REGRESSIONS = process.env["PLOGDB_SEED"] === undefined ? [156, 167] : [];
/** The writers go on for twice the longest wait that is allowed. So a write that starves until they end is too slow. */
const LONGEST_MS = 250;

function pick<T>(random: Random, choices: readonly [T, ...T[]]): T {
  return choices[random.below(choices.length)] ?? choices[0];
}

/** A cluster with troubles that do not change any more, and a description of them. */
function troubledCluster(random: Random, seed: number): { cluster: SimulatedCluster; troubles: string[] } {
  const replicas = pick(random, [3, 3, 5]);
  const cluster = new SimulatedCluster({ ...QUIET, replicas, seed, medium: MEDIA.native });
  const troubles = [`${replicas} replicas`];
  const [distant, lagUs] = [random.below(replicas), pick(random, [0, 1000, 4000, 15_000])];
  cluster.network.lag(distant, lagUs);
  troubles.push(`${distant} is ${lagUs} us away`);
  cluster.startAll();
  expect(cluster.runUntilServing(5000)).toBe(true);
  for (let replica = 0; replica < replicas; replica++) {
    if (!random.chance(0.25)) continue;
    cluster.slowDisk(replica, 15);
    troubles.push(`${replica} has a slow disk`);
  }
  const [victim, fate] = [random.below(replicas), pick(random, ["is well", "is well", "is a learner", "is dead"])];
  if (fate === "is a learner") cluster.setLearner(victim, true);
  if (fate === "is dead") cluster.kill(victim);
  troubles.push(`${victim} ${fate}`);
  cluster.run(600);
  return { cluster, troubles };
}

it.each([...new Set([...Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at), ...REGRESSIONS])])(
  "every node gets its turn at a hot key, seed %i",
  (seed) => {
    const random = new Random(seed * 7919);
    const { cluster, troubles } = troubledCluster(random, seed);
    const problems = new Set<string>();
    const versions = new Set<number>();
    let [isOver, open, answers] = [false, 0, 0];
    const write = (replica: number, pauseUs: number): void => {
      if (isOver) return;
      const startUs = cluster.time.nowUs;
      open++;
      cluster.write(replica, KEY, { kind: "add", delta: "1" }, (outcome) => {
        open--;
        answers++;
        if (outcome.status === "ok") versions.add(outcome.version);
        else problems.add(`a write at ${replica} is ${outcome.status}`);
        if (cluster.time.nowUs - startUs > LONGEST_MS * 1000) problems.add(`a write at ${replica} starves`);
        cluster.time.after(1 + random.below(pauseUs), () => write(replica, pauseUs));
      });
    };
    for (const replica of cluster.disks.keys()) {
      if (!cluster.isUp(replica)) continue;
      const [writers, pauseUs] = [pick(random, [1, 1, 1, 4]), pick(random, [1, 500, 3000])];
      troubles.push(`${writers} at ${replica} pause for up to ${pauseUs} us`);
      for (let writer = 0; writer < writers; writer++) write(replica, pauseUs);
    }
    cluster.run(2 * LONGEST_MS);
    isOver = true;
    cluster.run(LONGEST_MS);
    cluster.end();
    expect([...problems], troubles.join(", ")).toEqual([]);
    expect([open, versions.size]).toEqual([0, answers]);
    expect(answers).toBeGreaterThan(20);
  },
);
