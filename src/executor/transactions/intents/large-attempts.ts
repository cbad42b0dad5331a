/**
 * The large attempts of the whole cluster (T21). Their nodes announce them repeatedly. Meanwhile no node aborts them, and
 * collections and sweeps pause, which would only disturb them. Safety depends on none of this.
 */
import type { Key } from "../../../base/key.ts";
import type { TransactionHost } from "../host.ts";

const BEAT_TICKS = 250;
/** Background work pauses for at most this time in a row, and for half of the time in the long run. */
const MAX_PAUSE_TICKS = 120_000;
const MAX_HELD_KEYS = 4096;

export class LargeAttempts {
  readonly #host: TransactionHost;
  readonly #own = new Set<{ readonly id: string; readonly onBeat: (() => void) | undefined }>();
  readonly #others = new Map<string, { readonly ids: readonly string[]; readonly untilTick: number }>();
  /** When this node last waited at each key for a large attempt. */
  readonly #heldTicks = new Map<Key, number>();
  #isBeating = false;
  #pausedTicks = 0;
  #askedTick = 0;
  #isExhausted = false;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** `id`: of its transaction, or the name of this process for its claims. Returns the function that ends the announcement. */
  begin(id: string, onBeat?: () => void): () => void {
    const attempt = { id, onBeat };
    this.#own.add(attempt);
    this.#announce();
    return () => {
      if (this.#own.delete(attempt)) this.#announce();
    };
  }

  #announce(): void {
    const host = this.#host;
    if (host.isClosing()) return;
    host.announce([...this.#own].map(({ id }) => id));
    if (this.#isBeating || this.#own.size === 0) return;
    this.#isBeating = true;
    host.clock.after(BEAT_TICKS, () => {
      this.#isBeating = false;
      for (const { onBeat } of this.#own) onBeat?.();
      this.#announce();
    });
  }

  onAnnounced(node: string, ids: readonly string[]): void {
    this.#others.set(node, { ids, untilTick: this.#host.clock.tick() + this.#host.requestTicks });
  }

  #ids(): readonly string[] {
    const tick = this.#host.clock.tick();
    const ids = [...this.#own].map(({ id }) => id);
    for (const [node, other] of this.#others) {
      if (other.untilTick < tick) this.#others.delete(node);
      else ids.push(...other.ids);
    }
    return ids;
  }

  get isAnyUnderWay(): boolean {
    return this.#ids().length > 0;
  }

  has(id: string): boolean {
    return this.#ids().includes(id);
  }

  /** This node waits at the key for the intent or the claim of `holder`. */
  onWait(key: Key, holder: string | undefined): void {
    if (holder === undefined || !this.has(holder)) return;
    if (this.#heldTicks.size >= MAX_HELD_KEYS) this.#heldTicks.clear();
    this.#heldTicks.set(key, this.#host.clock.tick());
  }

  /** True if a large attempt holds one of the keys, or has just done so. */
  holdsAny(keys: readonly Key[]): boolean {
    const sinceTick = this.#host.clock.tick() - this.#host.requestTicks / 2;
    return this.#heldTicks.size > 0 && keys.some((key) => (this.#heldTicks.get(key) ?? -Infinity) > sinceTick);
  }

  /** Background work asks this at least once a second. */
  wantsPause(): boolean {
    const tick = this.#host.clock.tick();
    const isPaused = !this.#isExhausted && this.isAnyUnderWay;
    const passedTicks = Math.min(tick - this.#askedTick, 4 * BEAT_TICKS);
    this.#askedTick = tick;
    this.#pausedTicks = Math.max(0, this.#pausedTicks + (isPaused ? passedTicks : -passedTicks));
    this.#isExhausted = this.#pausedTicks > (this.#isExhausted ? MAX_PAUSE_TICKS / 2 : MAX_PAUSE_TICKS);
    return isPaused;
  }
}
