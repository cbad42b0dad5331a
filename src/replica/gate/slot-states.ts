/**
 * What a replica may do in each slot. It follows from the newest cluster map, and from what the replica has imported
 * and frozen. The node holds back every request or message that the state of the key's slot forbids.
 */
import { SLOTS } from "../../base/hash-slot.ts";
import { holderOf, type SlotInterval, type ClusterMap, type SlotRange } from "../../map/cluster-map.ts";

/** The replica takes part in the protocol, and serves clients. */
export const OPEN = 0;
/** Like OPEN, but new writes of clients wait, because the slot is about to be frozen. */
export const HOLDS = 1;
/** The replica gives no vote and no answer. Requests of clients wait. */
export const WAITS = 2;
/** Another group decides the keys. Requests of clients go there. */
export const ELSEWHERE = 3;

export type SlotState = typeof OPEN | typeof HOLDS | typeof WAITS | typeof ELSEWHERE;

/** The slots that a replica has frozen, for one attempt to close them. */
export interface FrozenSlots extends SlotInterval {
  readonly token: number;
}

/** What a replica durably remembers. */
export interface OwnSlots {
  readonly group: number;
  readonly frozen: FrozenSlots | null;
  hasImported(slot: number): boolean;
}

export class SlotStates {
  readonly #own: OwnSlots;
  readonly #states = new Uint8Array(SLOTS);

  constructor(own: OwnSlots) {
    this.#own = own;
  }

  of(slot: number): number {
    return this.#states[slot] ?? ELSEWHERE;
  }

  /** By slot: 1 = OPEN or HOLDS. These two lack bit 1, which is tested for four slots at a time. */
  takingPart(): Uint8Array {
    const words = new Int32Array(this.#states.buffer.slice(0));
    for (let at = 0; at < words.length; at++) words[at] = (~(words[at] ?? 0) >> 1) & 0x01010101;
    return new Uint8Array(words.buffer);
  }

  /** True if any slot is in this state. */
  has(state: SlotState): boolean {
    return this.#states.includes(state);
  }

  /** Applies a newer map. `map` is null if no map is known, or only an outdated one. */
  update(map: ClusterMap | null): void {
    if (map === null) {
      this.#states.fill(WAITS);
      return;
    }
    for (const range of map.ranges) {
      const { first, last } = range;
      const isUniform = holderOf(range) !== this.#own.group || !needsImport(range);
      if (isUniform) this.#states.fill(this.stateOf(range, first), first, last + 1);
      else for (let slot = first; slot <= last; slot++) this.#states[slot] = this.stateOf(range, slot);
    }
  }

  stateOf(range: SlotRange, slot: number): SlotState {
    const { group } = this.#own;
    if (holderOf(range) !== group) return ELSEWHERE;
    if (needsImport(range) && !this.hasImported(slot)) return WAITS;
    if (range.stage !== "close") return OPEN;
    return this.isFrozen(range) ? WAITS : HOLDS;
  }

  hasImported(slot: number): boolean {
    return this.#own.hasImported(slot);
  }

  /**
   * True if the replica has frozen the range for the present attempt to close it. Only the end of that attempt ends the
   * freeze.
   */
  isFrozen({ first, last, token }: SlotRange): boolean {
    const { frozen } = this.#own;
    return frozen !== null && frozen.token === token && frozen.first === first && frozen.last === last;
  }
}

/** True if the holder of the range got it by a move, so that each of its replicas imports the range before it votes. */
export function needsImport({ stage, wasMoved }: SlotRange): boolean {
  return stage === "take" || wasMoved;
}

/**
 * True if slots have moved or are about to. If not, each group holds what it has always held, and no slot is checked.
 */
export function hasMoves({ ranges, groups }: ClusterMap): boolean {
  return groups.some(({ isAdded }) => isAdded) || ranges.some(({ stage, wasMoved }) => stage !== "held" || wasMoved);
}
