/**
 * Tools for mutants. The core has no switch that breaks a rule, so a mutant changes the host around it: it rewrites a
 * delivered message, changes a key instance as the missing rule would, or forges a vote.
 */
import { NO_BALLOT } from "../../../src/paxos/ballot.ts";
import type { KeyInstance, PendingOperation } from "../../../src/paxos/key-instance.ts";
import type { Message, StateReplyMessage } from "../../../src/paxos/message.ts";
import { leaderOf } from "../../../src/paxos/plog.ts";
import type { Input } from "../../../src/paxos/step.ts";
import type { Replica, MutantHooks, ModelCluster } from "./model-cluster.ts";

export interface Mutant {
  readonly name: string;
  readonly rule: string;
  /** Makes a new mutant for each run, because mutants can have state. */
  readonly make: () => MutantHooks;
  /** The mutant sends messages too early. The direct check of this is off, so that its consequences must be found. */
  readonly byConsequences?: boolean;
}

/** Rewrites a delivered message. */
export function onMessage(
  rewrite: (message: Message, replica: Replica, instance: KeyInstance, from: number, cluster: ModelCluster) => Message,
): MutantHooks {
  return {
    beforeStep: (cluster, replica, instance, input): Input =>
      input.type === "message" && input.from !== replica.id
        ? { ...input, message: rewrite(input.message, replica, instance, input.from, cluster) }
        : input,
  };
}

/** Changes the key instance before a step. */
export function onInstance(change: (instance: KeyInstance, replica: Replica, input: Input) => void): MutantHooks {
  return {
    beforeStep: (_cluster, replica, instance, input): Input => {
      change(instance, replica, input);
      return input;
    },
  };
}

export function pendingOperations(instance: KeyInstance): readonly PendingOperation[] {
  return [...instance.operations, ...instance.forwarded];
}

function isGrant(message: Message): boolean {
  return (message.type === "promise" || message.type === "accepted") && message.granted;
}

/** Repeats each counted vote of `voters` as votes of other replicas. */
export function forgeVotes(voters: (from: number, replica: Replica) => boolean, copies: number): MutantHooks {
  return {
    afterStep: (cluster, replica, _instance, input) => {
      if (input.type !== "message" || !isGrant(input.message) || !voters(input.from, replica)) return;
      const count = cluster.replicas.length;
      for (let i = 1; i <= copies; i++) {
        const other = (input.from + i) % count;
        if (other !== replica.id) cluster.forge(other, replica.id, input.message);
      }
    },
  };
}

export function clearVote(instance: KeyInstance): void {
  instance.plog.promised = NO_BALLOT;
  instance.plog.accepted = NO_BALLOT;
  instance.plog.acceptedEntry = null;
}

export function ownState(replica: Replica, instance: KeyInstance, query: number): StateReplyMessage {
  const { chosen, chosenBallot } = instance.plog;
  return {
    type: "state-reply",
    key: instance.key,
    query,
    votes: true,
    chosenPosition: chosen.position,
    chosenBallot,
    leader: leaderOf(instance.key, chosen, replica.context.replicas),
    accepted: NO_BALLOT,
    proposer: 0,
    entry: null,
  };
}

/**
 * Not a mutant: every Forward hands its operation over where P16 allows that. Without this hook, a handover needs more
 * positions than a search reaches.
 */
export function alwaysHandsOver(): MutantHooks {
  return onInstance(({ operations }, replica, input) => {
    for (const pending of operations) {
      const isNew = pending.origin === replica.id && pending.forwardedTo === -1;
      if (isNew && input.type === "message" && input.from !== replica.id) pending.handsOver = true;
    }
  });
}
