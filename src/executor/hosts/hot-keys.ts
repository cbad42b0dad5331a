/** The keys that the calls of several nodes use at the same time (H1). */
import { Generations } from "../../base/generations.ts";
import type { Key } from "../../base/key.ts";

/** A key is hot for this time after the last sign of that. Two conflicts within it are such a sign. */
const HOT_TICKS = 2000;
/** So are calls of two nodes within this time. With a longer one, heat would spread among keys that are chosen at random. */
const MEETING_TICKS = 50;
/** A generation ends after HOT_TICKS, or with this many keys. Two generations are kept. */
const GENERATION_KEYS = 8192;

export interface Heat {
  untilTick: number;
  conflictTick: number;
  /** The origin of the last call that ran here. */
  origin: string;
  hostedTick: number;
  /** Calls use it together with keys of another slot. */
  isWide: boolean;
}

export class HotKeys {
  readonly #heats = new Generations<Key, Heat>();
  #sinceTick = 0;

  isEmpty(tick: number): boolean {
    this.#age(tick);
    return this.#heats.isEmpty;
  }

  /** Undefined: the key is not hot. */
  get(key: Key, tick: number): Heat | undefined {
    const heat = this.#heats.get(key);
    return heat !== undefined && heat.untilTick > tick ? heat : undefined;
  }

  mark(key: Key, tick: number): void {
    this.#keep(key, tick).untilTick = tick + HOT_TICKS;
  }

  onConflict(key: Key, tick: number): void {
    const heat = this.#keep(key, tick);
    if (heat.conflictTick < tick && tick < heat.conflictTick + HOT_TICKS) heat.untilTick = tick + HOT_TICKS;
    heat.conflictTick = tick;
  }

  /** Calls have no conflicts at their host. There a key stays hot while calls of different nodes meet. */
  onHosted(key: Key, origin: string, tick: number, isBusy: boolean): void {
    const heat = this.#keep(key, tick);
    if (heat.origin !== origin && (isBusy || tick < heat.hostedTick + MEETING_TICKS)) heat.untilTick = tick + HOT_TICKS;
    heat.origin = origin;
    heat.hostedTick = tick;
  }

  has(key: Key): boolean {
    return this.#heats.get(key) !== undefined;
  }

  #keep(key: Key, tick: number): Heat {
    this.#age(tick);
    const heat = this.#heats.get(key) ?? {
      untilTick: 0,
      conflictTick: -Infinity,
      origin: "",
      hostedTick: -Infinity,
      isWide: false,
    };
    this.#heats.set(key, heat);
    return heat;
  }

  #age(tick: number): void {
    if (tick < this.#sinceTick + HOT_TICKS && this.#heats.youngSize < GENERATION_KEYS) return;
    this.#heats.age();
    this.#sinceTick = tick;
  }
}
