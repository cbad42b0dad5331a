// Clients of the memory cloud: application servers that read and write one key at a time, at a steady rate. They are the same
// for both systems: they use any machine of the key, and another one after a failure or a second without a reply. They
// remember for a while that a machine does not answer, and find out without a request of a user when it returns.
import { Random } from "../../src/base/random.ts";

const ATTEMPT_US = 1_000_000;
const MOST_ATTEMPTS = 3;
/** Pause after an error, so that the next attempt can find a short fault repaired. */
const PAUSE_US = 100_000;
/** Application servers. Each learns for itself which machines answer. */
const SERVERS = 20;

/** Counts and latencies of one part of the run. */
export class Phase {
  requests = 0;
  firstFailures = 0;
  finalFailures = 0;
  /** First failures by the two faults of the quorum store. */
  uncopied = 0;
  collided = 0;
  latencies = { read: [], write: [] };

  add(other) {
    for (const count of ["requests", "firstFailures", "finalFailures", "uncopied", "collided"])
      this[count] += other[count];
    for (const kind of ["read", "write"]) for (const us of other.latencies[kind]) this.latencies[kind].push(us);
  }
}

/**
 * Zipf's law: key k, from 0, has the weight 1 / (k + 1) ** skew.
 * @returns {(share: number) => number} turns a uniform number from 0 to 1 into a key
 */
export function zipf(keys, skew) {
  let total = 0;
  const sums = Float64Array.from({ length: keys }, (_, key) => (total += (key + 1) ** -skew));
  return (share) => {
    let [low, high] = [0, keys - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (sums[middle] > share * total) high = middle;
      else low = middle + 1;
    }
    return low;
  };
}

export class Clients {
  #machines;
  #random;
  #keyAt;
  #load;
  /** By server: the machines that are known not to answer. */
  #silent = Array.from({ length: SERVERS }, () => new Set());

  /**
   * `load.phaseAt`: the Phase to which a request belongs that begins now. `load.sticky`: all servers try the machines of a
   * key in the same order.
   */
  constructor(machines, load) {
    this.#machines = machines;
    this.#load = load;
    this.#random = new Random(load.seed);
    this.#keyAt = zipf(load.keys, load.skew);
    this.#loop(1_000_000 / load.rate);
  }

  /** Requests come at random moments, whatever became of earlier ones. */
  #loop(meanUs) {
    const pause = -Math.log(1 - this.#random.below(1_000_000) / 1_000_000) * meanUs;
    this.#machines.time.after(Math.round(pause), () => {
      this.#request();
      this.#loop(meanUs);
    });
  }

  /** Forgets which machines did not answer. */
  forget() {
    for (const silent of this.#silent) silent.clear();
  }

  #request() {
    const { time, replicas } = this.#machines;
    const phase = this.#load.phaseAt(time.nowUs);
    if (phase === null) return;
    const silent = this.#silent[this.#random.below(SERVERS)];
    const key = this.#keyAt(this.#random.next32() / 2 ** 32);
    const isWrite = this.#random.chance(this.#load.writes);
    const beganUs = time.nowUs;
    const first = (this.#load.sticky ? key : this.#random.next32()) % replicas;
    if (!this.#machines.holds(key)) return;
    phase.requests++;
    const attempt = (count) => {
      const order = Array.from({ length: replicas }, (_, at) => (first + count + at) % replicas);
      const replica = order.find((one) => !silent.has(this.#machines.machineOf(one, key))) ?? order[0];
      let isOver = false;
      const end = (outcome) => {
        if (isOver) return;
        isOver = true;
        if (outcome === "ok") {
          phase.latencies[isWrite ? "write" : "read"].push(time.nowUs - beganUs);
          return;
        }
        if (count === 0) phase.firstFailures++;
        if (count === 0 && (outcome === "uncopied" || outcome === "collided")) phase[outcome]++;
        if (count + 1 < MOST_ATTEMPTS) time.after(outcome === "silent" ? 0 : PAUSE_US, () => attempt(count + 1));
        else phase.finalFailures++;
      };
      this.#machines.request(replica, key, isWrite, end);
      time.after(ATTEMPT_US, () => {
        if (!isOver) silent.add(this.#machines.machineOf(replica, key));
        end("silent");
      });
    };
    attempt(0);
  }
}
