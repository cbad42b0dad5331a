/**
 * Commits a batch whose calls only overwrite and get strings, without a load and without a run (C54). Their changes depend on
 * no old state, so the replica takes whatever string each key has as its base (T22), and shows those that are wanted.
 */
import type { Key } from "../base/key.ts";
import type { SeenKey } from "../codec/call-message.ts";
import type { Content, KeyState } from "../values/content.ts";
import { evaluate } from "../values/evaluate.ts";
import { type LiveValue, NO_EXPIRY } from "../values/operation.ts";
import { ageOf } from "./attempt-claims.ts";
import { type CommitParts, mayDecide } from "./attempt-commit.ts";
import { isGathered } from "./batch-queue.ts";
import { type Overwrites, STALLED, UNDECIDED } from "./call.ts";
import type { Steps } from "./deadlines.ts";
import { NO_BYTES } from "./draft.ts";
import type { Job } from "./job.ts";
import type { Branch, Choice, CommitOutcome, Terms } from "./transactions/commits.ts";
import { newBytesOf, sumOf } from "./transactions/limits.ts";
import { isJoint } from "./transactions/way.ts";
import { MOST_SEEN_BYTES } from "./tuning.ts";
import { MAX_KEY_BYTES } from "./workspace.ts";

const ABSENT: LiveValue = { exists: false, kind: "string", value: NO_BYTES, version: 0, expiryMs: NO_EXPIRY };
/** The replica replaces it by the key's newest entry. */
const ANY_STRING: KeyState = { content: null, stamp: 0, position: 0 };
const NO_BRANCH: Partial<Branch> = {};
const NOTHING_SEEN: ReadonlyMap<Key, Content | null> = new Map();
const PLAIN = { pages: [], hasLists: false, hasGuests: false, isDeclined: false } as const;

export class OverwriteCommit {
  readonly #parts: CommitParts;
  readonly #jobs: readonly Job[];
  readonly #nowMs: number;
  /** For each job: what it does, and for each of its GETs the value of an earlier SET, or the key whose old value it needs. */
  readonly #calls: { readonly overwrites: Overwrites; readonly gets: (Content | Key)[] }[] = [];
  readonly #branches: Branch[] = [];
  /** By key, the index of its branch. Null if no key stands twice. */
  #indexes: Map<Key, number> | null = null;
  #seen: ReadonlyMap<Key, Content | null> = NOTHING_SEEN;
  #states: readonly KeyState[] = [];
  /** By key, its new stamp, or 0 if several jobs have written it. Null until somebody asks. */
  #stamps: Map<Key, number> | null = null;

