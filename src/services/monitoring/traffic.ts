/**
 * The causes of a node's load: exact counts for each user, and the busiest prefixes from a sample of the keys. A request only
 * raises counters. Rates and prefixes are computed for each report, over the last minute.
 */
import type { Clock } from "../../base/clock.ts";
import { databaseOf, type Key } from "../../base/key.ts";
import type { Random } from "../../base/random.ts";
import { KeySample, prefixesOf } from "./key-sample.ts";

/** They stand for the clients without a user. */
export const PEER_CLIENTS = "(peer)";
export const NO_LOGIN = "(no login)";

const WINDOW_MS = 10_000;
const WINDOWS = 6;
/** A report has only the busiest ones, which also bounds the labels of the metrics. */
export const MOST_USERS = 100;
export const MOST_PREFIXES = 50;
/** A prefix with less of the operations, or fewer sampled keys, can be among the busiest by chance. */
const LEAST_SHARE = 0.01;
const LEAST_SAMPLES = 10;

export interface Counts {
  requests: number;
  receivedBytes: number;
  sentBytes: number;
}

export interface UserLoad {
  /** It has one character per byte. */
  readonly name: string;
  /** Since the start of the node. */
  readonly total: Counts;
  readonly perSecond: Counts;
}

export interface PrefixLoad {
  readonly prefix: Key;
  readonly operationsPerSecond: number;
}

/** The busiest come first. */
export interface Load {
  readonly users: readonly UserLoad[];
  readonly prefixes: readonly PrefixLoad[];
}

interface Window {
  readonly sinceTick: number;
  readonly sample: KeySample;
  /** The counts of the users at its start. */
  readonly before: WeakMap<Counts, Counts>;
}

const zeroCounts = (): Counts => ({ requests: 0, receivedBytes: 0, sentBytes: 0 });

export class Traffic {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #users = new Map<string, Counts>();
  #present: Window;
  /** The oldest first. */
  #past: Window[] = [];

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
    this.#present = this.#newWindow();
  }

  /** The caller keeps the result, and adds to it. */
  of(user: string): Counts {
    return this.#users.getOrInsertComputed(user, zeroCounts);
  }

  /** So the memory is bounded by the users that exist. */
  forgetUnless(exists: (user: string) => boolean): void {
    for (const name of this.#users.keys())
      if (name !== PEER_CLIENTS && name !== NO_LOGIN && !exists(name)) this.#users.delete(name);
  }

  noteKey(key: Key): void {
    this.#present.sample.note(key);
  }

  /** Called periodically. */
  age(): void {
    if (this.#clock.tick() - this.#present.sinceTick < WINDOW_MS) return;
    this.#past = [...this.#past, this.#present].slice(1 - WINDOWS);
    this.#present = this.#newWindow();
  }

  #newWindow(): Window {
    const before = new WeakMap(this.#users.values().map((counts) => [counts, { ...counts }] as const));
    return { sinceTick: this.#clock.tick(), sample: new KeySample(this.#random), before };
  }

  report(): Load {
    const { sinceTick, before } = this.#past[0] ?? this.#present;
    const seconds = Math.max(1, (this.#clock.tick() - sinceTick) / 1000);
    const users = [...this.#users].flatMap(([name, total]) => {
      const first = before.get(total) ?? zeroCounts();
      const perSecond = countsBy((field) => (total[field] - first[field]) / seconds);
      return total.requests === 0 ? [] : { name, total: { ...total }, perSecond };
    });
    const samples = [...this.#past, this.#present].map(({ sample }) => sample);
    return busiest(users, prefixLoads(samples, seconds));
  }
}

function countsBy(valueOf: (field: keyof Counts) => number): Counts {
  return { requests: valueOf("requests"), receivedBytes: valueOf("receivedBytes"), sentBytes: valueOf("sentBytes") };
}

function prefixLoads(samples: readonly KeySample[], seconds: number): PrefixLoad[] {
  const found = new Map<Key, { samples: number; operations: number }>();
  let all = 0;
  for (const { keys, weight } of samples) {
    for (const key of keys.filter((one) => databaseOf(one) >= 0)) {
      all += weight;
      for (const prefix of prefixesOf(key)) {
        const counts = found.getOrInsertComputed(prefix, () => ({ samples: 0, operations: 0 }));
        counts.samples++;
        counts.operations += weight;
      }
    }
  }
  return [...found]
    .filter(([, counts]) => counts.samples >= LEAST_SAMPLES && counts.operations >= LEAST_SHARE * all)
    .map(([prefix, { operations }]) => ({ prefix, operationsPerSecond: operations / seconds }));
}

/** A user can be among the busiest by its requests or by its bytes. */
function busiest(users: readonly UserLoad[], prefixes: readonly PrefixLoad[]): Load {
  const bytesOf = ({ perSecond }: UserLoad): number => perSecond.receivedBytes + perSecond.sentBytes;
  const byRequests = (a: UserLoad, b: UserLoad): number =>
    b.perSecond.requests - a.perSecond.requests || b.total.requests - a.total.requests;
  const byBytes = users.toSorted((a, b) => bytesOf(b) - bytesOf(a)).slice(0, MOST_USERS / 2);
  return {
    users: [...new Set([...byBytes, ...users.toSorted(byRequests)])].slice(0, MOST_USERS).sort(byRequests),
    prefixes: prefixes
      .toSorted((a, b) => b.operationsPerSecond - a.operationsPerSecond || (a.prefix < b.prefix ? -1 : 1))
      .slice(0, MOST_PREFIXES),
  };
}

/** The load of several nodes together. */
export function sumOfLoads(loads: readonly Load[]): Load {
  const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
  const users = Map.groupBy(
    loads.flatMap((load) => load.users),
    ({ name }) => name,
  );
  const prefixes = Map.groupBy(
    loads.flatMap((load) => load.prefixes),
    ({ prefix }) => prefix,
  );
  return busiest(
    [...users].map(([name, parts]) => ({
      name,
      total: countsBy((field) => sum(parts.map(({ total }) => total[field]))),
      perSecond: countsBy((field) => sum(parts.map(({ perSecond }) => perSecond[field]))),
    })),
    [...prefixes].map(([prefix, parts]) => ({
      prefix,
      operationsPerSecond: sum(parts.map(({ operationsPerSecond }) => operationsPerSecond)),
    })),
  );
}
