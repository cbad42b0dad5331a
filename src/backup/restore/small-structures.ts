/** Gathers the small structures that a restore or import writes at the same time, and sends many with one request. */
import { nextTurn } from "../../storage/real-timers.ts";
import { WRITTEN } from "../cluster/calls.ts";
import { ByteWriter } from "../../base/cursor.ts";
import { type KeyValue, writeKeyValue } from "../../codec/key-value.ts";

/** A structure is small if it has one part of at most this size. */
export const SMALL_PART_BYTES = 4 << 10;

/** A node proposes all structures of a request at once. With more of them, its rounds would time out and be repeated. */
const PER_WAY = { requests: 2, structuresEach: 96 } as const;

type Written = (typeof WRITTEN)[number];

interface Waiting {
  readonly item: KeyValue;
  readonly replaces: boolean;
  readonly resolve: (written: Written) => void;
  readonly reject: (error: unknown) => void;
}

interface Way {
  readonly waiting: Waiting[];
  requests: number;
}

export interface StructureSender {
  /** The same number for keys that go to the same connection. */
  wayOf(item: KeyValue): number;
  /** Returns the bytes of the answer to "write-all". */
  send(first: KeyValue, count: number, replaces: boolean, items: Uint8Array): Promise<Uint8Array>;
}

export class SmallStructures {
  readonly #sender: StructureSender;
  readonly #ways = new Map<number, Way>();

  constructor(sender: StructureSender) {
    this.#sender = sender;
  }

  /** After "again", the caller writes the structure alone. */
  write(item: KeyValue, replaces: boolean): Promise<Written> {
    const number = 2 * this.#sender.wayOf(item) + Number(replaces);
    const way = this.#ways.getOrInsertComputed(number, () => ({ waiting: [], requests: 0 }));
    return new Promise((resolve, reject) => {
      way.waiting.push({ item, replaces, resolve, reject });
      if (way.requests < PER_WAY.requests) void this.#drain(way);
    });
  }

  async #drain(way: Way): Promise<void> {
    way.requests++;
    await nextTurn();
    while (way.waiting.length > 0) await this.#send(way.waiting.splice(0, PER_WAY.structuresEach));
    way.requests--;
  }

  async #send(some: readonly Waiting[]): Promise<void> {
    const [first] = some;
    if (first === undefined) return;
    try {
      const out = new ByteWriter();
      for (const { item } of some) writeKeyValue(out, item);
      const answer = await this.#sender.send(first.item, some.length, first.replaces, out.view());
      for (const [at, { resolve }] of some.entries()) resolve(WRITTEN[answer[at] ?? 0] ?? "again");
    } catch (error) {
      for (const { reject } of some) reject(error);
    }
  }
}
