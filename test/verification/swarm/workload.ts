/**
 * The clients of a simulated cluster. Each runs one random operation at a time, through any replica, and records the
 * outcome. If the process dies or the client gives up waiting, the outcome is UNKNOWN.
 */
import { type Key, userKey } from "../../../src/base/key.ts";
import type { Random } from "../../../src/base/random.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import type { SimulatedCluster } from "../group/cluster.ts";
import { featuresOf } from "../model/operations.ts";
import { generateOperation, ofCall, type DrawnCall, type KeySort, tagOf } from "./operation-generator.ts";
import type { Call, HistoryOperation, Reply, CallOutcome } from "./history.ts";
import { type ClientOperation, describe, type Ledger } from "./ledger.ts";
import { nameInRange } from "./names.ts";
import type { Plan } from "./plan.ts";
import { wallMsAt } from "../../../src/sim/virtual-time.ts";

interface WorkloadKey {
  readonly name: string;
  readonly key: Key;
  readonly sort: KeySort;
  /** The newest version in any answer. */
  version: number;
  open: number;
}

interface OpenOperation {
  readonly request: ClientOperation;
  readonly call: Call | null;
  readonly key: WorkloadKey;
  /** Called once; null: no answer. */
  readonly ended: (outcome: WriteOutcome | ReadOutcome | null) => void;
}

const LARGE_BYTES = 2000;
/** With collections: share of deletions on top of those that each sort of key has. */
const EXTRA_DELETES = 0.15;
const decoder = new TextDecoder();

export class Workload {
  readonly keys: readonly WorkloadKey[];
  readonly history: HistoryOperation[] = [];
  /** Number of answers by status. */
  readonly statuses = new Map<string, number>();
  /** Successful operations by kind and condition. */
  readonly counts: Record<string, number> = {};
  /** Operations of the plan that were sent. */
  issued = 0;
  /** All operations, including those of the checks after the faults. */
  sent = 0;
  /** Operations without an answer yet. */
  readonly #open = new Set<OpenOperation>();
  readonly #cluster: SimulatedCluster;
  readonly #plan: Plan;
  readonly #ledger: Ledger;
  readonly #random: Random;
  #values = 0;
  #stopped = false;

