/** Chooses the host of a call (H1, H2, H6). A host is only a hint: any choice is safe. */
import { slotOfName } from "../../base/hash-slot.js";
import { type Key, pageKey } from "../../base/key.js";
import type { Way } from "../../codec/call-message.js";
import { HotKeys } from "./hot-keys.js";
import { CHECK_TICKS, type Neighbours } from "./parts.js";

/** The group of this key hosts the hot calls that span several slots. */
const IN_FIRST_SLOT = pageKey(0, "");
/** A busy node often looks unreachable for a moment. */
const GONE_TICKS = 60;
/** A host that has failed a call gets none for this time. */
const AVOID_TICKS = 500;

export interface Route {
  readonly host: string;
  readonly way: Way;
}

interface Contact {
  reachedTick: number;
  lookedTick: number;
  avoidedUntilTick: number;
}

export class Routes {
  readonly hot = new HotKeys();
  readonly #neighbours: Neighbours;
  readonly #contacts = new Map<string, Contact>();

  constructor(neighbours: Neighbours) {
    this.#neighbours = neighbours;
  }

  /** Null if none of the keys is hot. The host can be this node. */
  ofHot(keys: readonly Key[], tick: number): Route | null {
    if (this.hot.isEmpty(tick)) return null;
    const heats = keys.map((key) => this.hot.get(key, tick)).filter((heat) => heat !== undefined);
    if (heats.length === 0) return null;
    const neighbours = this.#neighbours;
    const [first = IN_FIRST_SLOT] = keys;
    const isWide = heats.some((heat) => heat.isWide) || keys.some((key) => slotOfName(key) !== slotOfName(first));
    for (const heat of heats) heat.isWide = isWide;
    const group = neighbours.groupOf(isWide ? IN_FIRST_SLOT : first);
    const members = neighbours.membersOf(group);
    const inTurn = members.map((_, at) => members[(group + at) % members.length] ?? "");
    return { host: inTurn.find((node) => this.#isUsable(node, tick)) ?? neighbours.nodeId, way: "hot" };
  }

  /** Null unless all keys lie in one group, of which this node is no member. */
  ofForeign(keys: readonly Key[], tick: number): Route | null {
    const neighbours = this.#neighbours;
    // With a confirmation, a call on one key would take as many trips as from here.
    const way = keys.length === 1 ? "direct" : "foreign";
    if (way === "direct" && !neighbours.allowsDirect) return null;
    const group = this.#commonGroup(keys);
    const members = group < 0 ? [] : neighbours.membersOf(group);
    if (members.includes(neighbours.nodeId)) return null;
    const usable = members.filter((node) => this.#isUsable(node, tick));
    const host = usable.find((node) => neighbours.isNear(node)) ?? usable[0];
    return host === undefined ? null : { host, way };
  }

  /** -1 if there is none. */
  #commonGroup(keys: readonly Key[]): number {
    const neighbours = this.#neighbours;
    const group = keys[0] === undefined ? -1 : neighbours.groupOf(keys[0]);
    return keys.every((key, at) => at === 0 || neighbours.groupOf(key) === group) ? group : -1;
  }

  onHeard(node: string, tick: number): void {
    this.#contactOf(node).reachedTick = tick;
  }

  avoid(node: string, tick: number): void {
    this.#contactOf(node).avoidedUntilTick = tick + AVOID_TICKS;
  }

  isGone(node: string, tick: number): boolean {
    const contact = this.#contactOf(node);
    if (tick - Math.max(contact.lookedTick, contact.reachedTick) >= CHECK_TICKS) {
      contact.lookedTick = tick;
      if (this.#neighbours.isReachable(node)) contact.reachedTick = tick;
    }
    return tick - contact.reachedTick > GONE_TICKS;
  }

  #isUsable(node: string, tick: number): boolean {
    if (node === this.#neighbours.nodeId) return true;
    return tick >= this.#contactOf(node).avoidedUntilTick && !this.isGone(node, tick);
  }

  #contactOf(node: string): Contact {
    let contact = this.#contacts.get(node);
    if (contact === undefined) {
      contact = { reachedTick: -Infinity, lookedTick: -Infinity, avoidedUntilTick: 0 };
      this.#contacts.set(node, contact);
    }
    return contact;
  }
}
