/** The stages of a request at its coordinator, those of each try, and their legal changes (J3, J8, G3). */
import { assert } from "../../base/assert.ts";

/**
 * - queued: it waits for its keys. No try of it can commit
 * - trying: one try is under way
 * - answered: its outcome has left. If that is "unknown", the try continues
 */
export type ProposalStage = "queued" | "trying" | "answered";

/**
 * - collecting: it counts the votes, and has proposed nothing
 * - confirming: a majority holds, and it has proposed "commit", or for a share "sure"
 * - aborting: it has proposed "abort". From now on only the register decides, even if all replicas hold
 * - placed: the origin of the share relies on it, so only that can make it propose "abort"
 * - decided: the verdict is known
 */
export type RoundStage = "collecting" | "confirming" | "aborting" | "placed" | "decided";

const NEXT_OF_PROPOSAL: Readonly<Record<ProposalStage, readonly ProposalStage[]>> = {
  queued: ["trying", "answered"],
  trying: ["queued", "answered"],
  answered: [],
};

const NEXT_OF_ROUND: Readonly<Record<RoundStage, readonly RoundStage[]>> = {
  collecting: ["confirming", "aborting", "placed", "decided"],
  confirming: ["placed", "decided"],
  aborting: ["decided"],
  placed: ["decided"],
  decided: [],
};

export function moveProposal(proposal: { stage: ProposalStage }, stage: ProposalStage): void {
  if (!NEXT_OF_PROPOSAL[proposal.stage].includes(stage))
    assert(false, `a request that is ${proposal.stage} does not become ${stage}`);
  proposal.stage = stage;
}

export function moveRound(round: { stage: RoundStage }, stage: RoundStage): void {
  if (!NEXT_OF_ROUND[round.stage].includes(stage))
    assert(false, `a try that is ${round.stage} does not become ${stage}`);
  round.stage = stage;
}
