/**
 * Keeps the order of a `deletePrefix` and the later writes of its caller. It deletes in steps, which may come to a key much later.
 * So a write under its prefix first deletes its key, and the steps then leave that key out.
 */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Ask, HeldFence, Requests } from "./backend.ts";
import { keysOf, type RequestName, ruleOf } from "./rules.ts";
import { noteOutside } from "./transactions.ts";
import { copyOfValues } from "./values.ts";

/** Of one request. */
const MOST_KEYS = 1024;

class Deletion {
  readonly prefix: Key;
  /** The keys that writes have made it delete early, and how that has gone. */
  count = 0;
  isFenced = false;
  failure: { readonly error: unknown } | null = null;
  /** The keys of later writes, each with the end of its deletion. */
  readonly spared = new Map<Key, Promise<unknown>>();
  readonly #fence: HeldFence | null;
  readonly #ask: Ask;
  /** The keys of the steps that are under way, each with the end of its step. */
  readonly #steps = new Map<Key, Promise<unknown>>();

  constructor(prefix: Key, fence: HeldFence | null, ask: Ask) {
    this.prefix = prefix;
    this.#fence = fence;
    this.#ask = ask;
  }

  /** For its steps. */
  readonly ask: Ask = (name, ...values) => {
    noteOutside(name, values);
    if (name !== "deleteKeys") return this.#ask(name, ...values);
    const [all, fence] = values as Parameters<Requests["deleteKeys"]>; // by the name of the request
    const keys = all.filter((key) => !this.spared.has(key));
    const step = this.#ask("deleteKeys", keys, fence);
    const ended = Promise.allSettled([step]).then(() => keys.forEach((key) => this.#steps.delete(key)));
    for (const key of keys) this.#steps.set(key, ended);
    return step as never; // it is that request
  };

  /** What a write of these keys must wait for. */
  before(written: readonly Key[]): Promise<unknown>[] {
    const keys = written.filter((key) => key.startsWith(this.prefix) && key !== this.#fence?.key);
    const fresh = keys.filter((key) => !this.spared.has(key) && !this.#steps.has(key));
    for (let at = 0; at < fresh.length; at += MOST_KEYS) {
      const some = fresh.slice(at, at + MOST_KEYS);
      const ended = this.#deleteEarly(some);
      for (const key of some) this.spared.set(key, ended);
    }
    return keys.map((key) => this.spared.getOrInsertComputed(key, () => this.#steps.get(key) ?? Promise.resolve()));
  }

  async #deleteEarly(keys: readonly Key[]): Promise<void> {
    try {
      const count = await this.#ask("deleteKeys", keys, this.#fence);
      this.count += count ?? 0;
      this.isFenced ||= count === null;
    } catch (error) {
      this.failure ??= { error };
    }
  }
}

export class RunningDeletions {
  readonly #ask: Ask;
  readonly #running = new Set<Deletion>();
  /** For each key, when its last waiting write has begun. */
  readonly #waiting = new Map<Key, Promise<unknown>>();

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** For all other requests of the caller. */
  readonly ask: Ask = (name, ...values) => {
    if (this.#running.size + this.#waiting.size === 0) return this.#ask(name, ...values);
    const keys = writtenKeys(name, values);
    const earlier = keys.flatMap((key) => this.#waiting.get(key) ?? []);
    for (const deletion of this.#running) for (const ended of deletion.before(keys)) earlier.push(ended);
    return earlier.length === 0 ? this.#ask(name, ...values) : (this.#askAfter(earlier, keys, name, values) as never); // it is that request
  };

  async #askAfter(
    earlier: readonly Promise<unknown>[],
    keys: readonly Key[],
    name: RequestName,
    values: readonly unknown[],
  ): Promise<unknown> {
    const copy = copyOfValues(values); // the caller may change its buffers meanwhile
    const begun = Promise.all(earlier).then(() => {
      for (const key of keys) if (this.#waiting.get(key) === begun) this.#waiting.delete(key);
      return { answer: Reflect.apply(this.#ask, undefined, [name, ...copy]) as unknown };
    });
    for (const key of keys) this.#waiting.set(key, begun);
    return (await begun).answer;
  }

  /** `deleteAll` makes its requests with the `ask` that it gets. */
  async run(
    prefix: Key,
    fence: HeldFence | null,
    deleteAll: (ask: Ask) => Promise<number | null>,
  ): Promise<number | null> {
    const deletion = new Deletion(prefix, fence, this.#ask);
    this.#running.add(deletion);
    const [steps] = await Promise.allSettled([deleteAll(deletion.ask)]);
    this.#running.delete(deletion);
    await Promise.all(deletion.spared.values());
    const { count, failure, isFenced } = deletion;
    if (steps.status === "fulfilled" && failure === null)
      return steps.value === null || isFenced ? null : steps.value + count;
    const error: unknown = steps.status === "rejected" ? steps.reason : failure?.error;
    const isPartial = error instanceof PlogError && (count > 0 || failure !== null);
    throw isPartial ? new PlogError(error.code, error.message, "unknown", error) : error;
  }

  /** Calls `run` when the writes that wait now have begun. */
  afterWrites(run: () => Promise<void>): Promise<void> {
    return this.#waiting.size === 0 ? run() : Promise.all(this.#waiting.values()).then(run);
  }
}

/** A wait for an element has no place in the order, and a wrong request writes nothing. */
function writtenKeys(name: RequestName, values: readonly unknown[]): Key[] {
  try {
    const rule = ruleOf(name);
    return rule.writes(values) && rule.waits?.(values) !== true ? [...new Set(keysOf(name, values))] : [];
  } catch {
    return [];
  }
}
