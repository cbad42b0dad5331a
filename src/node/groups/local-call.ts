/**
 * An operation that has begun at a replica of this node. If another group takes the key over before the replica has
 * proposed the operation, the operation begins anew at that group. So the caller only waits longer.
 */
import type { Key } from "../../base/key.js";
import type { Operation, ReadOutcome, WriteOutcome } from "../../paxos/operation.js";
import type { ReplySink } from "../service.js";
import type { RemoteKeys } from "./remote-keys.js";

export class LocalCall implements ReplySink {
  readonly #remote: RemoteKeys;
  readonly #key: Key;
  /** Null: a read. */
  readonly #operation: Operation | null;
  readonly #sink: ReplySink;
  readonly #tag: number;

  constructor(remote: RemoteKeys, key: Key, operation: Operation | null, sink: ReplySink, tag: number) {
    this.#remote = remote;
    this.#key = key;
    this.#operation = operation;
    this.#sink = sink;
    this.#tag = tag;
  }

  onWrite(_tag: number, outcome: WriteOutcome): void {
    if (outcome.status === "not-applied" && outcome.code === "ELSEWHERE") this.#beginAnew();
    else this.#sink.onWrite(this.#tag, outcome);
  }

  onRead(_tag: number, outcome: ReadOutcome): void {
    if (outcome.status === "refused" && outcome.code === "ELSEWHERE") this.#beginAnew();
    else this.#sink.onRead(this.#tag, outcome);
  }

  #beginAnew(): void {
    this.#remote.begin(this.#key, this.#operation, this.#sink, this.#tag);
  }
}
