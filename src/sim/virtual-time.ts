/**
 * Virtual time: one queue for all events of a simulated cluster. Events of the same microsecond run in the order in
 * which they were scheduled. Each process has a clock of its own. The clock's timers go through the gate of the process
 * (process-switch.ts), so they wait while the process is stopped and never fire after it has died.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ProcessSwitch } from "./process-switch.ts";

/** Time from the first event of an event-loop turn to the end of the turn. */
const DEFER_US = 5;

interface Event {
  readonly atUs: number;
  readonly order: number;
  run: (() => void) | null;
}

export class VirtualTime {
  nowUs = 0;
  /** All wall clocks have been set forward by this. */
  skippedMs = 0;
  #heap: Event[] = [];
  #order = 0;

  /** Runs `run` `delayUs` from now. */
  after(delayUs: number, run: () => void): TimerHandle {
    this.#order++;
    const event: Event = { atUs: this.nowUs + Math.max(0, delayUs), order: this.#order, run };
    push(this.#heap, event);
    return {
      cancel: () => {
        event.run = null;
      },
    };
  }

  /** Runs the events of the next microsecond that has any. */
  runNext(): void {
    this.runUntil(this.#heap[0]?.atUs ?? this.nowUs + 1);
  }

  /** Runs events until `nowUs` reaches `untilUs` or `stop` returns true. */
  runUntil(untilUs: number, stop: () => boolean = () => false): void {
    while (!stop()) {
      const event = this.#heap[0];
      if (event === undefined || event.atUs > untilUs) break;
      pop(this.#heap);
      this.nowUs = event.atUs;
      event.run?.();
    }
    if (!stop()) this.nowUs = Math.max(this.nowUs, untilUs);
  }
}

export interface ClockOptions {
  /** Error of the wall clock. */
  readonly wallOffsetMs: number;
  /** Speed of the monotonic clock; default: 1. */
  readonly rate?: number;
}

/** The clock of one process. Its ticks start at 1. */
export class VirtualClock implements Clock {
  readonly #time: VirtualTime;
  readonly #gate: Pick<ProcessSwitch, "enter">;
  readonly #startUs: number;
  readonly #rate: number;
  #wallOffsetMs: number;

  constructor(time: VirtualTime, gate: Pick<ProcessSwitch, "enter">, options: ClockOptions) {
    this.#time = time;
    this.#gate = gate;
    this.#startUs = time.nowUs;
    this.#wallOffsetMs = options.wallOffsetMs;
    this.#rate = options.rate ?? 1;
  }

  /** Sets the wall clock forward or back. Returns its new error in ms. */
  jump(byMs: number): number {
    this.#wallOffsetMs += byMs;
    return this.#wallOffsetMs;
  }

  tick(): number {
    return Math.floor(this.microseconds() / 1000) + 1;
  }

  microseconds(): number {
    return Math.floor((this.#time.nowUs - this.#startUs) * this.#rate);
  }

  wallMs(): number {
    return wallMsAt(this.#time.nowUs) + this.#time.skippedMs + this.#wallOffsetMs;
  }

  defer(run: () => void): void {
    this.#after(DEFER_US, run);
  }

  after(ticks: number, run: () => void): TimerHandle {
    return this.#after(Math.ceil((ticks * 1000) / this.#rate), run);
  }

  #after(us: number, run: () => void): TimerHandle {
    let cancelled = false;
    this.#time.after(us, () => {
      if (cancelled) return;
      this.#gate.enter(() => {
        if (!cancelled) run();
      });
    });
    return {
      cancel: () => {
        cancelled = true;
      },
    };
  }
}

/** The true wall clock, without the error of any process. */
export function wallMsAt(nowUs: number): number {
  return 1_700_000_000_000 + Math.floor(nowUs / 1000);
}

function before(a: Event, b: Event): boolean {
  return a.atUs !== b.atUs ? a.atUs < b.atUs : a.order < b.order;
}

function push(heap: Event[], event: Event): void {
  let at = heap.length;
  heap.push(event);
  while (at > 0) {
    const up = (at - 1) >> 1;
    const parent = heap[up];
    if (parent === undefined || !before(event, parent)) break;
    heap[at] = parent;
    at = up;
  }
  heap[at] = event;
}

function pop(heap: Event[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    let down = at * 2 + 1;
    const left = heap[down];
    if (left === undefined) break;
    const right = heap[down + 1];
    let child = left;
    if (right !== undefined && before(right, left)) {
      child = right;
      down++;
    }
    if (!before(child, last)) break;
    heap[at] = child;
    at = down;
  }
  heap[at] = last;
}
