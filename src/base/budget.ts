/**
 * The one budget for all background work of a node, in time of its event loop (docs/internals/background.md). Each kind of
 * work has an account. It begins a step only while the account has time, and pays afterwards. Safety depends on none of it.
 */
import type { Clock } from "./clock.ts";
import { Debt } from "./debt.ts";
import { LoadSignal } from "./load-signal.ts";
import { assert } from "./assert.ts";
import { type Sizes, USUAL_SIZES } from "./sizes.ts";

/** The kinds that want time divide it by these weights (B3). */
const WEIGHTS = { repair: 8, moves: 2, backup: 2, flush: 2, collection: 2, expiry: 1, pages: 1 } as const;
export type WorkKind = keyof typeof WEIGHTS;
export const WORK_KINDS = Object.keys(WEIGHTS) as readonly WorkKind[];

/** The share falls quickly under pressure, and rises slowly while work wants more (B2). */
const SHARE = { least: 0.05, most: 0.75, fall: 0.6, rise: 0.01 } as const;
/** Nobody waits for these kinds, and B4 bounds their debts. So in an overload their parts shrink further, by a factor. */
const CLEANING: readonly WorkKind[] = ["collection", "expiry", "pages"];
const CLEANING_FACTOR = { least: 0.1, rise: 0.2 } as const;
const WINDOW_TICKS = 100;
const JUDGE_TICKS = 1000;
/** What a kind gets beyond its part, at the highest urgency (B4). */
const URGENT_SHARE = 0.4;
/** Above this urgency, writers wait before each write, at last for MOST_BRAKE_TICKS. */
const BRAKE_URGENCY = 0.5;
const MOST_BRAKE_TICKS = 100;
/** An account saves the share of so many ticks. */
const SAVED_TICKS = 20;
/** A step that took longer has probably met a stall of the process. */
const MOST_OVERDRAFT_US = 50_000;
const POLL_TICKS = 2;

/** For operators. Shares are parts of the event loop's time. */
export interface BudgetFigures {
  readonly ownWaitUs: number;
  readonly waitUs: number;
  /** 1 without clients. */
  readonly share: number;
  readonly brakeMs: number;
  /** `share`: what the kind has used in the last second. */
  readonly work: readonly {
    readonly kind: string;
    readonly share: number;
    readonly debt: number;
    readonly urgency: number;
  }[];
}

export class Account {
  readonly kind: WorkKind;
  readonly debt = new Debt();
  balanceUs = 0;
  /** When the work last had to wait for time. */
  heldTick = -Infinity;
  spentUs = 0;
  usedShare = 0;
  readonly #budget: Budget;
  readonly #waiting: { readonly run: () => void; readonly untilTick: number }[] = [];

  constructor(budget: Budget, kind: WorkKind) {
    this.#budget = budget;
    this.kind = kind;
  }

