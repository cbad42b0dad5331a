/**
 * Lists the keys of a whole cluster of several groups, for clients that know a single address. No node has all keys. So
 * the client's node goes through the groups in order, and asks one member of each group for a page of keys.
 *
 * Every key belongs to one group, and all members of a group list its keys in the same order. So a listing contains
 * each key once. A client can continue it at another node, and if a member dies, another member continues it. A member
 * that reaches no majority of its group lists nothing, because it may have missed keys. If no member can list a group
 * completely, the listing fails.
 *
 * While slots move between groups, a listing can miss keys of those slots, or return them twice. Slots nearly always
 * move to a group that was added later, and later groups are listed later, so misses are rare.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.js";
import { databaseOf, type Key } from "../../base/key.js";
import type { KnownMap } from "../../node/index.js";
import type { KeyService } from "../../replica/service.js";
import { NO_NAMESPACE } from "../../storage/namespace.js";
import { PLACE_UNIT } from "../../storage/store.js";
import { globMatches } from "../../base/glob.js";
import type { Admission } from "../common/admission.js";
import { sleep } from "../common/timers.js";
import { readEach, selectExisting } from "./existing-keys.js";
import type { NodeCalls } from "../common/node-calls.js";
import { encodeMessage, keyShape } from "../common/node-message.js";
import { prefixOfPattern } from "./key-prefix.js";
import type { PageUnion } from "./page-union.js";
import { majorityOf } from "../../paxos/quorum.js";

/** A member that reports nothing for this long is not waited for. */
const SILENCE_MS = 1000;

/** Pause before all members of a group are asked again. */
const RETRY_MS = 50;
/** A member waits this long for its disk to store what it has just learned. A full disk never does. */
const STORE_MS = 1000;
const FRESH_PER_ORDER = 256;
/** One page covers at most this many groups. Most clusters have fewer groups, so a small cluster fits into one page. */
const GROUPS_PER_PAGE = 8;

const countShape = z.int().nonnegative();
/** A decimal number: the place from which a group's keys are listed. Earlier releases refuse places from 2^60 on. */
const placeShape = z
  .string()
  .regex(/^\d{1,20}$/)
  .refine((text) => BigInt(text) < 2n ** 64n && BigInt(text) % PLACE_UNIT === 0n);

/**
 * Places in a namespace are below 2^60, and a cursor contains them unchanged. But the first group of a cluster can be
 * without a namespace, and many clients keep a cursor in a signed 64-bit number. So the cursor of a higher place has bit
 * 60 set, and keeps the place's four top bits in low bits, which are zero in all places. Earlier releases refuse it.
 */
const HIGH = 2n ** 60n;
const TOPS = 16n;

function packPlace(place: bigint): bigint {
  return place < HIGH ? place : HIGH + (place % HIGH) + (place / HIGH) * PLACE_UNIT;
}

function unpackPlace(packed: bigint): bigint {
  if (packed < HIGH) return packed;
  const top = (packed / PLACE_UNIT) % TOPS;
  return top * HIGH + (packed % HIGH) - top * PLACE_UNIT;
}

/** What a member is asked for. */
const orderShape = z.object({
  group: countShape,
  databases: z.array(countShape).readonly(),
  /** The member only catches up on these keys. One before version 0.4.0 ignores them. */
  fresh: z.array(keyShape).optional(),
  /** Null: the member only counts the keys. */
  list: z
    .object({ pattern: z.string().nullable(), place: placeShape, count: countShape, type: z.string().nullish() })
    .nullable(),
});
type Order = z.infer<typeof orderShape>;

const listedShape = z.object({
  keys: z.array(keyShape).readonly(),
  examined: countShape,
  /** Missing from an earlier release, which ignores `type` and holds only strings. */
  knowsTypes: z.boolean().optional(),
  /** Null: the group has no further keys. */
  next: placeShape.nullable(),
});
const countedShape = z.object({ count: countShape });
/** The member cannot answer, and another one may. */
const refusedShape = z.object({ problem: z.string() });
type Answer = z.infer<typeof listedShape> | z.infer<typeof countedShape> | z.infer<typeof refusedShape>;

interface PlacedGroup {
  readonly number: number;
  readonly place: number;
}

export interface WantedKeys {
  readonly database: number;
  readonly pattern: string | null;
  /** The kind of value. Default: any. */
  readonly type?: string | null;
  /** Index entries to examine. */
  readonly count: number;
  /** With it, a majority of each group lists its keys, so that no acknowledged write is missed. Default: one member. */
  readonly union?: PageUnion;
}

export interface KeyPage {
  readonly keys: readonly Key[];
  /** 0n: this was the last page. Below 2^61. */
  readonly next: bigint;
}

export interface ClusterKeysHost {
  readonly service: KeyService;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly random: () => number;
  readonly admission: Admission;
  readonly layout: KnownMap;
  readonly nodeId: string;
  readonly requestMs: number;
  /** The number of hops to a node. */
  readonly distanceTo: (nodeId: string) => number;
}

