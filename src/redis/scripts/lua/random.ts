/**
 * `math.random` and `math.randomseed`. The generator is lrand48 of POSIX, so a seed gives the same numbers as in Redis.
 * A script that sets no seed gets a random one.
 */
import type { Library, LuaStack } from "./stack.ts";

const MULTIPLIER = 0x5_deec_e66dn;
const INCREMENT = 0xbn;
const SEED_LOW_BITS = 0x330en;
const MAX_DRAW = 2 ** 31 - 1;

export class RandomNumbers {
  /** The same in the repeated runs of a script, so that they use the same keys. */
  seeds: { random(): number } = Math;
  /** 48 bits; null: no seed yet. */
  #state: bigint | null = null;

  readonly library: Library = {
    random: (lua) => lua.pushNumber(this.#random(lua)),
    randomseed: (lua) => {
      this.#state = (BigInt(lua.intArgument(1) >>> 0) << 16n) | SEED_LOW_BITS;
      return 0;
    },
  };

  reset(): void {
    this.#state = null;
    this.seeds = Math;
  }

  #random(lua: LuaStack): number {
    this.#state = BigInt.asUintN(
      48,
      (this.#state ?? BigInt(Math.floor(this.seeds.random() * 2 ** 48))) * MULTIPLIER + INCREMENT,
    );
    const share = (Number(this.#state >> 17n) % MAX_DRAW) / MAX_DRAW;
    const count = lua.top();
    if (count === 0) return share;
    if (count > 2) lua.fail("wrong number of arguments");
    const low = count === 2 ? lua.intArgument(1) : 1;
    const high = lua.intArgument(count);
    if (low > high) lua.badArgument(count, "interval is empty");
    // The size of the interval has 32 bits in Redis.
    return low + Math.floor(share * ((high - low + 1) | 0));
  }
}
