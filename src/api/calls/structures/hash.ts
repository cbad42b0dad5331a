/** The calls of the library on a hash. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import type { ReadArgument, ReadOptions } from "../signals.ts";
import type { ScanStep } from "../../../values/structures/member-hash.ts";
import type { Key } from "../../../base/key.ts";
import { Hash } from "../../../values/structures/hash.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import { refuseSurplusArguments } from "../../../callers/no-options.ts";
import {
  countEach,
  type Fields,
  pairsOf,
  type RunOnKey,
  scanned,
  textOf,
  textsOf,
  reads,
  writes,
  type StructureCalls,
  scanStep,
  type Use,
  useOf,
} from "./common.ts";
import { addToField } from "../../../values/write-batch.ts";
import { deltaOf } from "../arguments.ts";
import { type Listing, listingOf } from "../../../callers/listing.ts";

/** Fields with values, under one key. The key exists while it has a field. */
export class NodeHash {
  readonly #use: Use<Hash>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = useOf(run, key, "hash", Hash);
  }

  /**
   * The number of fields.
   *
   * @example
   * ```js
   * await node.hash("user:1").size(); // => 0
   * ```
   */
  size(options?: ReadOptions): Promise<number>;
  size(): Promise<number> {
    return this.#use("read", ({ size }) => size);
  }

  /**
   * The value of a field, or null.
   *
   * @example
   * ```js
   * await node.hash("user:1").get("name"); // => null
   * ```
   */
  get(field: Bytes, options?: ReadArgument): Promise<Buffer | null>;
  async get(field: Bytes): Promise<Buffer | null> {
    const name = textOf(field);
    const value = await this.#use("read", (hash) => hash.get(name));
    return value === undefined ? null : ownBytesOf(value);
  }

  /**
   * True if the field is new.
   *
   * @example
   * ```js
   * await node.hash("user:1").set("name", "ann"); // => true
   * ```
   */
  async set(field: Bytes, value: Bytes): Promise<boolean> {
    return (await this.setMany([[field, value]])) === 1;
  }

  /**
   * Sets several fields at once, and returns the number of new ones.
   *
   * @example
   * ```js
   * await node.hash("user:1").setMany({ name: "ann", city: "Oslo" }); // => 2
   * ```
   */
  async setMany(fields: Fields): Promise<number> {
    const pairs = pairsOf(fields);
    return this.#use("write", (hash) => {
      hash.need(pairs.map(([field]) => field));
      return pairs.filter(([field, value]) => hash.set(field, value)).length;
    });
  }

  /**
   * Removes one field or several, and returns how many existed.
   *
   * @example
   * ```js
   * await node.hash("user:1").delete(["name", "city"]); // => 0
   * ```
   */
  async delete(fields: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    const names = textsOf(fields, more);
    return this.#use("write", (hash) => countEach(hash, names, (name) => hash.delete(name)));
  }

  /**
   * Adds to a decimal 64-bit integer and returns the sum. An absent field counts as 0.
   *
   * @example
   * ```js
   * await node.hash("user:1").increment("visits", 2); // => 2n
   * ```
   */
  async increment(field: Bytes, by: bigint | number = 1n): Promise<bigint> {
    const [name, delta] = [textOf(field), deltaOf(by)];
    return this.#use("write", (hash) => addToField(hash, name, delta));
  }

  /**
   * All fields with their values, as they were at one moment.
   *
   * @example
   * ```js
   * await node.hash("user:1").entries(); // => []
   * ```
   */
  entries(options?: ReadOptions): Promise<[field: Buffer, value: Buffer][]>;
  async entries(): Promise<[field: Buffer, value: Buffer][]> {
    return (await this.#use("read", (hash) => hash.entries())).map(([field, value]) => [
      ownBytesOf(field),
      ownBytesOf(value),
    ]);
  }

  /**
   * The fields of a hash of any size.
   * It reads in steps, and is no snapshot: what exists all the time comes exactly once.
   *
   * @example
   * ```js
   * for await (const [field, value] of node.hash("user:1").scan()) console.log(field, value);
   * ```
   */
  scan(): Listing<[field: Buffer, value: Buffer]> {
    return listingOf(
      scanned(
        (cursor) => this.scanStep(cursor),
        ([field, value]): [Buffer, Buffer] => [ownBytesOf(field), ownBytesOf(value)],
      ),
    );
  }

  /** @internal */
  scanStep(cursor: number): Promise<ScanStep<readonly [field: string, value: string]>> {
    return scanStep(this.#use, cursor);
  }
}

refuseSurplusArguments<Pick<NodeHash, "scan">>(NodeHash.prototype, { scan: 0 });

/** @internal */
export const HASH_CALLS: StructureCalls<NodeHash> = {
  size: reads(0, "hlen"),
  get: reads(1, "hget"),
  set: writes(2, "hset"),
  setMany: writes(1, "hset"),
  delete: writes(Infinity, "hdel"),
  increment: writes(2, "hincrby"),
  entries: reads(0, "hgetall"),
  scanStep: reads(1, "hscan"),
};
