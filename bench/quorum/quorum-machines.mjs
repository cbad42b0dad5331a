// A small model of the quorum store that the memory cloud used before: N = 3, W = R = 2 for versions, and data that one machine
// writes and another gets later. Nine machines: six with data, two in each site, and three with versions, one in each site.
//
// Its two faults follow from these rules, and are not drawn at random. A value is "uncopied" if its only holder is down. A key
// has "collided" if no two version machines agree. bench/README.md lists the assumptions.
import { Random } from "../../src/base/random.ts";
import { VirtualTime } from "../../src/sim/virtual-time.ts";
import { DiskHead } from "./disk-head.mjs";

const SITES = 3;
const MAJORITY = 2;
/** Version machines also differ while a write is on its way to them. So they are asked this often. */
const MOST_QUERIES = 4;
/** The version of a key that was never written. Any other one also has `holders`, the machines with its value. */
const ABSENT = { number: 0 };
/** The sites of the two machines that hold a value. */
const PAIRS = [
  [0, 1],
  [1, 2],
  [2, 0],
];

class Machine {
  isUp = true;
  /** At a version machine: the version of each key. */
  versions = new Map();
  /** At a data machine: for each key that it is writing, the callbacks of the writes that wait. */
  waiting = new Map();

  constructor(site, time, random) {
    this.site = site;
    this.head = new DiskHead((delayUs, run) => time.after(delayUs, run), random);
  }

  versionOf(key) {
    return this.versions.get(key) ?? ABSENT;
  }
}

export class QuorumMachines {
  /** The machines that serve a key. */
  replicas = 2;
  time = new VirtualTime();
  #random;
  #options;
  #versions;
  #data;
  #repairing = new Set();

  /**
   * `copyMs`: from the end of a write until its value is sent on. `repairMs`: from a noticed collision until its repair.
   * @param {{ seed: number, networkUs: number[], copyMs: number, repairMs: number }} options
   */
  constructor(options) {
    this.#random = new Random(options.seed);
    this.#options = options;
    const machineIn = (site) => new Machine(site, this.time, this.#random);
    this.#versions = Array.from({ length: SITES }, (_, site) => machineIn(site));
    this.#data = PAIRS.flat().map(machineIn);
  }

  holds() {
    return true;
  }

  /** The number of a key's first or second machine. */
  machineOf(replica, key) {
    return (key % PAIRS.length) * 2 + replica;
  }

  stopSite(site) {
    for (const machine of [...this.#versions, ...this.#data].filter((one) => one.site === site)) {
      machine.isUp = false;
      machine.waiting.clear();
    }
  }

  /** The version machine catches up at once, which also ends all collisions. */
  startSite(site) {
    for (const machine of [...this.#versions, ...this.#data]) machine.isUp ||= machine.site === site;
    for (const { versions } of this.#versions) for (const key of versions.keys()) this.#repair(key);
  }

  /**
   * `done` gets "ok", "uncopied" or "collided". A machine that is down never answers.
   * @param {(outcome: string) => void} done
   */
  request(replica, key, isWrite, done) {
    const [self, other] = [replica, 1 - replica].map((one) => this.#data[this.machineOf(one, key)]);
    if (!self.isUp) return;
    if (!isWrite) this.#read(self, other, key, done);
    else if (self.waiting.has(key)) self.waiting.get(key).push(done);
    else this.#writeBatch(self, other, key, [done]);
  }

  #travel(run) {
    const [least, most] = this.#options.networkUs;
    this.time.after(least + this.#random.below(most - least + 1), run);
  }

  /** `serve` runs at `to`, and `done` gets its answer. It gets null, without a timeout, if `to` is down. */
  #call(from, to, serve, done) {
    const reply = (answer) => {
      const sent = to.isUp ? answer : null;
      this.#travel(() => {
        if (from.isUp) done(sent);
      });
    };
    this.#travel(() => (to.isUp ? serve(to, reply) : reply(null)));
  }

  /** Calls all version machines. `done` gets the answer on which a majority agrees, or null. */
  #poll(self, serve, done) {
    const answers = [];
    let isOver = false;
    const take = (answer) => {
      if (isOver) return;
      answers.push(answer);
      const isAgreed = answers.filter((one) => one === answer).length === MAJORITY;
      isOver = isAgreed || answers.length === SITES;
      if (isOver) done(isAgreed ? answer : null);
    };
    for (const machine of this.#versions) this.#call(self, machine, serve, take);
  }

  #findVersion(self, key, found, fail, queries = 1) {
    const serve = (machine, reply) => reply(machine.versionOf(key));
    this.#poll(self, serve, (version) => {
      if (version !== null) found(version);
      else if (queries < MOST_QUERIES) this.#findVersion(self, key, found, fail, queries + 1);
      else {
        this.#planRepair(key);
        fail("collided");
      }
    });
  }

  #planRepair(key) {
    if (this.#repairing.has(key)) return;
    this.#repairing.add(key);
    this.time.after(this.#options.repairMs * 1000, () => {
      this.#repairing.delete(key);
      this.#repair(key);
    });
  }

  #repair(key) {
    const running = this.#versions.filter(({ isUp }) => isUp);
    const [newest] = running.map((machine) => machine.versionOf(key)).sort((a, b) => b.number - a.number);
    for (const { versions } of running) versions.set(key, newest);
  }

  /** A machine writes a key once at a time. All writes that have waited share the next version. */
  #writeBatch(self, other, key, batch) {
    const next = [];
    self.waiting.set(key, next);
    this.#write(self, other, key, (outcome) => {
      if (next.length > 0) this.#writeBatch(self, other, key, next);
      else self.waiting.delete(key);
      for (const done of batch) done(outcome);
    });
  }

  #write(self, other, key, done) {
    const propose = ({ number }) => {
      const version = { number: number + 1, holders: new Set([self]) };
      let missing = 2; // the own flush, and the majority
      const step = () => {
        if (--missing > 0 || !self.isUp) return;
        this.#copy(self, other, version);
        done("ok");
      };
      const accept = (machine, reply) => {
        if (machine.versionOf(key).number >= version.number) return reply(false);
        machine.versions.set(key, version);
        return machine.head.flush(() => reply(true));
      };
      self.head.flush(step);
      this.#poll(self, accept, (isAccepted) => (isAccepted ? step() : this.#write(self, other, key, done)));
    };
    this.#findVersion(self, key, propose, done);
  }

  /** The copy needs no flush of its own. */
  #copy(self, other, { holders }) {
    this.time.after(this.#options.copyMs * 1000, () => {
      if (self.isUp && other.isUp) this.#travel(() => holders.add(other));
    });
  }

  #read(self, other, key, done) {
    const fetch = (version) => {
      if (version === ABSENT || version.holders.has(self)) return done("ok");
      const serve = (machine, reply) => reply(version.holders.has(machine));
      return this.#call(self, other, serve, (isFound) => {
        if (isFound) version.holders.add(self);
        done(isFound ? "ok" : "uncopied");
      });
    };
    this.#findVersion(self, key, fetch, done);
  }

  end() {
    // Nothing outlives it.
  }
}
