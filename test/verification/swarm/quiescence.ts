/**
 * Checks after the faults have ended:
 * - All nodes serve, and each key can be read and written through each node in time.
 * - All key instances become idle, and all replicas have the same entries.
 * - Replicas that lost state vote again for every key, unless two replicas had lost the same key at once (P31).
 */
import type { Key } from "../../../src/base/key.ts";
import { headOf } from "../../../src/codec/record.ts";
import { needsDecision } from "../../../src/node/index.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import { emptyLoadedKey } from "../../../src/storage/loaded-key.ts";
import { nameOf, type SimulatedCluster } from "../group/cluster.ts";
import { EngineDisk } from "./engine-disk.ts";
import { type DrawnCall, ofCall } from "./operation-generator.ts";
import type { Oracle, Report } from "./oracle.ts";
import type { Plan } from "./plan.ts";
import type { Workload, WorkloadKey } from "./workload.ts";

export interface QuiescenceHost {
  readonly cluster: SimulatedCluster;
  readonly plan: Plan;
  readonly workload: Workload;
  readonly oracle: Oracle;
  readonly report: Report;
  readonly isLost: (replica: ReplicaId) => boolean;
  /** False: the condition did not hold in time, or a violation was found. */
  readonly runUntil: (over: () => boolean, withinMs: number) => boolean;
  /** A violation was found. */
  readonly isBroken: () => boolean;
}

// Limits in virtual time.
const SERVING_MS = 10_000;
const ANSWER_MS = 10_000;
const REST_MS = 10_000;
const RETURN_MS = 60_000;
const RETRY_US = 3000;
/** Operations of these checks have client numbers from here on. */
const FIRST_CLIENT = 1000;
/** Faults that leave damaged runs on a disk. */
const DAMAGING = ["lying-flush", "lost-write", "misdirected-write", "bit-flip", "bad-blocks"] as const;
const READ: DrawnCall = { operation: null, call: { kind: "read" } };

export class QuiescenceChecks {
  readonly #host: QuiescenceHost;

  constructor(host: QuiescenceHost) {
    this.#host = host;
  }

