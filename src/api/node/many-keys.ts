/** The way of listings, ranges and watches of prefixes to the services of their node, real or simulated. */
import { getHeapStatistics } from "node:v8";
import type { TimerHandle } from "../../base/clock.js";
import { type Key, userKey } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import { runTask, type Task } from "../../base/task.js";
import type { ListProblem } from "../../executor/lists/list-loads.js";
import type { Loaded } from "../../executor/transactions/commits.js";
import { ALL_SLOTS, type NameSpan } from "../../replica/group-names.js";
import { sleep } from "../../services/common/timers.js";
import type { PrefixWatchHost } from "../../services/keys/prefix-watch.js";
import {
  type KeyVersion,
  type PageQuery,
  type RangePage,
  readExpiring,
  readRange,
  spanOfPrefix,
} from "../../services/keys/ranges.js";
import type { Services } from "../../services/services.js";
import { patternOfPrefix } from "../../values/key-lists.js";
import { problemError } from "../errors.js";
import type { ExecutorCalls } from "./calls.js";
import type { Pages } from "./keys.js";
import type { RangeSource } from "./range.js";
import type { ServingNode } from "./serving.js";
import { READY_POLL_MS, type StartGate } from "./start-gate.js";
import { readPaged, type Versioned, versionedOf } from "./versioned.js";

const KEYS_PER_PAGE = 1000;
/** For how long a new watch can hold listings back. */
const WATCH_WAIT_MS = 1000;
/** After a gap, all watches list their keys. Further ones wait. */
const MOST_WATCH_LISTINGS = 256;
/** For all watches of the thread. */
const WATCH_MEMORY = { freeBytes: getHeapStatistics().heap_size_limit / 4 };
const DOWN = { status: "refused", code: "LOADING", message: "the node does not serve" } as const;
const NOT_ADDED: ListProblem = { code: "LOADING", message: "this node has not been added to its cluster yet" };

type Work<Page> = (services: Services) => Task<Page | ListProblem>;

export class ManyKeys implements RangeSource {
  readonly closed: AbortSignal;
  readonly #node: ServingNode;
  readonly #calls: ExecutorCalls;
  readonly #gate: StartGate;
  /** The spans of the watches that have not begun, and how to wait for each. */
  readonly #starting = new Map<NameSpan, () => Promise<void>>();
  readonly #waitingListings: (() => void)[] = [];
  #listings = 0;

  constructor(node: ServingNode, calls: ExecutorCalls, gate: StartGate) {
    this.closed = calls.host.closed;
    this.#node = node;
    this.#calls = calls;
    this.#gate = gate;
  }

  /** Begins a listing without an order. */
  pages(prefix: string): Pages {
    const [span, filter] = [spanOfPrefix(userKey(prefix)), { database: 0, pattern: patternOfPrefix(prefix) }];
    return async (cursor) => {
      const page = await this.#call(span, ({ clusterKeys }) =>
        clusterKeys.page(filter, cursor, KEYS_PER_PAGE, ALL_SLOTS, "skip"),
      );
      for (const key of page.keys) this.#calls.host.shown.note(key, 0);
      return page;
    };
  }

  async page(query: PageQuery): Promise<RangePage> {
    const page = await this.#call(query.span, (services) => readRange(services, query));
    for (const { key, version } of page.entries)
      this.#calls.host.shown.note(key, query.wants === "names" ? 0 : version);
    return page;
  }

  complete({ key, version, content }: KeyVersion): Promise<Versioned | null> | Versioned | null {
    if (content?.kind !== "paged") return content && versionedOf(content, version);
    return readPaged(this.#calls.onKey, key).catch((error: unknown) => {
      if (error instanceof PlogError && error.code === "WRONG_TYPE") return null;
      throw error;
    });
  }

  /** Later listings of these keys wait a while for `onBegun`, so that the watch reports each change of what they return. */
  watchParts(prefix: Key): Omit<PrefixWatchHost, "onReady" | "onFailed"> {
    const [{ clock, reach }, span] = [this.#node, spanOfPrefix(prefix)];
    let begin = (): void => undefined;
    const begun = new Promise<void>((resolve) => (begin = resolve));
    let timer: TimerHandle | undefined;
    let isOvertaken = false;
    const onBegun = (): void => {
      if (this.#starting.delete(span)) timer?.cancel();
      begin();
    };
    const overtake = (): void => {
      isOvertaken = true;
      this.#starting.delete(span);
      begin();
    };
    this.#starting.set(span, () => {
      if (this.#starting.has(span)) timer ??= clock.after(WATCH_WAIT_MS, overtake);
      return begun;
    });
    return {
      clock,
      wallMs: this.#wallMs,
      memory: WATCH_MEMORY,
      list: (query, done) => void this.#listForWatch(query).then(done),
      read: (keys, done) =>
        reach<readonly Loaded[]>(
          ({ commits }, answer) => commits.load(keys, "strong", answer),
          (first) => done(typeof first === "string" ? [DOWN] : first),
        ),
      readExpiring: (keys, done) =>
        void this.#run((services) => readExpiring(services, keys))
          .catch(() => DOWN)
          .then((first) => done("code" in first ? [DOWN] : first)),
      isOvertaken: () => isOvertaken,
      onBegun,
    };
  }

  readonly #wallMs = (): number => this.#node.service.now().wallMs;

  /** Unlike a call, it waits for the start of the node without a limit, and `close` does not wait for it. */
  async #listForWatch(query: PageQuery): Promise<RangePage | ListProblem> {
    while (!this.closed.aborted && !this.#gate.isOpen) await sleep(this.#node.clock, READY_POLL_MS);
    if (++this.#listings > MOST_WATCH_LISTINGS) await new Promise<void>((resume) => this.#waitingListings.push(resume));
    // Only a simulated node rejects, while it is down.
    const page = this.closed.aborted
      ? DOWN
      : await this.#run((services) => readRange(services, query)).catch(() => DOWN);
    this.#listings--;
    this.#waitingListings.shift()?.();
    return page;
  }

  #call<Page extends object>({ low, high }: NameSpan, work: Work<Page>): Promise<Page> {
    const { admit, enqueue } = this.#calls.host;
    const watches = [...this.#starting].filter(([span]) => span.low < high && low < span.high);
    const run = async (): Promise<Page> => {
      if (this.#gate.isOpen && watches.length > 0) await Promise.all(watches.map(([, wait]) => wait()));
      this.closed.throwIfAborted();
      const page = await this.#run(work);
      if (!("code" in page)) return page;
      this.closed.throwIfAborted();
      throw problemError(`${page.code} ${page.message}`);
    };
    return admit("read", () => enqueue({ access: "read", keys: [] }, run));
  }

  #run<Page>(work: Work<Page>): Promise<Page | ListProblem> {
    return this.#node.withServices<Page | ListProblem>("keys", (services) => {
      const { layout, config, clock } = services;
      if (layout.ranges.length === 0 || !layout.nodeIds.includes(config.nodeId)) return Promise.resolve(NOT_ADDED);
      return new Promise((resolve) => runTask(clock, work(services), resolve));
    });
  }
}
