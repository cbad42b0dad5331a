/** The stages of a commit at a replica that holds it, and their legal changes (J1, J5, J6). */
import { assert } from "../../base/assert.ts";
import type { Verdict } from "../../codec/joint.ts";

/**
 * - held: its keys are held, and its verdict is unknown here
 * - decided: the verdict is known. The keys stay held while the entries wait for space, or for the end of a freeze
 * - released: the keys are free, and the entries are on their way to the disk
 * - ended: the entries are durable. A start would still hold the commit again
 * - settled: a durable mark covers it. It is remembered only for the members that have not settled it
 * - finished: all members have settled it, and it is forgotten
 */
export type Stage = "held" | "decided" | "released" | "ended" | "settled" | "finished";

const NEXT_STAGE: Readonly<Record<Stage, Stage | null>> = {
  held: "decided",
  decided: "released",
  released: "ended",
  ended: "settled",
  settled: "finished",
  finished: null,
};

export interface Staged {
  stage: Stage;
  /** Null until it is decided. A commit that was settled before the start has no verdict here either. */
  verdict: Verdict | null;
}

export function enterStage(commit: Staged, stage: Stage): void {
  assert(NEXT_STAGE[commit.stage] === stage, `a commit that is ${commit.stage} does not become ${stage}`);
  assert(stage !== "decided" || commit.verdict !== null, "a decided commit has a verdict");
  commit.stage = stage;
}

export function takeVerdict(commit: Staged, verdict: Verdict): void {
  assert(commit.verdict === null, "a commit gets one verdict");
  commit.verdict = verdict;
  enterStage(commit, "decided");
}

/** Its keys are free, and its entries are durable. */
export function hasEnded({ stage }: Staged): boolean {
  return stage === "ended" || stage === "settled" || stage === "finished";
}
