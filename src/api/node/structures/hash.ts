/** The calls of the library on a hash. */
import type { Key } from "../../../base/key.js";
import { Hash } from "../../../values/structures/hash.js";
import type { Bytes } from "../../../kv/bytes.js";
import { warnOfSurplusOptions } from "../../../kv/no-options.js";
import { bufferOf, countEach, scanned, textOf, textsOf, type RunOnKey, type Use } from "./common.js";
import { isInt64 } from "../../../values/int64.js";
import { deltaOf } from "../arguments.js";
import { notIntegerError, overflowError } from "../../errors.js";

/** Fields with values, under one key. The key exists while it has a field. */
export class NodeHash {
  readonly #use: Use<Hash>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = (access, use) => run(key, access, (keyspace) => use(new Hash(keyspace.tree(key, "hash"))));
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
   * await node.hash("user:1").setMany(Object.entries({ name: "ann", city: "Oslo" })); // => 2
   * ```
   */
  async setMany(fields: Iterable<readonly [field: Bytes, value: Bytes]>): Promise<number> {
    const pairs = [...fields].map((pair) => {
      if (typeof pair !== "object") throw new TypeError("`fields` are pairs of a field and its value");
      return [textOf(pair[0]), textOf(pair[1])] as const;
    });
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
  async delete(fields: Bytes | readonly Bytes[]): Promise<number> {
    const names = textsOf(fields);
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
  async *scan(): AsyncGenerator<[field: Uint8Array, value: Uint8Array]> {
    for await (const [field, value] of scanned(this.#use)) yield [bufferOf(field), bufferOf(value)];
  }
}

warnOfSurplusOptions(NodeHash.prototype, {
  size: 0,
  get: 1,
  set: 2,
  setMany: 1,
  delete: 1,
  increment: 2,
  entries: 0,
  scan: 0,
});