  constructor(cluster: SimulatedCluster, plan: Plan, ledger: Ledger, random: Random) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#ledger = ledger;
    this.#random = random;
    const { counters, registers, mixed, rich } = plan.keys;
    const collects = plan.collection.collects === true;
    this.keys = [
      ...keysOf("counter", counters, collects),
      ...keysOf("register", registers, collects),
      ...keysOf("mixed", mixed, collects),
      ...keysOf("rich", rich, collects),
    ];
  }

  get open(): number {
    return this.#open.size;
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** True when every operation of the plan was issued. */
  get isDone(): boolean {
    return this.issued >= this.#plan.operations;
  }

  start(): void {
    for (let client = 1; client <= this.#plan.clients; client++) this.#next(client);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Ends the operations at a process that died. */
  onKilled(replica: ReplicaId): void {
    for (const open of [...this.#open]) if (open.request.replica === replica) this.#end(open, null);
  }

  #later(client: number): void {
    this.#cluster.time.after(1 + this.#random.below(this.#plan.thinkUs + 1), () => this.#next(client));
  }

  #next(client: number): void {
    if (this.#stopped || this.isDone) return;
    const replica = this.#random.below(this.#plan.replicas);
    const hot = this.#plan.kinds.has("hot-key") && this.#random.chance(0.8);
    const key = this.keys[hot ? 0 : this.#random.below(this.keys.length)];
    if (key === undefined || this.#cluster.node(replica) === null) {
      this.#later(client);
      return;
    }
    this.issued++;
    if (hot && key.open > 0) this.#cluster.hits.hit("hot-key");
    this.send(client, replica, key, this.#draw(key, replica), () => this.#later(client));
  }

  /** As in the server, deadlines count from the node's cluster time. */
  #draw(key: WorkloadKey, replica: ReplicaId): DrawnCall {
    const now = this.#cluster.node(replica)?.now();
    const isKnown = now !== undefined && now.refusal === null;
    if (isKnown) this.#ledger.onNow(replica, now.wallMs);
    if (this.#plan.collection.collects === true && key.sort !== "counter" && this.#random.chance(EXTRA_DELETES)) {
      const drawn = ofCall({ kind: "delete" });
      return key.sort === "rich" ? { ...drawn, call: null } : drawn;
    }
    return generateOperation(key.sort, {
      random: this.#random,
      mostValueBytes: this.#plan.mostValueBytes,
      newTag: () => this.newTag(),
      version: key.version,
      wallMs: isKnown ? now.wallMs : wallMsAt(this.#cluster.time.nowUs),
    });
  }

  newTag(): string {
    this.#values++;
    return `v${this.#values}`;
  }

  /** Sends an operation. `ended` is called once with its outcome, or with null if there is no answer. */
  send(
    client: number,
    replica: ReplicaId,
    key: WorkloadKey,
    drawn: DrawnCall,
    ended: (outcome: WriteOutcome | ReadOutcome | null) => void,
  ): void {
    const cluster = this.#cluster;
    const { operation, call } = drawn;
    const request: ClientOperation = {
      id: this.sent + 1,
      client,
      key: key.key,
      replica,
      operation,
      low: this.#ledger.low(key.key),
      startUs: cluster.time.nowUs,
      outcome: "open",
    };
    const open: OpenOperation = { request, call, key, ended };
    this.#open.add(open);
    this.sent++;
    key.open++;
    cluster.trace.note("call", client, request.id, replica);
    if (cluster.trace.renderer !== null) cluster.trace.log(describe(request));
    if (operation !== null && "value" in operation && operation.value.length >= LARGE_BYTES)
      cluster.hits.hit("large-values");
    if (operation === null) {
      cluster.read(replica, key.key, (outcome) => this.#end(open, outcome));
    } else {
      cluster.write(replica, key.key, operation, (outcome) => this.#end(open, outcome));
    }
    cluster.time.after(this.#plan.requestMs * 2000 + 500_000, () => this.#end(open, null));
  }

  #end(open: OpenOperation, outcome: WriteOutcome | ReadOutcome | null): void {
    if (!this.#open.delete(open)) return; // the client gave up, or the process died
    const { request, key } = open;
    const cluster = this.#cluster;
    key.open--;
    const status = outcome === null ? "lost" : outcome.status;
    this.statuses.set(status, (this.statuses.get(status) ?? 0) + 1);
    const position = outcome !== null && "position" in outcome ? outcome.position : 0;
    cluster.trace.note("answer", request.client, request.id, position * 8 + status.length);
    if (cluster.trace.renderer !== null) cluster.trace.log(`${describe(request)} -> ${renderOutcome(outcome)}`);
    if (outcome === null) this.#ledger.onLost(request);
    else if (request.operation === null) this.#ledger.onReadAnswer(request, outcome as ReadOutcome);
    else this.#ledger.onWriteAnswer(request, outcome as WriteOutcome);
    if (outcome !== null && "version" in outcome) key.version = Math.max(key.version, outcome.version);
    this.#countHits(outcome);
    if (status === "ok")
      for (const name of featuresOf(request.operation)) this.counts[name] = (this.counts[name] ?? 0) + 1;
    const { call } = open;
    if (call !== null) {
      this.history.push({
        client: request.client,
        key: key.name,
        call,
        start: request.startUs,
        end: cluster.time.nowUs,
        outcome: callOutcomeOf(call, outcome),
      });
    }
    open.ended(outcome);
  }

  #countHits(outcome: WriteOutcome | ReadOutcome | null): void {
    if (outcome === null || outcome.status === "ok" || outcome.status === "failed") return;
    const code = "code" in outcome ? outcome.code : "UNKNOWN";
    if (code === "DISKFULL") this.#cluster.hits.hit("disk-full");
    else if (this.#plan.kinds.has("overload") && (code === "NOQUORUM" || code === "BUSY" || code === "UNKNOWN")) {
      this.#cluster.hits.hit("overload");
    }
  }
}

export function keysOf(sort: KeySort, count: number, areTogether: boolean): WorkloadKey[] {
  return Array.from({ length: count }, (_, i) => {
    const name = areTogether ? nameInRange(`${sort}${i}`, i % 2) : `${sort}${i}`;
    return { name, key: userKey(name), sort, version: 0, open: 0 };
  });
}

export type { WorkloadKey };

/** Converts an outcome of the node to that of a history. */
export function callOutcomeOf(call: Call, outcome: WriteOutcome | ReadOutcome | null): CallOutcome {
  if (outcome === null) return { status: "unknown" };
  switch (outcome.status) {
    case "unknown":
      return { status: "unknown" };
    case "not-applied":
    case "refused":
      return { status: "not-applied" };
    case "failed":
      // The value was not a number. This changes nothing, and a history has no reply for it.
      if (call.kind === "add") return { status: "not-applied" };
      return { status: "replied", reply: call.kind === "set-version" ? null : 0 };
    case "ok":
      return { status: "replied", reply: "found" in outcome ? readReply(call, outcome) : writeReply(call, outcome) };
  }
}

function readReply(call: Call, outcome: Extract<ReadOutcome, { status: "ok" }>): Reply {
  if (!outcome.found) return null;
  const tag = tagOf(decoder.decode(outcome.value));
  return call.kind === "read-version" ? [outcome.version, tag] : tag;
}

function writeReply(call: Call, outcome: Extract<WriteOutcome, { status: "ok" }>): Reply {
  if (call.kind === "set-version") return outcome.version;
  return call.kind === "add" ? Number(outcome.result) : 1;
}

export function renderOutcome(outcome: WriteOutcome | ReadOutcome | null): string {
  if (outcome === null) return "nothing";
  switch (outcome.status) {
    case "ok":
      if (!("found" in outcome)) return `OK at ${outcome.position}, version ${outcome.version}`;
      return `${outcome.found ? JSON.stringify(decoder.decode(outcome.value).slice(0, 16)) : "absent"} at ${outcome.position}`;
    case "failed":
      return `FAILED, ${outcome.reason}`;
    case "unknown":
      return "UNKNOWN";
    case "not-applied":
    case "refused":
      return `NOT APPLIED, ${outcome.code}`;
  }
}