  #running(): ReplicaId[] {
    const { plan, isLost } = this.#host;
    return Array.from({ length: plan.replicas }, (_, replica) => replica).filter((replica) => !isLost(replica));
  }

  allNodesServe(): void {
    const { cluster, report, runUntil, plan } = this.#host;
    const missing = (): ReplicaId[] => this.#running().filter((replica) => cluster.node(replica) === null);
    if (!runUntil(() => missing().length === 0, SERVING_MS) && !this.#host.isBroken()) {
      report("liveness", `${missing().map(nameOf).join(", ")} does not serve, although all faults have ended`);
    }
    if (this.#running().length <= plan.replicas / 2) report("liveness", "a majority was lost permanently");
  }

  everyKeyIsServed(): void {
    const { workload, plan } = this.#host;
    if (plan.kinds.has("disk-full")) {
      // Free space for the following writes.
      this.#all(workload.keys, this.#running().slice(0, 1), () => ofCall({ kind: "delete" }), "delete");
      for (const replica of this.#running()) this.#host.cluster.store(replica)?.mergeAll();
    }
    const running = this.#running();
    this.#all(workload.keys, running, () => READ, "read");
    this.#all(workload.keys, running, (key) => this.#write(key), "write");
  }

  #write({ sort }: WorkloadKey): DrawnCall {
    const { workload } = this.#host;
    switch (sort) {
      case "counter":
        return ofCall({ kind: "add", delta: 1 });
      case "mixed":
        return ofCall({ kind: "set", value: "7" });
      case "register":
        return ofCall({ kind: "set", value: workload.newTag() });
      case "rich":
        return { ...ofCall({ kind: "set", value: workload.newTag() }), call: null };
    }
  }

  /** Runs an operation on each key through each replica, and repeats it until it succeeds. */
  #all(
    keys: readonly WorkloadKey[],
    replicas: readonly ReplicaId[],
    draw: (key: WorkloadKey) => DrawnCall,
    what: string,
  ): void {
    const { report, runUntil } = this.#host;
    const waiting = new Set<string>();
    for (const replica of replicas) {
      for (const key of keys) {
        const label = `${what} of ${key.name} through n${replica + 1}`;
        waiting.add(label);
        this.#insist(replica, key, draw, () => waiting.delete(label));
      }
    }
    if (this.#host.isBroken()) return;
    if (!runUntil(() => waiting.size === 0, ANSWER_MS) && !this.#host.isBroken()) {
      report("liveness", `no success within ${ANSWER_MS} ms: ${[...waiting].slice(0, 5).join(", ")}`);
    }
  }

  #insist(replica: ReplicaId, key: WorkloadKey, draw: (key: WorkloadKey) => DrawnCall, done: () => void): void {
    const { workload, cluster } = this.#host;
    const drawn = draw(key);
    const shown = key.sort === "rich" ? { ...drawn, call: null } : drawn;
    workload.send(FIRST_CLIENT + replica, replica, key, shown, (outcome) => {
      // "failed" is an answer too: the key was absent, or its value was not a number.
      if (outcome !== null && (outcome.status === "ok" || outcome.status === "failed")) done();
      else {
        cluster.time.after(RETRY_US, () => this.#insist(replica, key, draw, done));
      }
    });
  }

  /** Checks that all replicas vote for all keys again after a limited time (P31). */
  votesReturn(): void {
    const { cluster, report, runUntil } = this.#host;
    const running = this.#running();
    // An old copy of a disk can contain a learner command that was taken back. An operator would take it back again.
    for (const replica of running) {
      if (cluster.node(replica)?.stats().mode === "learner-by-order") cluster.setLearner(replica, false);
    }
    const silent = (): ReplicaId[] =>
      running.filter((replica) => {
        const stats = cluster.node(replica)?.stats();
        return stats === undefined || stats.mode !== "voter" || stats.corruptKeys > 0 || stats.restoring;
      });
    if (runUntil(() => silent().length === 0 || this.isLostTwice(), RETURN_MS) || this.#host.isBroken()) return;
    const names = silent().map((replica) => {
      const stats = cluster.node(replica)?.stats();
      return `${nameOf(replica)} (${stats?.mode ?? "down"}, loss ${stats?.loss}, ${JSON.stringify(stats?.sweepFound)})`;
    });
    report("liveness", `votes do not return at ${names.join(", ")}`);
  }

  /** True if two replicas have lost the same key. Then an operator must decide, and the key is not served (P31). */
  isLostTwice(): boolean {
    return this.#running().some((replica) => {
      const found = this.#host.cluster.node(replica)?.stats().sweepFound;
      return found !== undefined && needsDecision(found);
    });
  }

  allInstancesEnd(): void {
    const { cluster, report, runUntil } = this.#host;
    const busy = (): ReplicaId[] =>
      this.#running().filter((replica) => (cluster.node(replica)?.stats().lanes ?? 1) > 0);
    if (!runUntil(() => busy().length === 0, REST_MS) && !this.#host.isBroken()) {
      report("liveness", `key instances do not become idle at ${busy().map(nameOf).join(", ")}`);
    }
  }

  /**
   * Reads each key through each replica. Then all replicas must have the newest chosen entry. A replica without free
   * space gets it after the next merge. A disk full of damaged runs may stay full, and its replica behind.
   */
  replicasAgree(): void {
    const { plan, report, runUntil, workload } = this.#host;
    this.#all(workload.keys, this.#running(), () => READ, "last read");
    this.allInstancesEnd();
    if (plan.kinds.has("disk-full")) runUntil(() => this.#differences().length === 0, REST_MS);
    for (const text of this.#differences()) report("digests", `after a read of all keys: ${text}`);
  }

  #differences(): string[] {
    const { workload, oracle } = this.#host;
    const differences: string[] = [];
    for (const { key, name } of workload.keys) {
      const { highest, chosen } = oracle.factsOf(key);
      for (const replica of this.#running()) {
        const found = this.#newest(replica, key);
        if (found === "damaged") continue; // the read has fetched the entry, and the next write of the key stores it
        if (found.position < highest && this.#isKeptFull(replica)) continue;
        if (this.#isCollected(key, found.position)) continue;
        if (found.position !== highest || (highest > 0 && found.hash !== chosen.get(highest))) {
          const text = `n${replica + 1} holds position ${found.position} of ${name}, ${highest} is the newest`;
          differences.push(`${text}${found.position === highest ? ", and the entries differ" : ""}`);
        }
      }
    }
    return differences;
  }

  /** True if the replica has collected the deleted key. */
  #isCollected(key: Key, position: number): boolean {
    const { oracle } = this.#host;
    const newest = oracle.chosenAt(key, oracle.factsOf(key).highest);
    return position === 0 && newest !== null && oracle.isDead(newest);
  }

  /** True if damaged runs keep the disk full, because their extents are never reused. */
  #isKeptFull(replica: ReplicaId): boolean {
    const { cluster } = this.#host;
    const disk = cluster.disks[replica];
    if (cluster.store(replica)?.isOutOfSpace() !== true || !(disk instanceof EngineDisk)) return false;
    const hits = disk.hits();
    return DAMAGING.some((kind) => hits[kind] > 0);
  }

  /** The newest chosen entry in the replica's store. */
  #newest(replica: ReplicaId, key: Key): { readonly position: number; readonly hash: number } | "damaged" {
    const { cluster, plan } = this.#host;
    const results = [emptyLoadedKey()];
    cluster.nodeStore(replica)?.load([key], results);
    const [records] = results;
    if (records === undefined || records.corrupt) return "damaged";
    if (records.slots === 0) return { position: 0, hash: 0 };
    const top = records.slot[records.slots === 2 ? 1 : 0];
    const head = headOf(top.header, plan.replicas);
    if (head === null) return "damaged";
    // The first record after a collection needs no commit notice once its hash range was collected again (F13).
    const isFirst = head.baseHash === 0 && head.hasEntry && top.position > 1;
    const wasCollected = isFirst && this.#host.oracle.factsOf(key).chosen.get(top.position) === head.entryHash;
    if (head.chosen || wasCollected) return { position: top.position, hash: head.entryHash };
    return { position: top.position - 1, hash: head.baseHash };
  }
}
