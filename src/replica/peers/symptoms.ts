/**
 * Finds the symptoms of a group's members, by comparing their flushes and their answers (S1). base/health.ts turns symptoms
 * into a verdict. No time counts in which this node's own event loop was blocked.
 */
import type { MemberHealth, Symptom } from "../../base/health.ts";
import { majorityOf } from "../../paxos/quorum.ts";

/** A symptom needs this multiple of the usual time, plus a margin. A slow disk recovers only below half the factor. */
const FACTOR = 4;
const MARGIN_US = { slowDisk: 1000, stall: 40_000, late: 25_000 } as const;
/** Beats cannot measure a shorter flush. */
const LEAST_OPEN_TICKS = 25;
/** A swamped process can need seconds for one turn, and still send enough that nobody suspects it (P10). */
const OVERDUE_US = 100_000;
const POINTS = { timely: -1, late: 2, veryLate: 4, complaint: 6, most: 12 } as const;

/** Times one heartbeat after the other. */
export class AnswerTimes {
  /** A longer wait is late. */
  limitUs = Infinity;
  /** When the timed heartbeat left. -1: none is under way. */
  #sentUs = -1;
  #waitedUs = 0;
  #lastUs = 0;
  #points = 0;

  /** The time of the last answer, or the wait for the next one if that is longer. */
  get presentUs(): number {
    return Math.max(this.#lastUs, this.#waitedUs);
  }

  get isLate(): boolean {
    return this.presentUs > this.limitUs;
  }

  get isGrave(): boolean {
    if (this.limitUs === Infinity) return false;
    if (this.#waitedUs > this.limitUs + OVERDUE_US) return true;
    return this.#points + (this.#waitedUs > this.limitUs ? POINTS.late : 0) >= POINTS.complaint;
  }

  /** The next heartbeat shows whether the last answer was an exception. */
  get wantsHeartbeat(): boolean {
    return this.#sentUs < 0 && this.isLate;
  }

  onSent(sentUs: number): void {
    if (this.#sentUs < 0) this.#sentUs = sentUs;
  }

  pass(ticks: number): void {
    if (this.#sentUs >= 0) this.#waitedUs += ticks * 1000;
  }

  onAnswer(sentUs: number): void {
    if (this.#sentUs < 0 || sentUs < this.#sentUs) return;
    const excessUs = this.#waitedUs - this.limitUs;
    const points = excessUs > OVERDUE_US ? POINTS.veryLate : excessUs > 0 ? POINTS.late : POINTS.timely;
    this.#points = Math.min(POINTS.most, Math.max(0, this.#points + points));
    this.#lastUs = this.#waitedUs;
    this.#waitedUs = 0;
    this.#sentUs = -1;
  }
}

/** Times the oldest batch that is not durable yet, from the moment at which it became the oldest. */
export class OpenFlush {
  #token = 0;
  #ticks = 0;

  /** 0 unless it takes long. */
  get ageUs(): number {
    return this.#ticks < LEAST_OPEN_TICKS ? 0 : this.#ticks * 1000;
  }

  /** `token`: 0 if no batch waits for the disk. */
  pass(ticks: number, token: number): void {
    this.#ticks = token !== 0 && token === this.#token ? this.#ticks + ticks : 0;
    this.#token = token;
  }
}

export interface ExaminedPeer {
  readonly health: MemberHealth;
  readonly answerTimes: AnswerTimes;
  readonly connected: boolean;
  readonly isDrained: boolean;
  /** It includes an open flush. 0: unknown. */
  readonly flushUs: number;
  readonly roundTripUs: number;
  readonly leastRoundTripUs: number;
}

export interface ExaminedSelf {
  readonly health: MemberHealth;
  /** The mean time of a write with its flush, 0 = unknown. */
  readonly flushUs: number;
  /** See OpenFlush. */
  readonly openFlushUs: number;
}

export function examine(own: ExaminedSelf, peers: readonly ExaminedPeer[], tick: number): void {
  const majorityUs = majorityAnswerUs(peers);
  let quickestUs = Infinity;
  let slowestUs = -1;
  for (const { health, answerTimes, connected, isDrained, flushUs, leastRoundTripUs } of peers) {
    // A peer that is merely distant is not late. Otherwise the near nodes would take its keys over.
    answerTimes.limitUs = FACTOR * Math.max(majorityUs, leastRoundTripUs) + MARGIN_US.late;
    const isSlow = isSlower(health, flushUs, Math.max(own.flushUs, own.openFlushUs));
    note(health, !connected ? null : answerTimes.isLate ? "late" : isSlow ? "slow-disk" : null, tick);
    health.complaint = connected && answerTimes.isGrave ? "late" : null;
    if (!connected || answerTimes.isLate) continue;
    slowestUs = Math.max(slowestUs, flushUs);
    if (flushUs > 0 && !isDrained) quickestUs = Math.min(quickestUs, flushUs);
  }
  const { health, flushUs, openFlushUs } = own;
  const isStalled = openFlushUs > FACTOR * Math.max(0, slowestUs) + MARGIN_US.stall && slowestUs >= 0;
  health.complaint = isStalled ? "stalled-disk" : null;
  note(health, health.complaint ?? (isSlower(health, flushUs, quickestUs) ? "slow-disk" : null), tick);
}

function isSlower({ symptom }: MemberHealth, flushUs: number, otherUs: number): boolean {
  return flushUs > (symptom === "slow-disk" ? FACTOR / 2 : FACTOR) * otherUs + MARGIN_US.slowDisk;
}

function note(health: MemberHealth, symptom: Symptom | null, tick: number): void {
  if (symptom !== health.symptom) health.sinceTick = tick;
  health.symptom = symptom;
}

function answerUs({ connected, roundTripUs, answerTimes }: ExaminedPeer): number {
  return connected ? Math.max(roundTripUs, answerTimes.presentUs) : Infinity;
}

/** The time in which this node gets answers from a majority. */
function majorityAnswerUs(peers: readonly ExaminedPeer[]): number {
  const needed = majorityOf(peers.length + 1) - 1;
  let leastUs = Infinity;
  for (const peer of peers) {
    const limitUs = answerUs(peer);
    let answers = 0;
    for (const other of peers) if (answerUs(other) <= limitUs) answers++;
    if (answers >= needed) leastUs = Math.min(leastUs, limitUs);
  }
  return leastUs;
}
