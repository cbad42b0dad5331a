/**
 * The service of one replica, across restarts of its process. Requests are refused while the replica does not serve. If
 * the process dies during a write, the outcome is unknown. As with a real node, an outcome is never reported
 * synchronously.
 */
import { assert } from "../base/assert.js";
import { SLOTS } from "../base/hash-slot.js";
import type { Key } from "../base/key.js";
import type { GroupKeys } from "../replica/group-keys.js";
import type { ChangeListener, ReplySink } from "../values/keys.js";
import type { GroupStats, ReplicaService, NodeStats, Now, PLogView } from "../replica/service.js";
import type { ReplicaId } from "../paxos/ballot.js";
import type { Operation, ReadOutcome, WriteOutcome } from "../values/operation.js";
import { nameOf, type SimulatedCluster } from "./cluster.js";
import { wallMsAt } from "./virtual-time.js";

interface Call {
  /** Ends the call, because the process died. */
  lost(): void;
}

export class LastingService implements ReplicaService {
  readonly holds = (): boolean => true;
  readonly #cluster: SimulatedCluster;
  readonly #replica: ReplicaId;
  /** Called after every answer, so that the simulation lets the waiting caller continue. */
  readonly #onAnswer: () => void;
  readonly #pending = new Set<Call>();
  #listener: ChangeListener | null = null;
  #lastStats: NodeStats | null = null;

  constructor(cluster: SimulatedCluster, replica: ReplicaId, onAnswer: () => void) {
    this.#cluster = cluster;
    this.#replica = replica;
    this.#onAnswer = onAnswer;
  }

  write(key: Key, operation: Operation, sink: ReplySink, tag: number): void {
    const end = (outcome: WriteOutcome): void => {
      if (!this.#pending.delete(call)) return;
      sink.onWrite(tag, outcome);
      this.#onAnswer();
    };
    const name = nameOf(this.#replica);
    const call = { lost: () => end({ status: "unknown", message: `${name} died before it answered` }) };
    this.#pending.add(call);
    if (this.#cluster.write(this.#replica, key, operation, end)) return;
    this.#cluster.time.after(0, () =>
      end({ status: "not-applied", code: "LOADING", message: `${name} does not serve` }),
    );
  }

  read(key: Key, sink: ReplySink, tag: number): void {
    const end = (outcome: ReadOutcome): void => {
      if (!this.#pending.delete(call)) return;
      sink.onRead(tag, outcome);
      this.#onAnswer();
    };
    const refused = (why: string): void =>
      end({ status: "refused", code: "LOADING", message: `${nameOf(this.#replica)} ${why}` });
    const call = { lost: () => refused("died before it answered") };
    this.#pending.add(call);
    if (this.#cluster.read(this.#replica, key, end)) return;
    this.#cluster.time.after(0, () => refused("does not serve"));
  }

  inspect(key: Key, done: (views: readonly PLogView[]) => void): void {
    const answer = (views: readonly PLogView[]): void => {
      if (!this.#pending.delete(call)) return;
      done(views);
      this.#onAnswer();
    };
    const call = { lost: () => answer([]) };
    this.#pending.add(call);
    const node = this.#cluster.node(this.#replica);
    if (node === null) this.#cluster.time.after(0, call.lost);
    else node.inspect(key, answer);
  }

  now(): Now {
    const refusal = `${nameOf(this.#replica)} does not serve`;
    return this.#cluster.node(this.#replica)?.now() ?? { wallMs: wallMsAt(this.#cluster.time.nowUs), refusal };
  }

  /** While the replica's process is down, returns the same statistics as the previous call. */
  stats(): NodeStats {
    this.#lastStats = this.#cluster.opened(this.#replica)?.stats() ?? this.#lastStats;
    assert(this.#lastStats !== null, "a replica has statistics after its first start");
    return this.#lastStats;
  }

  groupStats(): readonly GroupStats[] {
    return [{ group: 0, stats: this.stats() }];
  }

  listen(listener: ChangeListener | null): void {
    this.#listener = listener;
    this.onOpened();
  }

  /** Call this when the replica has a new process. */
  onOpened(): void {
    if (this.#listener === null) return;
    this.#cluster.opened(this.#replica)?.listen((...change) => {
      this.#listener?.(...change);
      this.#onAnswer();
    });
  }

  get isCutOff(): boolean {
    return this.#cluster.opened(this.#replica)?.isCutOff ?? false;
  }

  countKeys(): number {
    return this.#cluster.node(this.#replica)?.countKeys() ?? 0;
  }

  countBySlot(database: number): Uint32Array {
    return this.#cluster.node(this.#replica)?.countBySlot(database) ?? new Uint32Array(SLOTS);
  }

  scanKeys(cursor: bigint, limit: number, visit: (key: Key) => void): bigint {
    return this.#cluster.node(this.#replica)?.scanKeys(cursor, limit, visit) ?? 0n;
  }

  groupKeys(group: number): GroupKeys | null {
    return this.#cluster.opened(this.#replica)?.groupKeys(group) ?? null;
  }

  /** Call this when the process died. */
  lose(): void {
    for (const call of [...this.#pending]) call.lost();
  }
}
