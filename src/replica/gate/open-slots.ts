/** The slots in which this replica takes part. While slots have never moved, `isOn` is false and all are open. */
import { slotOfName } from "../../base/hash-slot.ts";
import { hashBytes } from "../../base/hash.ts";
import { isDataKey, type Key } from "../../base/key.ts";
import type { SlotInterval, ClusterMap } from "../../map/cluster-map.ts";
import { ELSEWHERE, HOLDS, OPEN, type OwnSlots, SlotStates } from "./slot-states.ts";

export class OpenSlots {
  isOn = false;
  readonly #states: SlotStates;
  #openSlots: number | null = null;
  /** True while this replica takes no part in some slots that its group still holds. */
  isFrozen = false;
  /** False while the replica has no map, or an outdated one. Then no slot is open. */
  areKnown = true;
  #frozen: readonly SlotInterval[] = [];
  /** True while writes to some slots wait, because the slots are about to be frozen. */
  isHolding = false;
  /** True if all slots have left the group. Only the cluster's own keys stay with it. */
  isEmpty = false;
  /** How often the open slots have changed. A comparison with other replicas is valid only while they stay the same. */
  changes = 0;
  readonly group: number;

  constructor(own: OwnSlots) {
    this.group = own.group;
    this.#states = new SlotStates(own);
  }

  update(map: ClusterMap | null): void {
    const before = this.openSlots;
    this.#states.update(map);
    this.areKnown = map !== null;
    this.#frozen = map?.ranges.filter((range) => range.stage === "close" && this.#states.isFrozen(range)) ?? [];
    this.isHolding = this.#states.has(HOLDS);
    this.#openSlots = null;
    if (this.openSlots !== before) this.changes++;
  }

  /** Hash of the slots in which this replica takes part, 0 = slots have never moved. */
  get openSlots(): number {
    if (!this.isOn) return 0;
    this.#openSlots ??= hashBytes(this.#states.takingPart());
    return this.#openSlots;
  }

  #isOpenAt(slot: number): boolean {
    const state = this.#states.of(slot);
    return state === OPEN || state === HOLDS;
  }

  /** True if the state of the key's slot lets this replica vote and answer for the key. */
  isOpen(key: Key): boolean {
    return !this.isOn || !isDataKey(key) || this.#isOpenAt(slotOfName(key));
  }

  /** True if this replica has frozen the key's slot for a move (M5). */
  isFrozenAt(key: Key): boolean {
    const slot = slotOfName(key);
    return this.#frozen.some(({ first, last }) => first <= slot && slot <= last);
  }

  /** True if another group decides the key. */
  isElsewhere(key: Key): boolean {
    return this.stateOf(key) === ELSEWHERE;
  }

  /** One of the states of SlotStates. The cluster's own keys are in no slot. */
  stateOf(key: Key): number {
    return this.isOn && isDataKey(key) ? this.#states.of(slotOfName(key)) : OPEN;
  }

  /** True if this replica may vote and answer in all of these slots. */
  isOpenIn({ first, last }: SlotInterval): boolean {
    for (let slot = first; slot <= last; slot++) if (!this.#isOpenAt(slot)) return false;
    return true;
  }
}
