/**
 * Withdraws a long call whose client has waited for it and then left. Such a client has met its timeout, and usually sends the
 * call again. A client that sends and closes at once keeps its writes (C32).
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { CallHandle } from "../../executor/call.ts";

/** Below the timeout of one second, which some clients have. */
const WAITED_MS = 800;
/**
 * A transaction of so many commands can block the node, or wait for its turn, until its client has left. Nobody has then seen the
 * client wait. But the end of one that closes at once is noticed within this time.
 */
export const BULK = { commands: 10_000, waitedMs: 3000 } as const;

export interface Caller {
  /** How long the client has sent nothing. 0 if the node does not read, and so would not see it leave. */
  readonly silentMs: number;
}

export class AwaitedCalls {
  readonly #clock: Clock;
  readonly #caller: Caller;
  /** The writing calls under way, each with the tick of its start. */
  readonly #running: { readonly handle: CallHandle; readonly tick: number; isAwaited: boolean }[] = [];
  #timer: TimerHandle | null = null;
  #withdrawsAll = false;

  constructor(clock: Clock, caller: Caller) {
    this.#clock = clock;
    this.#caller = caller;
  }

  add(handle: CallHandle): void {
    if (this.#withdrawsAll) handle.withdraw();
    this.#running.push({ handle, tick: this.#clock.tick(), isAwaited: false });
    if (this.#timer === null) this.#lookAfter(WAITED_MS);
  }

  remove(handle: CallHandle): void {
    const at = this.#running.findIndex((one) => one.handle === handle);
    if (at >= 0) this.#running.splice(at, 1);
  }

  /** The client has sent more, so it was not waiting. */
  onInput(): void {
    for (const one of this.#running) one.isAwaited = false;
  }

  /** `bulkMs`: the time since its last input, if a bulk transaction is unanswered. */
  onClientLeft(bulkMs = 0): void {
    this.#withdrawsAll ||= bulkMs >= BULK.waitedMs;
    for (const { handle, isAwaited } of this.#running) if (isAwaited || this.#withdrawsAll) handle.withdraw();
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** The look follows the input of its turn. After a long computation, that input can show that the client has left at once. */
  #lookAfter(ms: number): void {
    this.#timer = this.#clock.after(ms, () => {
      const [tick, { silentMs }] = [this.#clock.tick(), this.#caller];
      this.#clock.defer(() => this.#look(tick, Math.min(silentMs, this.#caller.silentMs)));
    });
  }

  #look(tick: number, silentMs: number): void {
    let nextMs = WAITED_MS;
    for (const one of this.#running) {
      const missingMs = WAITED_MS - Math.min(silentMs, tick - one.tick);
      if (missingMs > 0) nextMs = Math.min(nextMs, missingMs);
      else one.isAwaited = true;
    }
    this.#timer = null;
    if (this.#running.length > 0) this.#lookAfter(nextMs);
  }
}
