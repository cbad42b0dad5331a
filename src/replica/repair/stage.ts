/** The stages of a repair, their legal changes, and what a pass keeps from one stage to the next (P26, P37, P38). */
import { assert } from "../../base/assert.ts";
import type { DigestsReply } from "../../codec/anti-entropy.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { BucketRange } from "./differences.ts";
import type { Findings } from "./findings.ts";
import type { LearnerSearch } from "./learner-search.ts";
import type { Narrowing } from "./narrowing.ts";
import type { Stream } from "./stream.ts";

/** A comparison of all keys. It takes the buckets chunk by chunk, and each chunk begins with the stage "asking". */
export interface Pass {
  readonly findings: Findings;
  readonly startedTick: number;
  readonly loss: number;
  /** All peers are connected and have confirmed the loss, so their lists are a poll (P31). */
  isPoll: boolean;
  /** The pass also examines keys that this replica is a learner for. */
  readonly includesLearners: boolean;
  /** If it restores those keys, the replica votes for all: each had a record at its start, and none awaits a decision. */
  mayBeLast: boolean;
  /** First bucket of the current chunk, and its end. */
  chunk: number;
  chunkEnd: number;
  readonly digests: Map<ReplicaId, DigestsReply>;
  readonly asked: Set<ReplicaId>;
  unrestored: number;
  needsLoss: boolean;
  isComplete: boolean;
  /** Some keys were not compared with a majority, or an entry has not arrived. So a write may still be missing. */
  hasGap: boolean;
  /** If a peer has returned during this pass, the next pass is due at this tick. */
  followedAt: number;
  /** State of the slots at the beginning (OpenSlots.changes). */
  readonly slots: number;
}

/** Only these two stages have jobs, which compare ranges key by key and repair them. */
export type ComparingStage =
  /** A small store lists the buckets that differ. `ranges` have no job yet. */
  | { readonly name: "listing"; readonly pass: Pass; readonly ranges: BucketRange[] }
  /** A large store first finds the parts of those buckets that differ. */
  | { readonly name: "narrowing"; readonly pass: Pass; readonly narrowing: Narrowing };

export type Stage =
  | { readonly name: "idle" }
  /** The replica waits for the peers' digests of the chunk. */
  | { readonly name: "asking"; readonly pass: Pass; readonly askedTick: number }
  /** It searches the chunk for keys that it is a learner for. */
  | { readonly name: "searching"; readonly pass: Pass; readonly search: LearnerSearch }
  | ComparingStage
  /** It lacks many keys, and copies them in bulk. A new pass follows. */
  | { readonly name: "streaming"; readonly stream: Stream };

const NEXT_STAGES: Readonly<Record<Stage["name"], readonly Stage["name"][]>> = {
  idle: ["asking"],
  asking: ["searching", "listing", "narrowing", "idle"],
  searching: ["listing", "narrowing", "idle"],
  listing: ["asking", "streaming", "idle"],
  narrowing: ["asking", "streaming", "idle"],
  streaming: ["idle"],
};

export const IDLE: Stage = { name: "idle" };

export function assertTransition(from: Stage, to: Stage): void {
  assert(NEXT_STAGES[from.name].includes(to.name), `a repair that is ${from.name} does not become ${to.name}`);
  if ("pass" in from && "pass" in to) assert(from.pass === to.pass, "a pass ends before the next one begins");
}

export function passOf(stage: Stage): Pass | null {
  return "pass" in stage ? stage.pass : null;
}

export function streamOf(stage: Stage): Stream | null {
  return stage.name === "streaming" ? stage.stream : null;
}

export function isComparing(stage: Stage): stage is ComparingStage {
  return stage.name === "listing" || stage.name === "narrowing";
}
