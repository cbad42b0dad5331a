/**
 * Gives the work of a simulated process a cost in virtual time. Its events run one after the other, and each keeps the
 * process busy for what it did with the store. So input waits, and batches grow under load, as on an event loop.
 */
import { assert } from "../../../../src/base/assert.ts";
import { StreamSource } from "../../../../src/replica/repair/stream-source.ts";
import type { NodeProcess } from "../../../../src/sim/nodes.ts";
import type { VirtualTime } from "../../../../src/sim/virtual-time.ts";
import { around } from "../../swarm/mutants/replaced.ts";

/** A small machine: three of them serve about 9,000 requests per second. */
const COST_US = { event: 40, load: 60, bulk: 8, put: 120, header: 30, drop: 10, walk: 20 } as const;
/** The load of a few keys stands for their requests and messages too. */
const BULK_KEYS = 128;

let isMakingPage = false;

/** A page of a stream is read in loads of a few keys, but they bring no requests and messages. */
export const pricesPagesInBulk = around(StreamSource, "onQuery", (onQuery, given) => {
  isMakingPage = true;
  try {
    onQuery(...given);
  } finally {
    isMakingPage = false;
  }
});

export class Processor {
  /** Records that the process has written. */
  records = 0;
  readonly #time: VirtualTime;
  readonly #enter: (run: () => void) => void;
  readonly #queue: (() => void)[] = [];
  #isBusy = false;
  /** The cost of the present event so far. */
  #usedUs = 0;

  constructor(time: VirtualTime, { events, clock, store }: NodeProcess) {
    assert(store !== null, "the node is open");
    this.#time = time;
    this.#enter = events.enter.bind(events);
    events.enter = (run) => {
      this.#queue.push(run);
      if (!this.#isBusy) this.#runNext();
    };
    const microseconds = clock.microseconds.bind(clock);
    clock.microseconds = () => microseconds() + this.#usedUs;
    store.load = this.#priced(
      store.load.bind(store),
      (keys) => keys.length * (keys.length < BULK_KEYS && !isMakingPage ? COST_US.load : COST_US.bulk),
    );
    store.updateHeader = this.#priced(store.updateHeader.bind(store), () => COST_US.header);
    store.drop = this.#priced(store.drop.bind(store), () => COST_US.drop);
    store.iterate = this.#priced(store.iterate.bind(store), () => COST_US.walk);
    store.put = this.#priced(store.put.bind(store), () => {
      this.records++;
      return COST_US.put;
    });
  }

  #priced<Given extends unknown[], Result>(
    call: (...given: Given) => Result,
    costUs: NoInfer<(...given: Given) => number>,
  ) {
    return (...given: Given): Result => {
      this.#usedUs += costUs(...given);
      return call(...given);
    };
  }

  readonly #runNext = (): void => {
    const run = this.#queue.shift();
    this.#isBusy = run !== undefined;
    if (run === undefined) return;
    this.#enter(run);
    this.#time.after(COST_US.event + this.#usedUs, this.#runNext);
    this.#usedUs = 0;
  };
}
