// Divides the time of a nightly run. Units get the first half, those that have waited longest first. Then each search runs
// a small batch, and then they share the rest by their weights. Time, processes and files come from a `Host`.
// @ts-check

/**
 * Fixed work, such as one test or one mutant.
 * @typedef {object} Unit
 * @property {string} step its kind
 * @property {string} name
 * @property {readonly string[]} argv
 * @property {number} [minutes] how long it takes, if that is more than a few minutes
 * @property {RegExp} [evidence] a run that succeeds without this output has checked nothing
 * @property {string} [inputs] a hash of all that decides its result. After a success, it runs again only with another hash
 * @property {boolean} [isTimed] it limits pauses or rates, which it cannot judge on a busy machine
 * @property {boolean} [sharesMachine] it judges no times, and can run beside others of this kind
 * @property {() => void} [cleanUp]
 */

/**
 * Work of any size. A batch is one command.
 * @typedef {object} Search
 * @property {string} step
 * @property {string} name
 * @property {(count: number, seed: number) => readonly string[]} argvOf
 * @property {number} least count of the first batch, which takes some seconds
 * @property {number} most count that is enough for one night
 * @property {number} [weight] default 1
 * @property {boolean} [isExhaustive] it has no seeds, so only a larger batch can find more
 */

/**
 * @typedef {"ok" | "FAILED" | "left out" | "not reached"} Result
 * @typedef {{ result: Result, seconds: number, note: string, argv?: readonly string[], isRecalled?: boolean }} Outcome
 *   `isRecalled`: it has passed in an earlier run
 * @typedef {{ result: Result, seconds: number, at: number, inputs?: string, again?: string }} Entry the last result and its
 *   time. `seconds` is what the next run expects, and `again` is the command of a failure
 */

/**
 * @typedef {object} Host
 * @property {number} cores
 * @property {() => number} now in seconds
 * @property {() => number} secondsLeft
 * @property {() => number} newSeed
 * @property {(name: string, argv: readonly string[], limitSeconds: number) => Promise<import("./process.mjs").Exit & { wasBusy?: boolean }>} run
 * @property {(name: string) => Entry | undefined} recall
 * @property {(name: string, entry: Entry) => void} keep
 */

/** The exit code of a script whose tools are not installed. */
const LACKS_TOOLS = 3;
/** A command hangs after this time plus thrice the expected one. */
const HANGS_SECONDS = { unit: 1800, search: 600 };
/** A first batch can take so long, because it compiles, or has dear seeds on a busy machine. */
const FIRST_BATCH_SECONDS = 300;
/** Seeds differ in cost, so a small batch says little about a much larger one. */
const MOST_GROWTH = 10;
/** A group of units that share the machine has at least so many for each core. A core idles only at the end of a group. */
const UNITS_PER_CORE = 4;
/** Searches and tests go on after a finding. It counts even if the run ends before they do. */
const FINDING = /^\s*(again:|replay:|FAIL |× )/m;
const NOT_JUDGED = "the machine was too busy to judge pauses and rates";

/**
 * A run in which some work is open must have checked something itself.
 * @param {readonly Outcome[]} outcomes
 * @param {boolean} needsAll
 */
export function isSuccess(outcomes, needsAll) {
  if (outcomes.some(({ result }) => result === "FAILED")) return false;
  const passed = outcomes.filter(({ result }) => result === "ok");
  return passed.length === outcomes.length || (!needsAll && passed.some(({ isRecalled }) => !isRecalled));
}

/**
 * A unit that has failed keeps its seed until it passes. Another seed would hide the failure.
 * @param {Unit} unit
 * @param {Entry | undefined} last
 * @returns {Unit}
 */
function withFailedSeed(unit, last) {
  const seed = /--seed (\d+)/.exec(last?.again ?? "")?.[1];
  const at = unit.argv.indexOf("--seed");
  return seed === undefined || at < 0 ? unit : { ...unit, argv: unit.argv.with(at + 1, seed) };
}

export class Schedule {
  /** Of this run, by name. @type {Map<string, Outcome>} */
  #outcomes = new Map();
  #host;

