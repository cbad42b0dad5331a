// The real executor and the real transactions, on single keys that a test provides. Pages are kept in a map.
import { PROTOCOL_VERSION } from "../../../src/base/levels.ts";
import type { Clock } from "../../../src/base/clock.ts";
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { Executor } from "../../../src/executor/executor.ts";
import type { PageStore } from "../../../src/executor/loads.ts";
import type { TransactionHost } from "../../../src/executor/transactions/host.ts";
import { DEFAULT_COMMITS } from "../../../src/executor/tuning.ts";
import { Transactions } from "../../../src/executor/transactions/transactions.ts";
import { PageCache, PageNames, treeLimits } from "../../../src/values/structures/tree.ts";

const MAX_VALUE_BYTES = 1 << 20;

/** Its timers do not keep a test running. */
export const clock: Clock = {
  tick: () => Math.floor(performance.now()) + 1,
  microseconds: () => Math.floor(performance.now() * 1000),
  wallMs: () => Date.now(),
  defer: (run) => void setImmediate(run),
  after: (ticks, run) => {
    const timer = setTimeout(run, ticks).unref();
    return { cancel: () => clearTimeout(timer) };
  },
};

export interface NaiveSettings {
  readonly requestTicks: number;
  readonly maxValueBytes: number;
}

export function naiveExecutor(
  keys: Pick<TransactionHost, "read" | "write">,
  { requestTicks, maxValueBytes }: NaiveSettings = { requestTicks: 3000, maxValueBytes: MAX_VALUE_BYTES },
): { executor: Executor; commits: Transactions; pages: PageStore; storedPages: Map<Key, Uint8Array> } {
  const common = { clock, requestTicks, wallMs: () => Date.now() };
  const host = { ...keys, ...common, name: "naive.", isClosing: () => false, retryTimeoutTicks: () => 10 };
  const alone = {
    hasSeveralGroups: () => false,
    isOfLateNode: () => false,
    onAlarm: (text: string) => {
      throw new Error(text);
    },
    flushUs: () => 0,
    inputWaitUs: () => 0,
    readMany: ((all, how, done) =>
      clock.defer(() =>
        done(
          all.slice(0, 128).map(() => null),
          how === "strong",
        ),
      )) satisfies TransactionHost["readMany"],
    isDistant: () => false,
    localGroupOf: () => -1,
    groupOf: () => -1,
    allowsShares: () => false,
    clusterLevel: () => PROTOCOL_VERSION,
    jointCommitterOf: () => null,
    announce: () => undefined,
    options: { ...DEFAULT_COMMITS, limits: { keys: 16_384, bytes: 64 << 20 } },
  };
  const commits = new Transactions({ ...host, ...alone, maxEntryBytes: () => maxValueBytes }, (done) => done([]));
  commits.close(); // ends only its sweep
  const storedPages = new Map<Key, Uint8Array>();
  const drop = (all: readonly { name: Key }[]): void => all.forEach(({ name }) => storedPages.delete(name));
  const pages: PageStore = {
    cache: new PageCache(1 << 20),
    names: new PageNames("naive-executor"),
    limits: treeLimits(maxValueBytes),
    load: (names, done) => clock.defer(() => done(names.map((name) => storedPages.get(name) ?? null))),
    write: (all, done) => {
      for (const { name, bytes } of all) storedPages.set(name, bytes);
      clock.defer(() => done(null));
    },
    onWritten: ({ name, bytes }) => storedPages.set(name, bytes),
    free: drop,
    discard: drop,
  };
  const neighbours = {
    ...{ nodeId: "naive", send: () => undefined, isReachable: () => true, isNear: () => true },
    health: { of: () => undefined, isAside: () => false, hasJustBecomeLate: () => false },
    ...{ groupOf: () => 0, membersOf: () => ["naive"] },
  };
  const parts = {
    neighbours,
    commits,
    pages,
    random: new Random(1),
    maxValueBytes: () => maxValueBytes,
    holds: () => true,
    hasAwaitedSpace: () => false,
  };
  return { executor: new Executor({ ...common, ...parts }), commits, pages, storedPages };
}
