/** Gathers the small structures that a restore or import writes at the same time, and sends many with one request. */
import { MOST_NAMES, WRITTEN } from "../../../backup/cluster/calls.js";
import { ByteWriter } from "../../../base/cursor.js";
import { groupedBy } from "../../../base/lists.js";
import { type KeyValue, writeKeyValue } from "../../../codec/key-value.js";

/** A structure is small if it has one part of at most this size. */
export const SMALL_PART_BYTES = 4 << 10;

type Written = (typeof WRITTEN)[number];

interface Waiting {
  readonly item: KeyValue;
  readonly replaces: boolean;
  readonly resolve: (written: Written) => void;
  readonly reject: (error: unknown) => void;
}

export interface StructureSender {
  /** The same number for keys that go to the same connection. */
  wayOf(item: KeyValue): number;
  /** Returns the bytes of the answer to "write-all". They are empty if the node refuses that call. */
  send(first: KeyValue, count: number, replaces: boolean, items: Uint8Array): Promise<Uint8Array>;
}

export class SmallStructures {
  readonly #sender: StructureSender;
  readonly #waiting: Waiting[] = [];

  constructor(sender: StructureSender) {
    this.#sender = sender;
  }

  /** After "again", the caller writes the structure alone. */
  write(item: KeyValue, replaces: boolean): Promise<Written> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ item, replaces, resolve, reject }) === 1) setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    const wayOf = ({ item, replaces }: Waiting): number => 2 * this.#sender.wayOf(item) + Number(replaces);
    for (const all of groupedBy(this.#waiting.splice(0), wayOf).values())
      while (all.length > 0) void this.#send(all.splice(0, MOST_NAMES));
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
