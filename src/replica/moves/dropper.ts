/**
 * Deletes the keys of slots that have left this group, and of slots that the group has copied for a move that was then
 * cancelled. After a restart, a walk over the store finds the rest.
 */
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { isDataKey, type Key } from "../../base/key.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import type { Context } from "../../paxos/context.ts";
import { nextSelected } from "../../storage/bulk.ts";
import type { Cursor, Store } from "../../storage/store.ts";
import type { Account } from "../../base/budget.ts";
import type { TurnLoop } from "../loop/turn.ts";
import type { SlotIndex } from "./slot-index.ts";

const DROP_US = 5;
const LEAST_DROPS = 64;
const KEYS_PER_BEAT = 512;
/** The first walk begins this long after the start, because other work is more urgent. */
const FIRST_WALK_TICKS = 10_000;

export interface DropperHost {
  readonly store: Store;
  readonly context: Context;
  readonly index: SlotIndex;
  readonly account: Account;
  /** True if this group has no part in the slot any more. */
  readonly isGone: (slot: number) => boolean;
  readonly turns: Pick<TurnLoop, "records" | "schedule">;
}

export class Dropper {
  readonly #host: DropperHost;
  #keys: Key[] = [];
  #cursor: Cursor | null = null;
  /** A byte for each slot: 1 = the walk looks for its keys. */
  #slots = new ArrayBuffer(0);
  #walkTick: number;

  constructor(host: DropperHost) {
    this.#host = host;
    this.#walkTick = host.context.tick + Math.min(FIRST_WALK_TICKS, host.account.sizes.delayTicks);
  }

  get waiting(): number {
    return this.#keys.length;
  }

  get isWorking(): boolean {
    return this.#keys.length > 0 || this.#cursor !== null || this.#walkTick > 0;
  }

  /** Deletes the keys of these slots, in which the group has no part any more. */
  drop(slots: SlotInterval): void {
    const { index, context } = this.#host;
    if (index.isComplete(slots)) {
      for (const key of index.all(slots)) this.#keys.push(key); // no spread: there can be too many arguments
      index.forget(slots);
    } else if (this.#walkTick === 0) this.#walkTick = context.tick + 1;
  }

  beat(): void {
    const { account, isGone, turns } = this.#host;
    if (this.#keys.length === 0 && this.isWorking && account.mayWork()) account.run(() => this.#walk());
    const count = account.portion(DROP_US, LEAST_DROPS, Math.min(this.#keys.length, KEYS_PER_BEAT));
    if (count === 0) return;
    account.spend(count * DROP_US);
    for (const key of this.#keys.splice(-count)) if (isGone(slotOfName(key))) turns.records.erase(key);
    turns.schedule();
  }

  #walk(): void {
    const { context, store, isGone } = this.#host;
    if (this.#cursor === null) {
      if (this.#walkTick === 0 || context.tick < this.#walkTick) return;
      this.#walkTick = 0;
      this.#cursor = store.beginIteration();
      this.#slots = new Uint8Array(SLOTS).map((_, slot) => Number(isGone(slot))).buffer;
    }
    this.#keys = nextSelected(store, this.#cursor, KEYS_PER_BEAT, { slots: this.#slots }).filter(isDataKey);
    if (this.#cursor.done) this.#cursor = null;
  }
}
