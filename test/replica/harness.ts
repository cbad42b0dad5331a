/** A quiet simulated cluster, and clients that wait for one answer in virtual time. Shared by the tests of src/node. */
import { expect } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { OLDEST_PROTOCOL_VERSION } from "../../src/base/levels.ts";
import type { NodeStats, PLogView } from "../../src/replica/service.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../src/values/operation.ts";
import { type ClusterOptions, QUIET, SimulatedCluster } from "../verification/group/cluster.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { wallMsAt } from "../../src/sim/virtual-time.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const PATIENCE_US = 5_000_000;

export function set(value: string | Uint8Array, expiryMs = 0): Operation {
  const bytes = typeof value === "string" ? encoder.encode(value) : value;
  return { kind: "set", value: bytes, expiryMs, condition: { kind: "none" }, returnOld: false };
}

/** Sets a value that ends `lifeMs` from now. */
export function setFor(cluster: SimulatedCluster, lifeMs: number, value = "v"): Operation {
  return set(value, wallMsAt(cluster.time.nowUs) + lifeMs);
}

export function keysOf(count: number, name = "key"): Key[] {
  return Array.from({ length: count }, (_, i) => userKey(`${name}:${i}`));
}

/** Starts a cluster and waits until all replicas serve. */
export function started(seed: number, options: Partial<ClusterOptions> = {}): SimulatedCluster {
  const cluster = new SimulatedCluster({ ...QUIET, ...options, seed });
  cluster.startAll();
  expect(cluster.runUntilServing(2000), "all serve").toBe(true);
  return cluster;
}

/** From now on the replica connects as a program of that version would. */
export function claimVersion(cluster: SimulatedCluster, replica: number, protocolVersion: number): void {
  const end = cluster.network.ends()[replica];
  if (end?.hello) end.changeHello({ ...end.hello, protocolVersion });
}

/** Starts a cluster in which the last replica claims to be of the previous release until it is started again. */
export function startedWithOldReplica(seed: number, options: Partial<ClusterOptions> = {}): SimulatedCluster {
  const cluster = new SimulatedCluster({ ...QUIET, ...options, seed });
  cluster.startAll();
  cluster.time.runUntil(1_000_000, () => cluster.network.ends().every((end) => end?.hello));
  claimVersion(cluster, 2, OLDEST_PROTOCOL_VERSION);
  expect(cluster.runUntilServing(10_000)).toBe(true);
  return cluster;
}

/** Runs until `done` returns true, at most for `ms`. Returns whether it does. */
export function runUntil(cluster: SimulatedCluster, ms: number, done: () => boolean): boolean {
  cluster.time.runUntil(cluster.time.nowUs + ms * 1000, done);
  return done();
}

export function statsOf(cluster: SimulatedCluster, replica: number): NodeStats {
  const stats = cluster.opened(replica)?.stats();
  if (stats === undefined) throw new Error("not open");
  return stats;
}

/** Starts replicas that are down, and waits until all serve. */
export function restart(cluster: SimulatedCluster, ...replicas: readonly number[]): void {
  for (const replica of replicas) cluster.start(replica);
  expect(cluster.runUntilServing(10_000), "all serve").toBe(true);
}

/** The disk of a replica with a store in memory. */
export function memoryDisk(cluster: SimulatedCluster, replica: number): MemoryDisk {
  const disk = cluster.disks[replica];
  if (!(disk instanceof MemoryDisk)) throw new Error("no disk in memory");
  return disk;
}

/** Damages all records of the key on the disk of a replica. */
export function breakRecords(cluster: SimulatedCluster, replica: number, key: Key): void {
  const records = memoryDisk(cluster, replica).keys.get(key) ?? [];
  expect(records.length, "there is a record to damage").toBeGreaterThan(0);
  for (const record of records) record.corrupt = true;
}

/** Runs the cluster until `ask` has an answer. */
export function answered<T>(cluster: SimulatedCluster, ask: (done: (answer: T) => void) => void): T {
  const answers: T[] = [];
  ask((answer) => answers.push(answer));
  cluster.time.runUntil(cluster.time.nowUs + PATIENCE_US, () => answers.length > 0);
  const [answer] = answers;
  if (answer === undefined) throw new Error("no answer");
  return answer;
}

export function write(cluster: SimulatedCluster, replica: number, key: Key, operation: Operation): WriteOutcome {
  return answered(cluster, (done) => {
    cluster.opened(replica)?.write(key, operation, { onWrite: (_tag, outcome) => done(outcome), onRead: never }, 0);
  });
}

export function read(cluster: SimulatedCluster, replica: number, key: Key): ReadOutcome {
  return answered(cluster, (done) => {
    cluster.opened(replica)?.read(key, { onWrite: never, onRead: (_tag, outcome) => done(outcome) }, 0);
  });
}

/** What all replicas hold of a key, asked through one of them. */
export function viewsOf(cluster: SimulatedCluster, key: Key, through = 0): readonly PLogView[] {
  return answered(cluster, (done) => cluster.opened(through)?.inspect(key, done));
}

/** The value of a read, null if there is none. */
export function textOf(outcome: ReadOutcome): string | null {
  if (outcome.status !== "ok") return `refused: ${outcome.code}`;
  return outcome.found ? decoder.decode(outcome.value) : null;
}

function never(): void {
  throw new Error("an answer of the wrong kind");
}

/** The codes of the errors that have stopped replicas. */
export function codesOf(cluster: SimulatedCluster): string[] {
  return cluster.fatal.map(({ code }) => code);
}
