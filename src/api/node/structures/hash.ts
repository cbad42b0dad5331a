/** The calls of the library on a hash. */
import type { Key } from "../../../base/key.js";
import { Hash } from "../../../values/structures/hash.js";
import type { Bytes } from "../../../kv/bytes.js";
import { refuseSurplusArguments } from "../../../kv/no-options.js";
import {
  bufferOf,
  countEach,
  type Fields,
  pairsOf,
  type RunOnKey,
  scanned,
  textOf,
  textsOf,
  type Use,
  useOf,
} from "./common.js";
import { isInt64 } from "../../../values/int64.js";
import { deltaOf } from "../arguments.js";
import { notIntegerError, overflowError } from "../../errors.js";
import { type Listing, listingOf } from "../../../kv/listing.js";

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
  async get(field: Bytes): Promise<Uint8Array | null> {
    const name = textOf(field);
    const value = await this.#use("read", (hash) => hash.get(name));
    return value === undefined ? null : bufferOf(value);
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
    return this.#use("write", (hash) => {
      const old = hash.get(name) ?? "0";
      if (!isInt64(old)) throw notIntegerError();
      const sum = BigInt(old) + delta;
      if (BigInt.asIntN(64, sum) !== sum) throw overflowError();
      hash.set(name, String(sum));
      return sum;
    });
  }

  /**
   * All fields with their values, as they were at one moment.
   *
   * @example
   * ```js
   * await node.hash("user:1").entries(); // => []
   * ```
   */
  async entries(): Promise<[field: Uint8Array, value: Uint8Array][]> {
    return (await this.#use("read", (hash) => hash.entries())).map(([field, value]) => [
      bufferOf(field),
      bufferOf(value),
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
  scan(): Listing<[field: Uint8Array, value: Uint8Array]> {
    return listingOf(
      scanned(this.#use, ([field, value]): [Uint8Array, Uint8Array] => [bufferOf(field), bufferOf(value)]),
    );
  }
}

refuseSurplusArguments(NodeHash.prototype, {
  size: 0,
  get: 1,
  set: 2,
  setMany: 1,
  delete: Infinity,
  increment: 2,
  entries: 0,
  scan: 0,
});