export class ClusterKeys {
  readonly #host: ClusterKeysHost;
  #isClosed = false;

  constructor(host: ClusterKeysHost) {
    this.#host = host;
    host.calls.serve("keys", orderShape, (order) => this.#serve(order));
  }

  /** Requests in progress end with an error. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * The groups that hold keys. Each has a `place`, which identifies it in cursors. Normally the place is the group's
   * number, so the removal of a group does not change the places of the others. If any number is too large for a
   * cursor, each group's place is its index in the list of groups instead.
   */
  #groups(): readonly PlacedGroup[] {
    const { groups, ranges } = this.#host.layout;
    const holders = new Set(ranges.map(({ group }) => group));
    const areSmall = groups.every(({ number }) => number < Number(PLACE_UNIT));
    const placed = groups.map(({ number }, at) => ({ number, place: areSmall ? number : at }));
    return placed.filter(({ number }) => holders.has(number));
  }

  /**
   * A cursor is the sum of two parts: the group's `place`, which is below PLACE_UNIT, and the position among the
   * group's keys, which is a multiple of PLACE_UNIT.
   */
  isCursor(cursor: bigint): boolean {
    const { layout } = this.#host;
    // A cursor can name a group that was removed after the cursor was returned.
    const isKnown = layout.hasAddedGroups || Number(cursor % PLACE_UNIT) < layout.groups.length;
    return cursor < 2n * HIGH && isKnown;
  }

