/**
 * Decides which inputs reach the key instances while slots move. An input passes only if the state of its slot allows
 * it (SlotStates). Otherwise requests of clients wait here or are sent elsewhere, and messages of other replicas wait for
 * a short time (early-messages.ts). While slots have never moved, `isOn` is false and nothing else here is used.
 */
import { hashBytes } from "../../base/hash.js";
import { SLOTS, slotOfName } from "../../base/hash-slot.js";
import { isDataKey, type Key } from "../../base/key.js";
import type { SlotInterval, SlotMap } from "../../map/slot-map.js";
import { ELSEWHERE, HOLDS, type OwnSlots, OPEN, SlotStates } from "./slot-states.js";
import type { Context } from "../../paxos/context.js";
import type { Input } from "../../paxos/step.js";
import type { WaitingInput } from "./hash-range.js";
import { EarlyMessages } from "./early-messages.js";
import type { SlotIndex } from "../moves/slot-index.js";

export class SlotGate {
  isOn = false;
  readonly index: SlotIndex;
  readonly early = new EarlyMessages();
  readonly #clock: Pick<Context, "tick">;
  readonly #states: SlotStates;
  #openSlots: number | null = null;
  /** True while this replica takes no part in some slots that its group still holds. */
  isFrozen = false;
  /** True while writes to some slots wait, because the slots are about to be frozen. */
  isHolding = false;
  /** True if all slots have left the group. Only the cluster's own keys stay with it. */
  isEmpty = false;
  /** How often the open slots have changed. A comparison with other replicas is valid only while they stay the same. */
  changes = 0;
  readonly group: number;
  readonly #sendElsewhere: (inputs: readonly WaitingInput[]) => void;
  #waiting: WaitingInput[] = [];

  constructor(
    own: OwnSlots,
    index: SlotIndex,
    clock: Pick<Context, "tick">,
    sendElsewhere: (inputs: readonly WaitingInput[]) => void,
  ) {
    this.#clock = clock;
    this.index = index;
    this.group = own.group;
    this.#states = new SlotStates(own);
    this.#sendElsewhere = sendElsewhere;
  }

  update(map: SlotMap | null): void {
    const before = this.openSlots;
    this.#states.update(map);
    this.isHolding = this.#states.has(HOLDS);
    this.#openSlots = null;
    if (this.openSlots !== before) this.changes++;
  }

  /** Hash of the slots in which this replica takes part, 0 = slots have never moved. */
  get openSlots(): number {
    if (!this.isOn) return 0;
    this.#openSlots ??= this.#hashOpenSlots();
    return this.#openSlots;
  }

  /** This method must be quick, because each replica calls it for each version of the map. */
  #hashOpenSlots(): number {
    const open = new Uint8Array(SLOTS);
    for (let slot = 0; slot < SLOTS; slot++) if (this.#isOpenAt(slot)) open[slot] = 1;
    return hashBytes(open);
  }

  #isOpenAt(slot: number): boolean {
    const state = this.#states.of(slot);
    return state === OPEN || state === HOLDS;
  }

  /** True if the state of the key's slot lets this replica vote and answer for the key. */
  isOpen(key: Key): boolean {
    return !this.isOn || !isDataKey(key) || this.#isOpenAt(slotOfName(key));
  }

  /** True if another group decides the key. */
  isElsewhere(key: Key): boolean {
    return this.isOn && isDataKey(key) && this.#states.of(slotOfName(key)) === ELSEWHERE;
  }

  /** True if the input must not reach a key instance now. */
  stops(key: Key, input: Input): boolean {
    if (!isDataKey(key)) return false;
    const state = this.#states.of(slotOfName(key));
    if (state === OPEN || (state === HOLDS && input.type !== "write")) return false;
    if (input.type === "write" || input.type === "read") {
      if (state === ELSEWHERE) this.#sendElsewhere([{ key, input }]);
      else this.#waiting.push({ key, input });
    } else if (input.type === "message") this.early.add({ key, input, tick: this.#clock.tick });
    return true;
  }

  wait(inputs: readonly WaitingInput[]): void {
    this.#waiting.push(...inputs);
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Removes and returns the inputs that are worth another try. Some requests may have to wait once more. */
  takeWaiting(): WaitingInput[] {
    return [...this.early.take((key) => this.isOpen(key)), ...this.#waiting.splice(0)];
  }

  /** Forgets all that waits. The clients of the requests were answered already. */
  clear(): void {
    this.early.clear();
    this.#waiting = [];
  }

  /** Removes and returns the requests whose deadline has passed. Also drops old messages. */
  takeOverdue(tick: number): WaitingInput[] {
    this.early.dropOld(tick);
    const isOverdue = ({ input }: WaitingInput): boolean =>
      (input.type === "write" || input.type === "read") && tick >= input.deadlineTick;
    if (!this.#waiting.some(isOverdue)) return [];
    const overdue = this.#waiting.filter(isOverdue);
    this.#waiting = this.#waiting.filter((waiting) => !isOverdue(waiting));
    return overdue;
  }

  /** True if this replica may vote and answer in all of these slots. */
  isOpenIn({ first, last }: SlotInterval): boolean {
    for (let slot = first; slot <= last; slot++) if (!this.#isOpenAt(slot)) return false;
    return true;
  }
}
