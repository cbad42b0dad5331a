/**
 * Messages that are sent as batches and transactions, and what must hold for them (A1 to A5). Each one appends to the log of its
 * room, and raises the room's total and a counter of its own.
 */
import { type NodeTransaction, type PlogDatabase, PlogError } from "../../../src/api/simulation.ts";
import type { Random } from "../../../src/base/random.ts";
import { oneOf } from "../draw.ts";

/** All logs are trimmed. "forgetful" also forgets its ids at once, and "deleted" loses its log, but not its counters. */
export const ROOMS = ["plain", "forgetful", "deleted"] as const;
export type Room = (typeof ROOMS)[number];

export interface Message {
  readonly id: string;
  readonly room: Room;
  readonly after: number | undefined;
  /** It also appends to a second log. */
  readonly isCopied: boolean;
  /** The number of flushes and restores that had begun or ended before its first try. */
  readonly era: number;
  /** Of the last acknowledgement, with its era. */
  index: number | null;
  indexEra: number;
  /** Those that were not certainly refused. */
  tries: number;
  /** It was certainly applied before the first flush or restore began. */
  isEarly: boolean;
}

/** Null: the cluster has refused the call, or its outcome is unknown. */
export function orNull<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (error instanceof PlogError && (error.retryable || error.code === "UNKNOWN")) return null;
    throw error;
  });
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

export class Chat {
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly messages: Message[] = [];
  /** It is odd during a flush or restore. */
  era = 0;
  isFlushed = false;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  /** Null: the cluster does not answer. */
  async compose(db: PlogDatabase): Promise<Message | null> {
    const { era } = this;
    const room = oneOf(this.#random, ROOMS);
    const after = room === "forgetful" ? await orNull(db.logs.info(room).then((info) => info?.last ?? 0)) : undefined;
    if (after === null) return null;
    const isCopied = room === "plain" && this.#random.chance(0.3);
    const message = {
      id: `m${this.messages.length}`,
      room,
      after,
      isCopied,
      era,
      index: null,
      indexEra: 0,
      tries: 0,
      isEarly: false,
    };
    this.messages.push(message);
    return message;
  }

  /** One call, which the library may repeat. */
  async send(db: PlogDatabase, message: Message): Promise<void> {
    const { era } = this;
    const { id, room } = message;
    message.tries++;
    try {
      const [index, total, times] = await (this.#random.chance(0.15) ? inTransaction : inBatch)(db, message);
      this.count(times === null ? "skipped" : "applied");
      if (times === null && message.tries === 1) this.count("repeated by the library");
      if (times !== null && times !== 1n) this.violations.push(`${id} in ${room} has counted ${times} times`);
      if (total !== null && room !== "deleted" && Number(total) !== index)
        this.violations.push(`${id} has the index ${index} in ${room}, whose total is ${total}`);
      if (message.index !== null && message.index !== index && this.#isCalmSince(message.indexEra))
        this.violations.push(`${id} has got the indexes ${message.index} and ${index}`);
      Object.assign(message, { index, indexEra: era });
      message.isEarly ||= this.era === 0;
    } catch (error) {
      if (!(error instanceof PlogError && (error.retryable || error.code === "UNKNOWN"))) throw error;
      this.count(error.code);
      if (error.outcome === "not-applied") message.tries--;
    }
  }

  #isCalmSince(era: number): boolean {
    return era === this.era && era % 2 === 0;
  }

  /** The newest entries have no gap, and agree with the acknowledgements. */
  async look(db: PlogDatabase, room: Room, limit: number): Promise<void> {
    const { era } = this;
    const entries = await orNull(db.logs.read(room, { reverse: true, limit })).catch((error: unknown) => {
      if (error instanceof PlogError && error.code === "FOREIGN") return null;
      throw error;
    });
    for (const [at, { index, value }] of entries?.entries() ?? []) {
      const message = this.messages[Number(textOf(value).slice(1))];
      if (message !== undefined) message.isEarly ||= this.era === 0;
      const isKnown = message?.index !== null && message?.indexEra === era && this.#isCalmSince(era);
      if (index !== (entries?.[0]?.index ?? 0) - at || message?.room !== room || (isKnown && message.index !== index))
        this.violations.push(`${room} has ${textOf(value)} at ${index}, which was acknowledged with ${message?.index}`);
    }
  }

  /** When nothing else runs. `restored`: the messages that the backup had to contain, with their indexes. */
  async check(db: PlogDatabase, restored: ReadonlyMap<Message, number>): Promise<void> {
    for (const room of ROOMS) {
      const times = new Map((await db.hash(`times/${room}`).entries()).map(([id, n]) => [textOf(id), textOf(n)]));
      const total = Number(await db.increment(`total/${room}`, 0));
      const last = room === "deleted" ? total : ((await db.logs.info(room))?.last ?? 0);
      if (times.size !== total || last !== total)
        this.violations.push(`${room} has ${last} entries, ${times.size} counters, and the total ${total}`);
      await this.look(db, room, 10_000);
      for (const message of this.messages.filter((one) => one.room === room)) {
        const index = message.index !== null && message.indexEra === this.era ? message.index : restored.get(message);
        const isGone = message.tries === 0 || (message.tries === 1 && message.isEarly && this.isFlushed);
        const allowed = index !== undefined ? ["1"] : isGone ? ["0"] : ["0", "1"];
        const counted = times.get(message.id) ?? "0";
        if (!allowed.includes(counted)) this.violations.push(`${message.id} in ${room} has counted ${counted} times`);
        if (room !== "plain" || index === undefined) continue;
        const again = await inBatch(db, message);
        if (again[0] !== index || again[2] !== null)
          this.violations.push(`${message.id} had the index ${index}, and its repetition returns ${again.join()}`);
      }
    }
  }
}

type Sent = readonly [index: number, total: bigint | null, times: bigint | null];

async function inBatch(db: PlogDatabase, { id, room, after, isCopied }: Message): Promise<Sent> {
  const append = { type: "logs.append", key: room, value: id, requestId: id, after } as const;
  const operations = [
    append,
    { type: "increment", key: `total/${room}` },
    { type: "hash.increment", key: `times/${room}`, field: id },
    ...(isCopied ? [{ ...append, key: "copies" }] : []),
  ] as const;
  const results = await db.batch(operations, { results: true });
  if (results === null) throw new Error("a batch without conditions has failed");
  return [results[0], results[1], results[2]];
}

function inTransaction(db: PlogDatabase, { id, room, after, isCopied }: Message): Promise<Sent> {
  return db
    .transaction(async (tx: NodeTransaction): Promise<Sent> => {
      const [index, times] = await Promise.all([
        tx.logs.append(room, id, { requestId: id, after }),
        tx.hash(`times/${room}`).increment(id),
        tx.increment(`total/${room}`),
        isCopied && tx.logs.append("copies", id, { requestId: id }),
      ]);
      return [index ?? 0, null, times];
    })
    .catch((error: unknown): Sent => {
      if (error instanceof PlogError && error.code === "REPEATED" && error.key === room)
        return [error.index ?? 0, null, null];
      // The other log has answered first, and its index says nothing about the room.
      if (error instanceof PlogError && error.code === "REPEATED")
        throw new PlogError("UNKNOWN", error.message, "unknown");
      throw error;
    });
}
