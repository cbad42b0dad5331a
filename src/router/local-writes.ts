/**
 * The writes that this node has passed to its own replicas, and that have no outcome yet. A new layout can change the
 * route of a key. Then RemoteKeys adopts these writes, so that later writes do not overtake them (P15).
 *
 * Every local write passes through here. So records are reused, and only a new layout searches them.
 */
import { assert } from "../base/assert.ts";
import { type Key, rawKey } from "../base/key.ts";
import type { AnyOperation, WriteOutcome } from "../values/operation.ts";
import { IGNORE_REPLIES, type ReplySink } from "../values/keys.ts";
import type { RemoteKeys } from "./remote-keys.ts";

const NO_KEY = rawKey("");

class LocalWrite {
  /** Rises with each call. */
  number = 0;
  group = 0;
  key = NO_KEY;
  /** Null if the record is free, or if RemoteKeys has adopted the write. */
  operation: AnyOperation | null = null;
  sink = IGNORE_REPLIES;
  tag = 0;
}

export class LocalWrites implements ReplySink {
  /** By tag. The replicas bound the number of writes without an outcome (loop/client-table.ts). */
  readonly #writes: LocalWrite[] = [];
  readonly #free: number[] = [];
  #last = 0;

  /** Returns the tag for the replica of `group`, which reports the outcome to this object. */
  add(group: number, key: Key, operation: AnyOperation, sink: ReplySink, tag: number): number {
    const at = this.#free.pop() ?? this.#writes.length;
    const write = (this.#writes[at] ??= new LocalWrite());
    write.number = ++this.#last;
    write.group = group;
    write.key = key;
    write.operation = operation;
    write.sink = sink;
    write.tag = tag;
    return at;
  }

  onWrite(at: number, outcome: WriteOutcome): void {
    const write = this.#writes[at];
    assert(write !== undefined, "an outcome belongs to a write");
    const { sink, tag } = write;
    write.key = NO_KEY;
    write.operation = null;
    write.sink = IGNORE_REPLIES;
    this.#free.push(at);
    sink.onWrite(tag, outcome);
  }

  onRead(): void {
    assert(false, "a write gets the outcome of a write");
  }

  /**
   * Lets `remote` adopt the writes whose keys have another route now, in the order of their calls. This must happen
   * before the replicas follow the new map. Otherwise their ELSEWHERE would reach the client.
   */
  reroute(remote: RemoteKeys, isRerouted: (group: number, key: Key) => boolean): void {
    const rerouted = this.#writes.filter(({ group, key, operation }) => operation !== null && isRerouted(group, key));
    for (const write of rerouted.sort((a, b) => a.number - b.number)) {
      const { key, operation, sink, tag } = write;
      if (operation !== null) write.sink = remote.adopt(key, operation, sink, tag);
      write.operation = null;
    }
  }
}
