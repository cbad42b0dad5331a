/** The calls of the library on a set. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import type { ReadArgument, ReadOptions } from "../signals.ts";
import type { ScanStep } from "../../../values/structures/member-hash.ts";
import type { Key } from "../../../base/key.ts";
import { MemberSet } from "../../../values/structures/set.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import { refuseSurplusArguments } from "../../../callers/no-options.ts";
import {
  countEach,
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
import { type Listing, listingOf } from "../../../callers/listing.ts";

/** Members without an order, under one key. The key exists while it has a member. */
export class NodeSet {
  readonly #use: Use<MemberSet>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = useOf(run, key, "set", MemberSet);
  }

  /**
   * The number of members.
   *
   * @example
   * ```js
   * await node.memberSet("tags").size(); // => 0
   * ```
   */
  size(options?: ReadOptions): Promise<number>;
  size(): Promise<number> {
    return this.#use("read", ({ size }) => size);
  }

  /**
   * Adds one member or several, and returns how many are new.
   *
   * @example
   * ```js
   * await node.memberSet("tags").add(["red", "green", "red"]); // => 2
   * ```
   */
  async add(members: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    const names = textsOf(members, more);
    return this.#use("write", (set) => countEach(set, names, (name) => set.add(name)));
  }

  /**
   * Removes one member or several, and returns how many existed.
   *
   * @example
   * ```js
   * await node.memberSet("tags").delete("red"); // => 0
   * ```
   */
  async delete(members: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    const names = textsOf(members, more);
    return this.#use("write", (set) => countEach(set, names, (name) => set.delete(name)));
  }

  /**
   * Whether this is a member.
   *
   * @example
   * ```js
   * await node.memberSet("tags").has("red"); // => false
   * ```
   */
  has(member: Bytes, options?: ReadArgument): Promise<boolean>;
  async has(member: Bytes): Promise<boolean> {
    const name = textOf(member);
    return this.#use("read", (set) => set.has(name));
  }

  /**
   * All members, as they were at one moment.
   *
   * @example
   * ```js
   * await node.memberSet("tags").members(); // => []
   * ```
   */
  members(options?: ReadOptions): Promise<Buffer[]>;
  async members(): Promise<Buffer[]> {
    return (await this.#use("read", (set) => set.members())).map(ownBytesOf);
  }

  /**
   * The members of a set of any size.
   * It reads in steps, and is no snapshot: what exists all the time comes exactly once.
   *
   * @example
   * ```js
   * for await (const member of node.memberSet("tags").scan()) console.log(member);
   * ```
   */
  scan(): Listing<Buffer> {
    return listingOf(scanned((cursor) => this.scanStep(cursor), ownBytesOf));
  }

  /** @internal */
  scanStep(cursor: number): Promise<ScanStep<string>> {
    return scanStep(this.#use, cursor);
  }
}

refuseSurplusArguments<Pick<NodeSet, "scan">>(NodeSet.prototype, { scan: 0 });

/** @internal */
export const SET_CALLS: StructureCalls<NodeSet> = {
  size: reads(0, "scard"),
  add: writes(Infinity, "sadd"),
  delete: writes(Infinity, "srem"),
  has: reads(1, "sismember"),
  members: reads(0, "smembers"),
  scanStep: reads(1, "sscan"),
};
