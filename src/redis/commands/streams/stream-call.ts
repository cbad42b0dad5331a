/**
 * The frame of all stream commands. Redis checks some of their arguments only after it has looked at the key, and the
 * first error is the reply. So these commands parse within their run: a command returns its reply as data, or throws a
 * Refusal before its first change.
 */
import type { Key } from "../../../base/key.js";
import type { Keyspace } from "../../../values/keyspace.js";
import { Stream, type StreamEntry } from "../../../values/structures/stream.js";
import type { ConsumerGroup } from "../../../values/structures/stream-group.js";
import { idText } from "../../../values/structures/stream-id.js";
import { call, type DataHandler } from "../../plans/data-plan.js";
import type { ReplyWriter } from "../../resp/reply-writer.js";
import { keyAt, wordsFrom } from "../../plans/arguments.js";

/** Its message is the error reply. */
export class Refusal extends Error {}

export function refuse(text: string): never {
  throw new Refusal(text);
}

/** Rethrows all other errors. */
export function refusalText(thrown: unknown): string {
  if (thrown instanceof Refusal) return thrown.message;
  throw thrown;
}

/** Strings have one character per byte, and objects become maps. A function writes any other reply. */
export type Reply =
  | string
  | number
  | bigint
  | null
  | readonly Reply[]
  | { readonly [name: string]: Reply }
  | ((out: ReplyWriter) => void);

export const DONE = (out: ReplyWriter): void => out.simple("OK");
export const NULL_ARRAY = (out: ReplyWriter): void => out.nullArray();

export function writeReply(out: ReplyWriter, reply: Reply): void {
  if (typeof reply === "string") out.latin1(reply);
  else if (typeof reply === "number") out.integer(reply);
  else if (typeof reply === "bigint") out.integerDigits(String(BigInt.asIntN(64, reply)));
  else if (typeof reply === "function") reply(out);
  else if (reply === null) out.null();
  else if (Array.isArray(reply)) {
    out.array(reply.length);
    for (const item of reply as readonly Reply[]) writeReply(out, item);
  } else {
    const fields = Object.entries(reply);
    out.map(fields.length);
    for (const field of fields) for (const item of field) writeReply(out, item);
  }
}

export function entryReply({ id, fields }: StreamEntry): Reply {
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
export type StreamCommand = (at: StreamKey, words: readonly string[], name: string) => Reply;

export function onStream(command: StreamCommand, keyIndex = 1): DataHandler {
  return (args, client) => {
    const key = keyAt(args, keyIndex, client);
    const [name, words] = [args.latin1(keyIndex - 1), wordsFrom(args, keyIndex + 1)];
    return call([key], (keyspace, out) => {
      try {
        writeReply(out, command(new StreamKey(keyspace, key), words, name));
      } catch (thrown) {
        out.error(refusalText(thrown));
      }
    });
  };
}
