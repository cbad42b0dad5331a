/** What clients ask for: commands, transactions and scripts, each with what its reply says about the keys. */
import type { Random } from "../../../../src/base/random.ts";
import { PLAIN_BYTES } from "../../../../src/values/structures/tree-split.ts";
import type { RespValue } from "../../../support/reply.ts";
import { oneOf, shuffled } from "../../draw.ts";
import { MAX_VALUE_BYTES, type Words } from "./server.ts";

/** One atomic step. The reply of its last command is its reply. */
export interface Request {
  readonly commands: readonly Words[];
  /** The keys whose values the reply has, in this order. */
  readonly reads: readonly string[];
  readonly writes: Readonly<Record<string, string | null>>;
  readonly lifeMs?: number;
  /** It publishes this. */
  readonly message?: string;
  /** It exceeds a limit that Redis does not have. */
  readonly mustFail?: boolean;
  /** Returns what is wrong with a reply that is no error. */
  readonly objection?: (reply: readonly RespValue[]) => string | null;
}

export const CHANNEL = "news";

/** It does not declare the key that it writes. */
const SWAP = "local old = redis.call('GET', KEYS[1]) redis.call('SET', ARGV[1], ARGV[2]) return old";
const OVERFLOW = "redis.call('SET', KEYS[1], ARGV[1]) redis.pcall('SET', string.rep('k', 20000), 1) return 1";
const COUNT =
  "if redis.call('INCR', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return {redis.call('PTTL', KEYS[1])}";

export const multi = (...commands: Words[]): Words[] => [["MULTI"], ...commands, ["EXEC"]];
export const get = (key: string): Request => ({ commands: [["GET", key]], reads: [key], writes: {} });

export class Requests {
  readonly #random: Random;
  #values = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Some are too long for an entry's list of requests (P14). */
  value(): string {
    return `v${++this.#values}`.padEnd(this.#values % 3 === 0 ? 40 : 0, ".");
  }

  set(key: string, value = this.value()): Request {
    return { commands: [["SET", key, value]], reads: [], writes: { [key]: value } };
  }

  setBoth(keys: readonly string[]): Request {
    const [a = "", b = ""] = shuffled(this.#random, keys);
    const [v, w] = [this.value(), this.value()];
    return { commands: [["MSET", a, v, b, w]], reads: [], writes: { [a]: v, [b]: w } };
  }

  onOneKey(key: string): Request {
    const value = this.value();
    const swap = { reads: [key], writes: { [key]: value } };
    return oneOf<Request>(this.#random, [
      get(key),
      get(key),
      this.set(key, value),
      { ...swap, commands: [["GETSET", key, value]] },
      { ...swap, commands: multi(["GET", key], ["SET", key, value]) },
    ]);
  }

  /** With the order "key", a script may declare another key than it uses. */
  inOrderOfKey(key: string, order: "key" | "declared"): Request {
    if (this.#random.chance(0.7)) return this.onOneKey(key);
    const declared = oneOf(this.#random, [["1", order === "key" ? "unused" : key], ["1", key], ["0"]]);
    const value = this.value();
    const script = ["EVAL", "return redis.call('GETSET', ARGV[1], ARGV[2])", ...declared, key, value];
    return { commands: oneOf(this.#random, [[script], multi(script)]), reads: [key], writes: { [key]: value } };
  }

  any(keys: readonly string[]): Request {
    const random = this.#random;
    const [a = "", b = ""] = shuffled(random, keys);
    const [v, lifeMs, hash] = [this.value(), 20 + random.below(200), `hash-${keys[0]}`];
    if (random.chance(0.45)) return this.onOneKey(a);
    if (random.chance(0.05)) return this.#beyondLimit(a, v);
    return oneOf<Request>(random, [
      this.setBoth(keys),
      this.#counting(),
      { commands: [["MGET", a, b]], reads: [a, b], writes: {} },
      { commands: [["MGET", a]], reads: [a], writes: {} },
      { commands: [["MSET", a, v]], reads: [], writes: { [a]: v } },
      { commands: [["GETDEL", a]], reads: [a], writes: { [a]: null } },
      { commands: [["SET", a, v, "PX", String(lifeMs)]], reads: [], writes: { [a]: v }, lifeMs },
      { commands: [["HSET", hash, "f", v]], reads: [], writes: { [hash]: v } },
      { commands: [["HGET", hash, "f"]], reads: [hash], writes: {} },
      { commands: multi(["GET", a], ["SET", b, v]), reads: [a], writes: { [b]: v } },
      { commands: [["EVAL", SWAP, "1", a, b, v]], reads: [a], writes: { [b]: v } },
      { commands: [["PUBLISH", CHANNEL, v]], reads: [], writes: {}, message: v },
    ]);
  }

  /** A long string whose expiry time is renewed, so that it moves into pages (C40). It outlives the run. */
  renewals(key: string): Request[] {
    const value = this.value().padEnd(PLAIN_BYTES + 1, ".");
    const renewal = (seconds: string): Request => ({
      ...get(key),
      commands: oneOf<Words[]>(this.#random, [
        [["GETEX", key, "EX", seconds]],
        multi(["GET", key], ["EXPIRE", key, seconds]),
      ]),
    });
    return [this.set(key, value), ...["1000000", "2000000", "3000000"].map(renewal)];
  }

  #beyondLimit(key: string, value: string): Request {
    const commands = oneOf<Words[]>(this.#random, [
      [["SET", key, "x".repeat(MAX_VALUE_BYTES + 1)]],
      multi(["SET", key, value], ["SETRANGE", key, String(2 ** 29 - 1), "x"], ["GETDEL", key]),
      [["EVAL", OVERFLOW, "1", key, value]],
    ]);
    return { commands, reads: [], writes: {}, mustFail: true };
  }

  /** A rate limiter. Its counter always has an expiry time, and a new one has its whole life. */
  #counting(): Request {
    const lifeMs = 5 + this.#random.below(30);
    const [key, life] = ["counter", String(lifeMs)];
    const commands = oneOf<Words[]>(this.#random, [
      multi(["SET", key, "0", "PX", life, "NX"], ["INCR", key], ["PTTL", key]),
      [["EVAL", COUNT, "1", key, life]],
    ]);
    const objection = (reply: readonly RespValue[]): string | null => {
      const leftMs = Number(reply.at(-1));
      return leftMs >= (reply[0] === "OK" ? lifeMs : 0) ? null : `a counter for ${life} ms has the PTTL ${leftMs}`;
    };
    return { commands, reads: [], writes: {}, objection };
  }
}
