/** Gives each call of a point its keys. */
import type { Random } from "../../src/base/random.ts";
import type { Data, Load, Shape, Target } from "./load.ts";

const STRUCTURES: readonly Data[] = ["hash", "list", "set", "sortedSet", "stream", "log"];

export class Targets {
  readonly prefix: string;
  readonly #load: Load;
  readonly #shape: Shape;
  readonly #random: Random;
  readonly #common: Pick<Target, "value" | "countRun">;

  constructor(prefix: string, load: Load, shape: Shape, random: Random, countRun: () => void) {
    this.prefix = prefix;
    this.#load = load;
    this.#shape = shape;
    this.#random = random;
    this.#common = { value: "v".repeat(shape.bytes), countRun };
  }

  /** Each call has data that no earlier one has touched. */
  get #isFresh(): boolean {
    return this.#shape.isCold || this.#load.consumes === true;
  }

  get #isStructure(): boolean {
    return STRUCTURES.includes(this.#load.data);
  }

  of(caller: number, turn: number): Target {
    const { keys, pool, callers } = this.#shape;
    const step = turn * callers + caller;
    if (pool === 0) return this.#target(`own/${caller}/${this.#isFresh ? turn : 0}/`, numbersBelow(keys), step);
    if (this.#isStructure) return this.#target("pool/", numbersBelow(keys), step);
    const drawn = new Set<number>();
    while (drawn.size < keys) drawn.add(this.#random.below(pool));
    return this.#target("pool/", [...drawn], step);
  }

  toFill(turns: number): Target[] {
    const { keys, pool, callers } = this.#shape;
    if (pool > 0) return [this.#target("pool/", numbersBelow(this.#isStructure ? keys : pool), 0)];
    const filled = numbersBelow(this.#isFresh ? turns : 1);
    return numbersBelow(callers).flatMap((caller) => filled.map((turn) => this.of(caller, turn)));
  }

  #target(place: string, numbers: readonly number[], step: number): Target {
    const prefix = this.prefix + place;
    const keys = numbers.map((number) =>
      `${prefix}${String(number).padStart(5, "0")}`.padEnd(this.#shape.nameBytes, "n"),
    );
    const [first = prefix] = keys;
    // An odd stride visits each of 2^n elements once.
    const element = keys[(step * 37) % keys.length] ?? first;
    return { ...this.#common, prefix, keys, key: this.#isStructure ? prefix : first, element };
  }
}

export function numbersBelow(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at);
}
