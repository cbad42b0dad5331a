/**
 * The frame of all stream commands. Redis checks some of their arguments only after it has looked at the key, and the
 * first error is the reply. So these commands parse within their run: a command returns its reply as data, or refuses
 * before its first change. Its strings have one character per byte.
 */
import type { Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { Stream, type StreamEntry } from "../../../values/structures/stream.ts";
import type { ConsumerGroup } from "../../../values/structures/stream-group.ts";
import { idText } from "../../../values/structures/stream-id.ts";
import type { DataHandler } from "../../plans/data-plan.ts";
import { type ReplyData, writeData } from "../../plans/reply-data.ts";
import { command, refuse, run } from "../../plans/words.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";

export const DONE = (out: ReplyWriter): void => out.simple("OK");
export const NULL_ARRAY = (out: ReplyWriter): void => out.nullArray();

export function entryReply({ id, fields }: StreamEntry): ReplyData {
  return [idText(id), fields];
}

/** The key of a stream, in one run. */
export class StreamKey {
  readonly key: Key;
  readonly nowMs: number;
  readonly #keyspace: Keyspace;

  constructor(keyspace: Keyspace, key: Key) {
    this.key = key;
    this.nowMs = Math.floor(keyspace.nowMs);
    this.#keyspace = keyspace;
  }

  /** Throws WrongKind. */
  open(): Stream {
    return new Stream(this.#keyspace.tree(this.key, "stream"));
  }

  openExisting(): Stream {
    const stream = this.open();
    return stream.exists ? stream : refuse("ERR no such key");
  }

  notify(event: string): void {
    this.#keyspace.notify(this.key, "t", event);
  }

  /** Not negative, also if a node with a faster clock has noted the time. */
  msSince(thenMs: number): number {
    return Math.max(0, this.nowMs - thenMs);
  }

  /** Notes a request of the consumer, and creates the consumer if needed. `gained`: its new pending entries. */
  noteRequest(group: ConsumerGroup, name: string, gained: number): void {
    const known = group.consumer(name);
    group.setConsumer({ name, seenMs: this.nowMs, activeMs: gained > 0 ? this.nowMs : (known?.activeMs ?? null) });
    if (known === null) this.notify("xgroup-createconsumer");
  }
}

/** `words`: the arguments behind the key. `name`: the word before the key, as the client wrote it. */
export type StreamCommand = (at: StreamKey, words: readonly string[], name: string) => ReplyData;

export function onStream(body: StreamCommand, keyIndex = 1): DataHandler {
  return command((words) => {
    const [name, key, rest] = [words.text(keyIndex - 1), words.key(keyIndex), words.texts(keyIndex + 1)];
    return run([key], (keyspace, out) => writeData(out, body(new StreamKey(keyspace, key), rest, name), "latin1"));
  });
}
