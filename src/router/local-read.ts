/**
 * A read that has begun at a replica of this node. If another group takes the key over before the replica has answered,
 * the read begins anew at that group. So the caller only waits longer. For writes, see local-writes.ts.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import type { ReadOutcome } from "../values/operation.ts";
import type { ReplySink } from "../values/keys.ts";
import type { RemoteKeys } from "./remote-keys.ts";

export class LocalRead implements ReplySink {
  readonly #remote: RemoteKeys;
  readonly #key: Key;
  readonly #sink: ReplySink;
  readonly #tag: number;

  constructor(remote: RemoteKeys, key: Key, sink: ReplySink, tag: number) {
    this.#remote = remote;
    this.#key = key;
    this.#sink = sink;
    this.#tag = tag;
  }

  onWrite(): void {
    assert(false, "a read gets the outcome of a read");
  }

  onRead(_tag: number, outcome: ReadOutcome): void {
    const isElsewhere = outcome.status === "refused" && outcome.code === "ELSEWHERE";
    if (isElsewhere) this.#remote.readUnordered(this.#key, this.#sink, this.#tag);
    else this.#sink.onRead(this.#tag, outcome);
  }
}