  /** Ask only if there is work: a refusal lets the share rise. */
  mayWork(): boolean {
    const tick = this.#budget.advance();
    if (this.balanceUs > 0 || this.#budget.signal.isIdle) return true;
    this.heldTick = tick;
    return false;
  }

  get hasClients(): boolean {
    return !this.#budget.signal.isIdle;
  }

  get sizes(): Sizes {
    return this.#budget.sizes;
  }

  /** The items of a step that usually has `usual`. */
  stepOf(usual: number): number {
    return Math.min(usual, this.sizes.stepKeys);
  }

  /** How many items of this cost to begin now. A portion shares frames and flushes, so it may overdraw the account. */
  portion(itemUs: number, least: number, most: number): number {
    if (most <= 0 || !this.mayWork()) return 0;
    const affordable = this.#budget.signal.isIdle ? most : Math.max(least, Math.ceil(this.balanceUs / itemUs));
    return this.stepOf(Math.min(most, affordable));
  }

  /** Pays the estimate for work that happens in later turns, or at peers. */
  spend(us: number): void {
    this.spentUs += us;
    if (!this.#budget.signal.isIdle) this.balanceUs = Math.max(-MOST_OVERDRAFT_US, this.balanceUs - us);
  }

  /** Runs `work` and pays its time. Its requests do not count as those of clients. */
  run<Result>(work: () => Result): Result {
    const budget = this.#budget;
    if (budget.isWorking) return work();
    const beganUs = budget.clock.microseconds();
    budget.isWorking = true;
    try {
      return work();
    } finally {
      budget.isWorking = false;
      this.spend(budget.clock.microseconds() - beganUs);
    }
  }

  /** Runs `run` when the account has time, in the order of the calls. Somebody waits for it, so it runs after `mostTicks` anyway. */
  whenFree(mostTicks: number, run: () => void): void {
    if (this.#waiting.length === 0 && this.mayWork()) this.run(run);
    else if (this.#waiting.push({ run, untilTick: this.#budget.clock.tick() + mostTicks }) === 1) this.#pollSoon();
  }

  #pollSoon(): void {
    const { clock } = this.#budget;
    clock.after(POLL_TICKS, () => {
      const [first] = this.#waiting;
      const isDue = first !== undefined && (this.mayWork() || clock.tick() >= first.untilTick);
      if (isDue) this.#waiting.shift();
      if (this.#waiting.length > 0) this.#pollSoon();
      if (isDue) this.run(first.run);
    });
  }
}

export class Budget {
  readonly clock: Clock;
  readonly sizes: Sizes;
  readonly signal = new LoadSignal();
  /** Background work is running now. */
  isWorking = false;
  /** The wait before each write that can leave dead keys or pages behind (B4). */
  brakeTicks = 0;
  readonly #accounts = WORK_KINDS.map((kind) => new Account(this, kind));
  #share: number = SHARE.least;
  #cleaningFactor = 1;
  #tick: number;
  #windowTick: number;
  #judgedTick: number;

  constructor(clock: Clock, sizes = USUAL_SIZES) {
    this.clock = clock;
    this.sizes = sizes;
    this.#tick = this.#windowTick = this.#judgedTick = clock.tick();
  }

  account(kind: WorkKind): Account {
    const account = this.#accounts[WORK_KINDS.indexOf(kind)];
    assert(account !== undefined, "each kind has an account");
    return account;
  }

  get share(): number {
    return this.signal.isIdle ? 1 : this.#share;
  }

  figures(): BudgetFigures {
    this.advance();
    const { ownWaitUs, waitUs } = this.signal;
    const work = this.#accounts.map(({ kind, usedShare, debt }) => ({
      kind,
      share: usedShare,
      debt: debt.waiting,
      urgency: debt.urgency,
    }));
    return { ownWaitUs, waitUs, share: this.share, brakeMs: this.brakeTicks, work };
  }

  /** A client's key is read or written. */
  onRequest(): void {
    if (!this.isWorking) this.signal.onRequest();
  }

  /** Brings the accounts up to the present tick, and returns that. */
  advance(): number {
    const tick = this.clock.tick();
    if (tick === this.#tick) return tick;
    this.#fill(tick - this.#tick);
    this.#tick = tick;
    if (tick >= this.#windowTick + WINDOW_TICKS) this.#steer(tick);
    if (tick >= this.#judgedTick + JUDGE_TICKS) this.#judge(tick);
    return tick;
  }

  #fill(ticks: number): void {
    const savedUs = this.#share * SAVED_TICKS * 1000;
    let weights = 0;
    let urgent = 0;
    for (const { kind, balanceUs, debt } of this.#accounts) {
      if (balanceUs < savedUs) weights += WEIGHTS[kind];
      urgent += debt.urgency * URGENT_SHARE;
    }
    const scale = Math.min(1, SHARE.most / (this.#share + urgent));
    for (const account of this.#accounts) {
      const factor = CLEANING.includes(account.kind) ? this.#cleaningFactor : 1;
      const part = account.balanceUs < savedUs ? (factor * this.#share * WEIGHTS[account.kind]) / weights : 0;
      const extra = account.debt.urgency * URGENT_SHARE;
      const mostUs = savedUs + extra * SAVED_TICKS * 1000;
      account.balanceUs = Math.min(mostUs, account.balanceUs + (part + extra) * scale * ticks * 1000);
    }
  }

  #steer(tick: number): void {
    const isWanted = this.#accounts.some(({ heldTick }) => heldTick >= this.#windowTick);
    this.#windowTick = tick;
    this.signal.endWindow(tick);
    // A share that nobody uses is not known to be harmless, so it shrinks.
    const share = this.signal.hasPressure
      ? this.#share * SHARE.fall
      : this.#share + (isWanted ? SHARE.rise : -SHARE.rise);
    this.#share = Math.min(SHARE.most, Math.max(SHARE.least, share));
    this.#cleaningFactor = this.signal.isOverloaded
      ? Math.max(CLEANING_FACTOR.least, this.#cleaningFactor * SHARE.fall)
      : Math.min(1, this.#cleaningFactor + CLEANING_FACTOR.rise);
  }

  #judge(tick: number): void {
    let urgency = BRAKE_URGENCY;
    for (const account of this.#accounts) {
      account.usedShare = Math.min(1, account.spentUs / ((tick - this.#judgedTick) * 1000));
      account.spentUs = 0;
      account.debt.judge(account.heldTick >= this.#judgedTick);
      urgency = Math.max(urgency, account.debt.urgency);
    }
    this.#judgedTick = tick;
    this.brakeTicks = Math.round(MOST_BRAKE_TICKS * ((urgency - BRAKE_URGENCY) / (1 - BRAKE_URGENCY)) ** 2);
  }
}
