// Random numbers from a seed (mulberry32). They are equal on all machines.

export class Random {
  #state;

  constructor(seed) {
    this.#state = seed >>> 0;
  }

  static ofEpisode(seed, number) {
    return new Random(Math.imul(seed, 0x9e3779b1) ^ Math.imul(number + 1, 0x85ebca6b));
  }

  next() {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = this.#state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  }

  /** From 0 to bound - 1. */
  below(bound) {
    return Math.floor((this.next() / 0x1_0000_0000) * bound);
  }

  chance(share) {
    return this.next() < share * 0x1_0000_0000;
  }

  pick(list) {
    return list[this.below(list.length)];
  }
}
