/**
 * Open calls to other nodes: their numbers, their answers and their time limits. Messages can be lost, so a call stops
 * waiting for a node that is silent for too long. Each user has its own channel of the relay, and its own bytes.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { TransientMap } from "../base/transient-map.ts";

/** While this many calls are open, a new call sends its request but does not wait for answers. */
const MAX_CALLS = 10_000;

interface Call<Answer> {
  /** For each node without an answer yet: when it last sent something. */
  readonly heardTicks: Map<string, number>;
  readonly answers: Map<string, Answer>;
  readonly done: (answers: ReadonlyMap<string, Answer>) => void;
  timer: TimerHandle | null;
}

export class Calls<Answer> {
  readonly #clock: Clock;
  readonly #open = new TransientMap<number, Call<Answer>>();
  #last: number;

  /** `first` must differ after each start, so that answers for an earlier process match no call. */
  constructor(clock: Clock, first: number) {
    this.#clock = clock;
    this.#last = first;
  }

  /**
   * `send` sends the request, and returns the nodes that it could not reach. `done` is called once, perhaps during this
   * call, when each of the others has answered or was silent for `silenceTicks`.
   */
  ask(
    to: readonly string[],
    silenceTicks: number,
    send: (number: number) => readonly string[],
    done: Call<Answer>["done"],
  ): void {
    const [number, tick] = [++this.#last, this.#clock.tick()];
    const heardTicks = new Map(this.#open.size < MAX_CALLS ? to.map((node) => [node, tick]) : []);
    const call: Call<Answer> = { heardTicks, answers: new Map(), done, timer: null };
    this.#open.set(number, call);
    for (const node of send(number)) heardTicks.delete(node);
    const check = (): void => {
      const oldest = this.#clock.tick() - silenceTicks;
      for (const [node, heard] of heardTicks) if (heard <= oldest) heardTicks.delete(node);
      if (heardTicks.size === 0) this.#end(number);
      else call.timer = this.#clock.after(Math.min(...heardTicks.values()) - oldest, check);
    };
    check();
  }

  /** The node needs more time. */
  onProgress(from: string, number: number): void {
    const call = this.#open.get(number);
    if (call?.heardTicks.has(from) === true) call.heardTicks.set(from, this.#clock.tick());
  }

  /** Has no effect if the answer is late, or from a node that was not asked. */
  onAnswer(from: string, number: number, answer: Answer): void {
    const call = this.#open.get(number);
    if (call?.heardTicks.delete(from) !== true) return;
    call.answers.set(from, answer);
    if (call.heardTicks.size === 0) this.#end(number);
  }

  /** Ends all calls with the answers that have come. */
  close(): void {
    for (const number of [...this.#open.keys()]) this.#end(number);
  }

  #end(number: number): void {
    const call = this.#open.get(number);
    this.#open.delete(number);
    call?.timer?.cancel();
    call?.done(call.answers);
  }
}