  /** @param {Host} host */
  constructor(host) {
    this.#host = host;
  }

  /**
   * @param {readonly Unit[]} units
   * @param {readonly Search[]} searches
   * @returns {Promise<(Outcome & { step: string, name: string })[]>} units in the order of the next run, then searches
   */
  async run(units, searches) {
    for (const { name, inputs } of units) {
      const last = this.#host.recall(name);
      if (inputs !== undefined && last?.inputs === inputs && last.result === "ok")
        this.#outcomes.set(name, { result: "ok", seconds: 0, note: "", isRecalled: true });
    }
    await this.#runUnits(units, searches.length === 0 ? 0 : this.#host.secondsLeft() / 2);
    await this.#runSearches(searches);
    await this.#runUnits(units, 0);
    return [...this.#byWaiting(units), ...searches].map(({ step, name }) => ({
      step,
      name,
      ...(this.#outcomes.get(name) ?? { result: "not reached", seconds: 0, note: "" }),
    }));
  }

  /**
   * Among those that have never run, the steps take turns.
   * @template {Unit | Search} T
   * @param {readonly T[]} all
   */
  #byWaiting(all) {
    return all
      .map((one) => ({
        one,
        at: this.#host.recall(one.name)?.at ?? 0,
        turn: all.filter(({ step }) => step === one.step).indexOf(one),
      }))
      .sort((a, b) => a.at - b.at || a.turn - b.turn)
      .map(({ one }) => one);
  }

  /**
   * @param {readonly Unit[]} units
   * @param {number} reserved seconds that must remain
   */
  async #runUnits(units, reserved) {
    let waiting = this.#byWaiting(units).filter(({ name }) => !this.#outcomes.has(name));
    while (waiting.length > 0) {
      const group = this.#nextGroup(waiting);
      waiting = waiting.filter((unit) => !group.includes(unit));
      const queue = group.values();
      const work = async () => {
        for (const unit of queue) await this.#runUnit(unit, this.#host.secondsLeft() - reserved);
      };
      await Promise.all(Array.from({ length: this.#host.cores }, work));
    }
  }

  /**
   * A group is long, so that a slow unit holds up only its own core. But few units may pass one that needs the whole machine.
   * @param {readonly Unit[]} waiting
   */
  #nextGroup(waiting) {
    const firstAlone = waiting.findIndex(({ sharesMachine }) => !sharesMachine);
    if (firstAlone < 0) return waiting;
    if (firstAlone === 0) return waiting.slice(0, 1);
    const count = Math.max(firstAlone, UNITS_PER_CORE * this.#host.cores);
    return waiting.filter(({ sharesMachine }) => sharesMachine).slice(0, count);
  }

  /**
   * @param {Unit} unit
   * @param {number} leftSeconds
   */
  async #runUnit(unit, leftSeconds) {
    const last = this.#host.recall(unit.name);
    const stated = 60 * (unit.minutes ?? 0);
    if (leftSeconds <= Math.max(stated, last?.seconds ?? 0, 1)) return;
    const outcome = await this.#attempt(withFailedSeed(unit, last), leftSeconds, HANGS_SECONDS.unit + 3 * stated);
    unit.cleanUp?.();
    if (outcome.result !== "not reached" || outcome.note === NOT_JUDGED) this.#record(unit.name, outcome, unit.inputs);
    // It keeps its place, but waits for more time than it had. Otherwise it could use up every run.
    else this.#host.keep(unit.name, { result: "not reached", at: 0, ...last, seconds: 1.2 * outcome.seconds });
  }

  /** @param {readonly Search[]} searches */
  async #runSearches(searches) {
    for (const search of this.#byWaiting(searches)) await this.#runFirstBatch(search);
    const working = searches.filter(({ name }) => this.#outcomes.get(name)?.result === "ok");
    for (const [index, search] of working.entries()) {
      const weights = working.slice(index).reduce((sum, { weight = 1 }) => sum + weight, 0);
      await this.#useShare(search, this.#host.secondsLeft() * (1 - (search.weight ?? 1) / weights));
    }
  }

  /**
   * A short run ends before a batch counts as hanging. So this one leaves time to the others, and fails if it is cut short
   * in two runs.
   * @param {Search} search
   */
  async #runFirstBatch(search) {
    const [last, left] = [this.#host.recall(search.name), this.#host.secondsLeft()];
    const limit = Math.max(left / 2, FIRST_BATCH_SECONDS);
    const outcome = await this.#runBatch(search, search.least, 0, Math.min(left, limit));
    if (outcome?.result !== "not reached" || outcome.seconds < FIRST_BATCH_SECONDS) return;
    const isAgain = last?.result === "not reached" || last?.result === "FAILED";
    this.#record(search.name, isAgain ? { ...outcome, result: "FAILED", note: "it hung, and was ended" } : outcome);
  }

  /**
   * @param {Search} search
   * @param {number} reserved seconds that should remain
   */
  async #useShare(search, reserved) {
    let [count, total] = [search.least, search.least];
    for (let last = this.#outcomes.get(search.name); last?.result === "ok"; total += count) {
      const secondsEach = last.seconds / count;
      const fits = Math.floor((0.9 * (this.#host.secondsLeft() - reserved)) / secondsEach);
      const least = search.isExhaustive ? count + 1 : search.least;
      count = Math.min(fits, MOST_GROWTH * count, search.isExhaustive ? search.most : search.most - total);
      if (count < least) return;
      last = await this.#runBatch(search, count, count * secondsEach);
    }
  }

  /**
   * @param {Search} search
   * @param {number} count
   * @param {number} expectedSeconds
   */
  async #runBatch({ step, name, argvOf }, count, expectedSeconds, left = this.#host.secondsLeft()) {
    if (left <= 0) return undefined;
    const argv = argvOf(count, this.#host.newSeed());
    const outcome = await this.#attempt({ step, name, argv }, left, HANGS_SECONDS.search + 3 * expectedSeconds);
    const seconds = outcome.seconds + (this.#outcomes.get(name)?.seconds ?? 0);
    if (outcome.result !== "not reached") this.#record(name, { ...outcome, seconds });
    return outcome;
  }

  /**
   * @param {Unit} unit
   * @param {number} leftSeconds
   * @param {number} hangsSeconds
   * @returns {Promise<Outcome>}
   */
  async #attempt({ name, argv, evidence, isTimed }, leftSeconds, hangsSeconds) {
    const started = this.#host.now();
    const { code, wasEnded, wasBusy, output } = await this.#host.run(name, argv, Math.min(leftSeconds, hangsSeconds));
    const seconds = this.#host.now() - started;
    const note = output.trimEnd().split("\n").at(-1)?.slice(0, 160) ?? "";
    if (wasEnded) {
      const hangs = hangsSeconds < leftSeconds && this.#host.secondsLeft() > 0;
      if (hangs) return { result: "FAILED", seconds, argv, note: "it hung, and was ended" };
      return { result: FINDING.test(output) ? "FAILED" : "not reached", seconds, argv, note: "the time was over" };
    }
    if (code !== 0) return { result: code === LACKS_TOOLS ? "left out" : "FAILED", seconds, argv, note };
    if (evidence?.test(output) === false) return { result: "left out", seconds, note: "this machine skips it" };
    if (isTimed && wasBusy) return { result: "not reached", seconds, note: NOT_JUDGED };
    return { result: "ok", seconds, note };
  }

  /**
   * @param {string} name
   * @param {Outcome} outcome
   * @param {string} [inputs]
   */
  #record(name, outcome, inputs) {
    const { result, seconds, argv = [] } = outcome;
    this.#outcomes.set(name, outcome);
    // Only a run that has checked something replaces a failure.
    if (result !== "ok" && result !== "FAILED" && this.#host.recall(name)?.result === "FAILED") return;
    const again = argv.map((word) => (/[ !]/.test(word) ? `'${word}'` : word)).join(" ");
    const more = result === "FAILED" ? { again } : inputs === undefined ? {} : { inputs };
    this.#host.keep(name, { result, seconds, at: this.#host.now(), ...more });
  }
}
