/**
 * A cluster without random faults for scripted scenarios of collections and lost disks. Its keys share a hash range, clients repeat
 * their operations until they get an answer, and the oracle observes all replicas.
 */
import { type Key, userKey } from "../../../../src/base/key.ts";
import type { CollectionOptions, RepairTuning } from "../../../../src/replica/common/options.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../../../src/values/operation.ts";
import { type ClusterTamper, QUIET, SimulatedCluster } from "../../group/cluster.ts";
import { nameInRange } from "../names.ts";
import { Oracle } from "../oracle.ts";

const RANGE = 5;
const TIMEOUT_MS = 8000;
const ANSWER_MS = 4000;
export const DELETE: Operation = { kind: "delete" };
export const REPLICAS: readonly number[] = [0, 1, 2];

/** All keys of a scene are in one hash range. */
export function sceneKey(name: string): Key {
  return userKey(nameInRange(name, RANGE));
}

export function set(text: string): Operation {
  const value = new TextEncoder().encode(text);
  return { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: false };
}

export class Scene {
  readonly cluster: SimulatedCluster;
  readonly problems: string[] = [];
  /** Called when a disk gets a batch, and when a batch is durable. */
  onStep: () => void = () => undefined;

  /** `collection` is read at each start of a replica. */
  constructor(
    seed: number,
    collection: Partial<CollectionOptions>,
    repair: Partial<RepairTuning> = {},
    tamper: ClusterTamper = {},
  ) {
    const oracle = new Oracle(REPLICAS.length, (checker, text) => this.problems.push(`${checker}: ${text}`));
    this.cluster = new SimulatedCluster({
      ...QUIET,
      seed,
      collection,
      repair,
      tamper,
      watch: {
        onPut: oracle.onPut.bind(oracle),
        onDrop: oracle.onDrop.bind(oracle),
        onHeaderUpdate: oracle.onHeaderUpdate.bind(oracle),
        onSubmit: (replica, token) => {
          oracle.onSubmit(replica, token);
          this.onStep();
        },
        onDurable: (replica, token, status) => {
          oracle.onDurable(replica, token, status);
          this.onStep();
        },
        onDamaged: oracle.onDamaged.bind(oracle),
        onStarted: (replica) => {
          const store = this.cluster.nodeStore(replica);
          if (store !== null) oracle.onStarted(replica, store);
        },
        onKilled: oracle.onKilled.bind(oracle),
        onFatal: (replica, error) => this.problems.push(`fatal: ${replica}: ${error.message}`),
        onAlarm: (replica, text) => {
          if (!this.isLossExpected) this.problems.push(`alarm: ${replica}: ${text}`);
        },
      },
    });
    this.#allowLoss = oracle.allowLoss.bind(oracle);
    this.cluster.startAll();
    if (!this.cluster.runUntilServing(TIMEOUT_MS)) this.problems.push("the cluster does not start");
    this.cluster.run(300); // until the group has agreed on its protocol level
  }

  readonly #allowLoss: (replica: number) => void;
  isLossExpected = false;

  /** Replaces the replica's disk by an empty one. */
  loseDisk(replica: number): void {
    this.isLossExpected = true;
    this.#allowLoss(replica);
    this.cluster.kill(replica);
    this.cluster.wipe(replica);
    this.cluster.start(replica);
  }

  #ask<T>(call: (done: (outcome: T) => void) => boolean, isAnswer: (outcome: T) => boolean): T | null {
    const { cluster } = this;
    let last: T | null = null;
    const untilUs = cluster.time.nowUs + TIMEOUT_MS * 1000;
    while ((last === null || !isAnswer(last)) && cluster.time.nowUs < untilUs) {
      let isOpen = call((outcome) => {
        isOpen = false;
        last = outcome;
      });
      cluster.time.runUntil(Math.min(untilUs, cluster.time.nowUs + ANSWER_MS * 1000), () => !isOpen);
      if (last === null || !isAnswer(last)) cluster.run(5);
    }
    return last;
  }

  write(replica: number, key: Key, operation: Operation): void {
    const outcome = this.#ask<WriteOutcome>(
      (done) => this.cluster.write(replica, key, operation, done),
      ({ status }) => status === "ok" || status === "failed",
    );
    // A delete that was repeated after a crash finds nothing to delete.
    const isDone = outcome?.status === "ok" || (outcome?.status === "failed" && operation === DELETE);
    if (!isDone) this.problems.push(`write through ${replica}: ${outcome?.status}`);
  }

  read(replica: number, key: Key): string | null {
    const outcome = this.#ask<ReadOutcome>(
      (done) => this.cluster.read(replica, key, done),
      ({ status }) => status === "ok",
    );
    if (outcome?.status !== "ok") return "no answer";
    return outcome.found ? new TextDecoder().decode(outcome.value) : null;
  }

  expect(key: Key, wanted: string | null, when: string, replicas: readonly number[] = REPLICAS): void {
    for (const replica of replicas) {
      const found = this.read(replica, key);
      if (found !== wanted) this.problems.push(`${when}, replica ${replica} returns ${found} instead of ${wanted}`);
    }
  }

  /** Sends a write once. The returned function says whether it has been acknowledged. */
  tryWrite(replica: number, key: Key, operation: Operation): () => boolean {
    let isAcknowledged = false;
    this.cluster.write(replica, key, operation, ({ status }) => {
      isAcknowledged = status === "ok";
    });
    return () => isAcknowledged;
  }

  /** Isolates a replica from the others, or ends its isolation. */
  isolate(replica: number, isCut: boolean, others = REPLICAS): void {
    const { network } = this.cluster;
    for (const other of others) {
      if (other === replica) continue;
      for (const [from, to] of [
        [replica, other],
        [other, replica],
      ] as const) {
        if (isCut) network.cut(from, to);
        else network.endCut(from, to);
      }
    }
  }

  restart(replicas: readonly number[]): void {
    for (const replica of replicas) this.cluster.kill(replica, "silent");
    for (const replica of replicas) this.cluster.start(replica);
  }

  /** Waits until all replicas have collected the key. Reports a problem if they do not. */
  awaitForgotten(key: Key): void {
    const { cluster } = this;
    const isForgotten = (): boolean =>
      REPLICAS.every((replica) => {
        const store = cluster.nodeStore(replica);
        return store !== null && store.newest(key) === null;
      });
    cluster.time.runUntil(cluster.time.nowUs + TIMEOUT_MS * 1000, isForgotten);
    if (!isForgotten()) this.problems.push("a dead key is not collected");
    cluster.run(50);
  }

  /** Ends the scene. Returns the first problem, or null. */
  end(): string | null {
    const { cluster } = this;
    cluster.startAll();
    const isFrozen = (): boolean =>
      REPLICAS.some((replica) => (cluster.opened(replica)?.stats().frozenRanges ?? 1) > 0);
    cluster.time.runUntil(cluster.time.nowUs + TIMEOUT_MS * 1000, () => !isFrozen());
    if (isFrozen()) this.problems.push("a hash range stays frozen");
    cluster.end();
    return this.problems[0] ?? null;
  }
}
