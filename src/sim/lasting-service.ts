/**
 * The service of one node, across restarts of its process. Requests are refused while the node does not serve. If
 * the process dies during a write, the outcome is unknown. As with a real node, an outcome is never reported
 * synchronously.
 */
import { assert } from "../base/assert.ts";
import { SLOTS } from "../base/hash-slot.ts";
import type { Key } from "../base/key.ts";
import type { GroupKeys } from "../replica/group-keys.ts";
import { type ChangeListener, IGNORE_REPLIES, type ReplySink } from "../values/keys.ts";
import type { GroupStats, ReplicaService, NodeStats, Now, PLogView } from "../replica/service.ts";
import type { Node } from "../node/node.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../values/operation.ts";
import type { Host, SimulatedNodes } from "./nodes.ts";
import { wallMsAt } from "./virtual-time.ts";
import type { GroupNames } from "../replica/group-names.ts";

export class LastingService implements ReplicaService {
  readonly holds = (key: Key): boolean => this.#node()?.holds(key) ?? true;
  readonly #cluster: SimulatedNodes;
  readonly #host: Host;
  /** Called after every answer, so that the simulation lets the waiting caller continue. */
  readonly #onAnswer: () => void;
  /** Each ends one call. */
  readonly #pending = new Set<(answer: "died") => void>();
  #listener: ChangeListener | null = null;
  #lastStats: NodeStats | null = null;

  constructor(cluster: SimulatedNodes, host: Host, onAnswer: () => void) {
    this.#cluster = cluster;
    this.#host = host;
    this.#onAnswer = onAnswer;
  }

  #node(): Node | undefined {
    return this.#host.process?.opened?.node;
  }

  /** Calls `done` once. "down": `begin` was not called. "died": the process ended before the answer. */
  readonly reach = <Answer extends object>(
    begin: (node: Node, done: (answer: Answer) => void) => void,
    done: (answer: Answer | "down" | "died") => void,
  ): void => {
    const end = (answer: Answer | "down" | "died"): void => {
      this.#pending.delete(end);
      done(answer);
      this.#onAnswer();
    };
    if (this.#node() === undefined) this.#cluster.time.after(0, () => end("down"));
    else this.#pending.add(end);
    this.#cluster.enter(this.#host, (node) => begin(node, end));
  };

  #why(answer: "down" | "died"): string {
    return `${this.#host.id} ${answer === "down" ? "does not serve" : "died before it answered"}`;
  }

  write(key: Key, operation: Operation, sink: ReplySink, tag: number): void {
    this.reach<WriteOutcome>(
      (node, done) => node.write(key, operation, { ...IGNORE_REPLIES, onWrite: (_tag, outcome) => done(outcome) }, 0),
      (answer) => {
        if (typeof answer !== "string") sink.onWrite(tag, answer);
        else if (answer === "died") sink.onWrite(tag, { status: "unknown", message: this.#why(answer) });
        else sink.onWrite(tag, { status: "not-applied", code: "LOADING", message: this.#why(answer) });
      },
    );
  }

  read(key: Key, sink: ReplySink, tag: number): void {
    this.reach<ReadOutcome>(
      (node, done) => node.read(key, { ...IGNORE_REPLIES, onRead: (_tag, outcome) => done(outcome) }, 0),
      (answer) => {
        if (typeof answer !== "string") sink.onRead(tag, answer);
        else sink.onRead(tag, { status: "refused", code: "LOADING", message: this.#why(answer) });
      },
    );
  }

  inspect(key: Key, done: (views: readonly PLogView[]) => void): void {
    this.reach<readonly PLogView[]>(
      (node, answer) => node.inspect(key, answer),
      (views) => done(typeof views === "string" ? [] : views),
    );
  }

  earliestMs(): number {
    return this.#node()?.earliestMs() ?? 0;
  }

  now(): Now {
    const refusal = this.#why("down");
    return this.#node()?.now() ?? { wallMs: wallMsAt(this.#cluster.time.nowUs), refusal };
  }

  /** While the node's process is down, returns the same statistics as the previous call. */
  stats(): NodeStats {
    this.#lastStats = this.#node()?.stats() ?? this.#lastStats;
    assert(this.#lastStats !== null, "a node has statistics after its first start");
    return this.#lastStats;
  }

  groupStats(): readonly GroupStats[] {
    return [{ group: 0, stats: this.stats() }];
  }

  listen(listener: ChangeListener | null): void {
    this.#listener = listener;
    this.onOpened();
  }

  /** Call this when the node has a new process. */
  onOpened(): void {
    // The process can die before anybody has asked for statistics.
    this.#lastStats ??= this.#node()?.stats() ?? null;
    if (this.#listener === null) return;
    this.#node()?.listen((...change) => {
      this.#listener?.(...change);
      this.#onAnswer();
    });
  }

  get isCutOff(): boolean {
    return this.#node()?.isCutOff ?? false;
  }

  countKeys(): number {
    return this.#node()?.countKeys() ?? 0;
  }

  countBySlot(database: number, onlyExpiring?: boolean): Uint32Array {
    return this.#node()?.countBySlot(database, onlyExpiring) ?? new Uint32Array(SLOTS);
  }

  groupNames(group: number): GroupNames | null {
    return this.#node()?.groupNames(group) ?? null;
  }

  groupKeys(group: number): GroupKeys | null {
    return this.#node()?.groupKeys(group) ?? null;
  }

  /** Call this when the process died. */
  lose(): void {
    for (const end of [...this.#pending]) end("died");
  }
}