  constructor(parts: CommitParts, jobs: readonly Job[]) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#nowMs = parts.wallMs();
  }

  /** Returns the way of the commit, or null if the batch needs a run. `keyCount`: the number of its different keys. */
  prepare(keyCount: number): Choice | null {
    for (const { call } of this.#jobs) {
      if (call.overwrites === undefined) return null;
      this.#calls.push({ overwrites: call.overwrites(), gets: [] });
    }
    if (this.#calls.reduce((sum, { overwrites }) => sum + overwrites.keys.length, 0) > keyCount)
      this.#indexes = new Map();
    const valueBytes = bytesForEachGet(this.#calls.map(({ overwrites }) => overwrites));
    const arePlain = this.#calls.every(({ overwrites, gets }) => this.#add(overwrites, gets, valueBytes));
    const commit = { ...PLAIN, branches: this.#branches, isGathered: this.#jobs.every(isGathered) };
    const choice = arePlain ? this.#parts.commits.chooseWay(commit) : null;
    return choice !== null && isJoint(choice) ? choice : null;
  }

  #add({ keys, steps }: Overwrites, gets: (Content | Key)[], valueBytes: number): boolean {
    const branches = this.#branches;
    for (let at = 0; at < keys.length; at++) {
      const [key, step] = [keys[at] as Key, steps[at] as Overwrites["steps"][number]];
      const index = this.#indexes?.get(key) ?? branches.length;
      let { next = "unchanged", seenBytes = 0 } = branches[index] ?? NO_BRANCH;
      if (key.length - 1 > MAX_KEY_BYTES) return false;
      if (step === "get") {
        const written = next === "unchanged" ? null : next;
        if ((written?.value.length ?? 0) > valueBytes) return false;
        if (written === null) seenBytes = valueBytes;
        gets.push(written ?? key);
      } else {
        const evaluation = evaluate(step, ABSENT, this.#nowMs);
        if (!evaluation.applied || !evaluation.next.exists) return false; // a time in the past deletes the key, if it exists
        next = evaluation.next;
      }
      this.#indexes?.set(key, index);
      branches[index] = { key, base: ANY_STRING, next, isBlind: true, seenBytes };
    }
    return true;
  }

  /** Of a job, after the commit. */
  resultOf(index: number): unknown {
    const call = this.#calls[index];
    return call?.overwrites.resultOf(
      call.gets.map((got) => (typeof got === "string" ? (this.#seen.get(got) ?? null) : got)),
    );
  }

  commit(choice: Choice, steps: Steps, done: (outcome: CommitOutcome) => void): void {
    const { commits, clock, requestTicks, wallMs } = this.#parts;
    const [jobs, branches] = [this.#jobs, this.#branches];
    const bytes = sumOf(branches, newBytesOf);
    const terms: Terms = {
      choice,
      whenReady: (then) => then(),
      mayDecide: () => {
        if (!mayDecide(jobs, branches, this.#nowMs, wallMs())) return false;
        steps.begin(UNDECIDED, branches.length, bytes);
        return true;
      },
    };
    const onOutcome = (outcome: CommitOutcome): void => {
      const { states = [], seen = [] } = outcome.status === "ok" ? outcome : {};
      this.#states = states;
      if (seen.length > 0) this.#seen = new Map(seen.map(({ key, content }) => [key, content]));
      done(outcome);
    };
    steps.begin(STALLED, branches.length, bytes);
    const tick = clock.tick();
    commits.commit(branches, ageOf(jobs, tick), Math.max(tick, steps.expectedEndTick) + requestTicks, onOutcome, terms);
  }

  /** See `changesOf` of a run. */
  changesOf(index: number): SeenKey[] {
    if (this.#jobs.length === 1) {
      const all = this.#branches.map(({ key }, at) => seenKey(key, this.#states[at]?.stamp ?? 0));
      return all.filter((_, at) => this.#branches[at]?.next !== "unchanged");
    }
    const stamps = (this.#stamps ??= this.#ownStamps());
    return this.#setKeysOf(index).map((key) => seenKey(key, stamps.get(key) ?? 0));
  }

  #setKeysOf(index: number): Key[] {
    const { keys = [], steps = [] } = this.#calls[index]?.overwrites ?? {};
    return [...new Set(keys.filter((_, at) => steps[at] !== "get"))];
  }

  #ownStamps(): Map<Key, number> {
    const stamps = new Map<Key, number>();
    for (const index of this.#calls.keys())
      for (const key of this.#setKeysOf(index)) stamps.set(key, stamps.has(key) ? 0 : -1);
    this.#branches.forEach(({ key }, at) => {
      if (stamps.get(key) !== 0) stamps.set(key, this.#states[at]?.stamp ?? 0);
    });
    return stamps;
  }
}

/** Only a run can end a round early when its replies grow large. So the values of all GETs must be small together. */
function bytesForEachGet(all: readonly Overwrites[]): number {
  let [gets, bytes] = [0, MOST_SEEN_BYTES];
  for (const { steps, replyBytes = Infinity } of all) {
    for (const step of steps) if (step === "get") gets++;
    bytes = Math.min(bytes, replyBytes);
  }
  return Math.ceil(bytes / Math.max(1, gets));
}

function seenKey(key: Key, stamp: number): SeenKey {
  return { key, stamp, exists: true };
}