  /** A random place in a random group. */
  randomCursor(): bigint {
    const groups = this.#groups();
    const group = groups[Math.floor(this.#host.random() * groups.length)];
    if (group === undefined) return 0n;
    const places = this.#host.layout.group(group.number)?.space === NO_NAMESPACE ? TOPS * HIGH : HIGH;
    return packPlace((places >> 32n) * BigInt(Math.floor(this.#host.random() * 2 ** 32))) + BigInt(group.place);
  }

  /** True if the page before this cursor has listed its groups completely. */
  isBetweenGroups(cursor: bigint): boolean {
    return cursor < PLACE_UNIT;
  }

  /** `cursor`: 0n, or `next` of the page before. Resolves with the text of an error if a group does not answer. */
  async page(cursor: bigint, { database, pattern, type, count, union }: WantedKeys): Promise<KeyPage | string> {
    const keys: Key[] = [];
    const first = Number(cursor % PLACE_UNIT);
    const groups = this.#groups().filter(({ place }) => place >= first);
    let within = groups[0]?.place === first ? unpackPlace(cursor - BigInt(first)) : 0n;
    let left = count;
    for (const [at, { number, place }] of groups.entries()) {
      if (left <= 0 || at === GROUPS_PER_PAGE) return { keys, next: BigInt(place) };
      const list = { pattern, type, place: String(within), count: left };
      const needed = union === undefined ? 1 : majorityOf(this.#host.layout.membersOf(number).length);
      const pages = await this.#ask({ group: number, databases: [database], list }, listedShape, needed);
      if (typeof pages === "string") return pages;
      const listed = union?.join(pages) ?? pages[0];
      if (pages[0].knowsTypes === true || (type ?? "string") === "string") keys.push(...listed.keys);
      if (listed.next !== null) return { keys, next: packPlace(BigInt(listed.next)) + BigInt(place) };
      left -= listed.examined;
      within = 0n;
    }
    return { keys, next: 0n };
  }

  /** The number of keys in the databases, or the text of an error. */
  async count(databases: readonly number[]): Promise<number | string> {
    const orders = this.#groups().map(({ number }) => ({ group: number, databases, list: null }));
    let sum = 0;
    for (const counted of await Promise.all(orders.map((order) => this.#ask(order, countedShape)))) {
      if (typeof counted === "string") return counted;
      sum += counted[0].count;
    }
    return sum;
  }

  /** Resolves when the members that would list these keys have their newest states, or have failed to get them. */
  async catchUp(keys: Iterable<Key>): Promise<void> {
    const { layout, nodeId, service } = this.#host;
    const byGroup = new Map<number, Key[]>();
    for (const key of keys) {
      const group = layout.groupOf(key);
      if (byGroup.get(group)?.push(key) === undefined) byGroup.set(group, [key]);
    }
    const inform = async (member: string, group: number, all: readonly Key[]): Promise<void> => {
      for (let at = 0; at < all.length; at += FRESH_PER_ORDER) {
        const answer = await this.#askMember(member, {
          group,
          databases: [],
          list: null,
          fresh: all.slice(at, at + FRESH_PER_ORDER),
        });
        if (!countedShape.safeParse(answer).success) return;
      }
    };
    // Any member can be the one that lists a key. A node that holds all keys lists by itself.
    const isAsked = (id: string): boolean => id === nodeId || (!layout.holdsAllKeys(nodeId) && service.isReachable(id));
    await Promise.all(
      [...byGroup].flatMap(([group, all]) =>
        layout
          .membersOf(group)
          .filter(isAsked)
          .map((id) => inform(id, group, all)),
      ),
    );
  }

  /** A strong read makes this node fetch what it lacks. */
  async #learn(group: number, keys: readonly Key[]): Promise<Answer> {
    const { service, admission, clock } = this.#host;
    const states: { readonly found: boolean; readonly position: number }[] = [];
    const problem = await readEach(
      service,
      admission,
      keys,
      (at, { found, position }) => (states[at] = { found, position }),
    );
    if (problem !== null) return { problem };
    const untilMs = clock.tick() + STORE_MS;
    for (const [at, key] of keys.entries()) {
      const state = states[at];
      while (state !== undefined && !this.#isClosed && service.groupKeys(group)?.reflects(key, state) === false) {
        if (clock.tick() > untilMs) return { problem: "BUSY the disk is behind" };
        await sleep(clock, 1);
      }
    }
    return { count: 0 };
  }

  /** Asks the members of a group one after the other, and repeats that until `needed` have answered or time is up. */
  async #ask<Expected>(
    order: Order,
    shape: z.ZodType<Expected>,
    needed = 1,
  ): Promise<readonly [Expected, ...Expected[]] | string> {
    const { requestMs, service, nodeId, layout, distanceTo } = this.#host;
    // The nearest member is asked first, as it is for operations on the group's keys.
    const members = layout.membersOf(order.group).toSorted((a, b) => distanceTo(a) - distanceTo(b));
    const untilMs = this.#host.clock.tick() + requestMs;
    let problem = `NOQUORUM no answer from ${members.join(", ")}, which hold a part of the keys`;
    const answers = new Map<string, Expected>();
    do {
      const running = members.filter((id) => id === nodeId || service.isReachable(id));
      // Waiting for a member that seems to be down costs time, so such members are asked last.
      for (const member of [...running, ...members]) {
        if (this.#isClosed) return "LOADING the node is closing";
        if (answers.has(member)) continue;
        const answer = await this.#askMember(member, order);
        const expected = shape.safeParse(answer);
        if (expected.success && answers.size + 1 >= needed) return [expected.data, ...answers.values()];
        if (expected.success) answers.set(member, expected.data);
        problem = refusedShape.safeParse(answer).data?.problem ?? problem;
      }
      await sleep(this.#host.clock, RETRY_MS);
    } while (this.#host.clock.tick() <= untilMs && !service.isCutOff);
    return problem;
  }

  async #askMember(member: string, order: Order): Promise<unknown> {
    const { nodeId, calls } = this.#host;
    if (member === nodeId) return this.#serve(order);
    // Only members that run an earlier release read `isStrict`. It makes them answer only if they have compared their
    // keys with the other members.
    const request = encodeMessage({ ...order, isStrict: true });
    return (await calls.query("keys", [member], request, z.unknown(), SILENCE_MS)).get(member);
  }

  /** Answers as a member of the group. */
  async #serve({ group: number, databases, list, fresh }: Order): Promise<Answer> {
    if (fresh !== undefined) return this.#learn(number, fresh);
    const { service, admission, layout, nodeId } = this.#host;
    const members = layout.membersOf(number);
    const reached = members.filter((id) => id === nodeId || service.isReachable(id));
    if (reached.length * 2 <= members.length) {
      return { problem: `NOQUORUM ${nodeId} reaches no majority of the nodes that hold a part of the keys` };
    }
    const held = service.groupKeys(number);
    if (held?.isComplete !== true || !held.hasCompared) {
      return { problem: `LOADING ${nodeId} does not have all data yet` };
    }
    if (list === null) {
      const { bySlot } = layout;
      const isOwn = (slot: number): boolean => bySlot[slot]?.number === number;
      return { count: databases.reduce((sum, database) => sum + countIf(isOwn, service.countBySlot(database)), 0) };
    }
    const { pattern } = list;
    const found: Key[] = [];
    const visit = (key: Key): void => {
      // While slots move, a member has keys that its group holds no more, or not yet.
      if (!databases.includes(databaseOf(key)) || layout.groupOf(key) !== number) return;
      if (pattern === null || globMatches(pattern, key.slice(1))) found.push(key);
    };
    const prefix = databases.length === 1 ? prefixOfPattern(databases[0] ?? 0, pattern) : "";
    const { examined, next } = held.list(BigInt(list.place), list.count, visit, prefix);
    const existing = await selectExisting(service, admission, found, list.type);
    return "problem" in existing
      ? existing
      : { ...existing, examined, knowsTypes: true, next: next === null ? null : String(next) };
  }
}

function countIf(isCounted: (slot: number) => boolean, bySlot: Uint32Array): number {
  return bySlot.reduce((keys, count, slot) => (isCounted(slot) ? keys + count : keys), 0);
}
