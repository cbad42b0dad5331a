/** The findings of one pass of anti-entropy, for operators. */
import type { Key } from "../../base/key.ts";
import type { Action } from "./compare.ts";

export interface PassFindings {
  /** Digest buckets that were compared. A group has 65,536. */
  buckets: number;
  /** Buckets whose digests differ from a peer's. */
  differing: number;
  /** Keys with a newer chosen entry at a peer. */
  behind: number;
  /** Keys with two different entries at one position. Each is stopped and reported (P6). */
  diverged: number;
  undecided: number;
  /** Keys without a vote of this replica that were not restored (P30). */
  learners: number;
  /** Keys that two replicas have lost; an operator decides (P31). */
  lostTwice: number;
  /** Other replicas that have also lost all state. A key that only they held is in no list; an operator decides. */
  lostDisks: number;
}

export function noFindings(): PassFindings {
  return { buckets: 0, differing: 0, behind: 0, diverged: 0, undecided: 0, learners: 0, lostTwice: 0, lostDisks: 0 };
}

/**
 * The findings of several groups. One lost disk can affect several groups, so `lostDisks` is their maximum, and not
 * their sum.
 */
export function mergeFindings(groups: readonly Readonly<PassFindings>[]): PassFindings {
  const sum = (count: (found: Readonly<PassFindings>) => number): number =>
    groups.reduce((total, found) => total + count(found), 0);
  return {
    buckets: sum(({ buckets }) => buckets),
    differing: sum(({ differing }) => differing),
    behind: sum(({ behind }) => behind),
    diverged: sum(({ diverged }) => diverged),
    undecided: sum(({ undecided }) => undecided),
    learners: sum(({ learners }) => learners),
    lostTwice: sum(({ lostTwice }) => lostTwice),
    lostDisks: Math.max(0, ...groups.map(({ lostDisks }) => lostDisks)),
  };
}

/** A second loss happened before the first was repaired (P31). */
export function needsDecision({ lostTwice, lostDisks }: Readonly<PassFindings>): boolean {
  return lostTwice > 0 || lostDisks > 0;
}

const SAMPLE_KEYS = 64;

export class Findings {
  readonly values = noFindings();
  /** Keys whose repair needs an entry from some disk. */
  lacking = 0;
  /** The first of them. A pass follows the hashes, so they are a random sample. */
  readonly sample: Key[] = [];
  #reach = 0;

  /** The lacking keys that the whole pass would find. */
  get expected(): number {
    return this.#reach === 0 ? 0 : Math.ceil(this.lacking / this.#reach);
  }

  countLostDisks(disks: number): void {
    this.values.lostDisks = Math.max(this.values.lostDisks, disks);
  }

  /** `reach`: the share of all keys that the pass has compared with these. */
  count(steps: readonly { readonly key: Key; readonly action: Action }[], reach: number): void {
    const { values } = this;
    this.#reach = Math.max(this.#reach, reach);
    for (const { key, action } of steps) {
      const { kind } = action;
      if ((kind === "fetch" || kind === "restore") && this.lacking++ < SAMPLE_KEYS) this.sample.push(key);
      if (kind === "fetch") values.behind++;
      else if (kind === "diverged") values.diverged++;
      else if (kind === "open-instance" || kind === "recover") values.undecided++;
      else if (kind === "refused") values.lostTwice++;
    }
  }
}
