/**
 * Limits how fast keys are repaired (P26): keys and bytes per second, with only small bursts. The size of an entry is
 * known only when it has arrived, so bytes are subtracted afterwards.
 */

/** Unused allowance accumulates for at most this many ticks. */
const BURST_TICKS = 50;
/**
 * While clients wait, the rate is halved at most once per SLOW_DOWN_TICKS, down to LEAST_SHARE of the full rate. The
 * share then rises by REGAIN_PER_TICK.
 */
const SLOW_DOWN_TICKS = 50;
const LEAST_SHARE = 1 / 32;
const REGAIN_PER_TICK = 1 / 10_000;
/**
 * Share of the full rate after a peer has connected. It is low, because the peer's first report that its clients wait
 * can come late.
 */
const FIRST_SHARE = 1 / 16;

class Bucket {
  readonly #perTick: number;
  #level: number;

  constructor(perSecond: number) {
    this.#perTick = perSecond / 1000;
    this.#level = this.#most();
  }

  #most(): number {
    return Math.max(1, this.#perTick * BURST_TICKS);
  }

  get level(): number {
    return this.#level;
  }

  fill(ticks: number, share: number): void {
    this.#level = Math.min(Math.max(1, this.#most() * share), this.#level + ticks * this.#perTick * share);
  }

  take(amount: number): void {
    this.#level -= amount;
  }
}

export interface PaceOptions {
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
}

export class Pace {
  readonly #keys: Bucket;
  readonly #bytes: Bucket;
  #tick: number;
  #share = 1;
  #slowedTick = 0;

  constructor({ keysPerSecond, bytesPerSecond }: PaceOptions, tick: number) {
    this.#keys = new Bucket(keysPerSecond);
    this.#bytes = new Bucket(bytesPerSecond);
    this.#tick = tick;
  }

  advance(tick: number): void {
    const ticks = Math.max(0, tick - this.#tick);
    this.#tick = tick;
    this.#share = Math.min(1, this.#share + ticks * REGAIN_PER_TICK);
    this.#keys.fill(ticks, this.#share);
    this.#bytes.fill(ticks, this.#share);
  }

  /**
   * Lowers the rate to FIRST_SHARE, because there may be much to repair at once. The full rate is reached within
   * seconds.
   */
  begin(): void {
    this.#share = Math.min(this.#share, FIRST_SHARE);
    this.#keys.fill(0, this.#share);
    this.#bytes.fill(0, this.#share);
  }

  /** Clients wait. This halves the rate, at most once per SLOW_DOWN_TICKS. It recovers within seconds. */
  slowDown(): void {
    if (this.#tick < this.#slowedTick + SLOW_DOWN_TICKS) return;
    this.#slowedTick = this.#tick;
    this.#share = Math.max(LEAST_SHARE, this.#share / 2);
  }

  get mayTake(): boolean {
    return this.#keys.level >= 1 && this.#bytes.level > 0;
  }

  takeKey(): void {
    this.#keys.take(1);
  }

  takeBytes(bytes: number): void {
    this.#bytes.take(bytes);
  }
}
