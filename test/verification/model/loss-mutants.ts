/**
 * Mutants of the rules about the entry below a position, restarts, and replicas that lost their disk.
 */
import { isBallot, isFastBallot, type ReplicaId } from "../../../src/paxos/ballot.ts";
import { decodeEntry, type Entry, makeEntry, requestsOf } from "../../../src/paxos/entry.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Input } from "../../../src/paxos/step.ts";
import { type Mutant, onMessage, pendingOperations } from "./mutant-hooks.ts";
import type { Replica, MutantHooks } from "./model-cluster.ts";

/** The entry with another leader of the next position. Its bytes stay the same. */
function withLeader(entry: Entry, leader: ReplicaId): Entry {
  return { ...entry, leader };
}

/** Undoes `withLeader`. */
function original(entry: Entry): Entry {
  return decodeEntry(entry.bytes) ?? entry;
}

/** A replica that proposed an entry takes itself for the leader of the next position, and others accept this. */
function leadsByProposing(): MutantHooks {
  const before = (replica: Replica, instance: KeyInstance, input: Input): Input => {
    const { plog } = instance;
    const self = replica.id;
    const isMine = (position: number): boolean =>
      position > 0 && pendingOperations(instance).some((pending) => pending.lastProposed === position);
    const { position } = plog.chosen;
    const leads = instance.round?.phase === "fast" && instance.round.position === position + 1;
    if (isMine(position) || (leads && position > 0)) plog.chosen = withLeader(plog.chosen, self);
    if (plog.acceptedEntry !== null && isMine(plog.acceptedEntry.position)) {
      plog.acceptedEntry = withLeader(plog.acceptedEntry, self);
    }
    if (input.type !== "message") return input;
    const { message } = input;
    if (message.type === "accept" && isFastBallot(message.ballot) && message.position === plog.chosen.position + 1) {
      plog.chosen = withLeader(plog.chosen, message.ballot.replica);
    }
    if (message.type !== "learn" || !isMine(message.entry.position)) return input;
    return { ...input, message: { ...message, entry: withLeader(message.entry, self) } };
  };
  return {
    beforeStep: (_cluster, replica, instance, input) => before(replica, instance, input),
    afterStep: (_cluster, _replica, { plog }) => {
      plog.chosen = original(plog.chosen);
      if (plog.acceptedEntry !== null) plog.acceptedEntry = original(plog.acceptedEntry);
    },
  };
}

/** A no-op is built on an entry without its list of requests. */
function dropsRequests(): MutantHooks {
  return {
    beforeStep: (_cluster, _replica, instance, input) => {
      const { chosen } = instance.plog;
      if (chosen.position > 0 && instance.operations.length === 0) {
        instance.plog.chosen = { ...makeEntry(chosen, []), hash: chosen.hash };
      }
      return input;
    },
    afterStep: (_cluster, replica, instance) => {
      const { chosen } = instance.plog;
      if (chosen.position === 0 || requestsOf(chosen).length > 0) return;
      const held = replica.disk.slotsOf(instance.key).find(({ write }) => write.entry?.hash === chosen.hash)
        ?.write.entry;
      const flying = replica.queue
        .flatMap((batch) => batch.writes)
        .find(({ entry }) => entry?.hash === chosen.hash)?.entry;
      const whole = held ?? flying;
      if (whole !== undefined && whole !== null) instance.plog.chosen = whole;
    },
  };
}

/** A learner proposes the writes of its own clients and votes for them. */
function proposesAsLearner(): MutantHooks {
  let learner = false;
  return {
    beforeStep: (_cluster, { context }, instance, input) => {
      learner = !context.mayVote;
      if (learner && (input.type === "write" || instance.round !== null)) context.mayVote = true;
      return input;
    },
    afterStep: (_cluster, { context }) => {
      if (learner) context.mayVote = false;
    },
  };
}

export const LOSS_MUTANTS: readonly Mutant[] = [
  { name: "leader_from_own_proposal", rule: "P7, section 1", make: leadsByProposing },
  {
    name: "accept_without_base",
    rule: "P4",
    make: () =>
      onMessage((message, _replica, { plog }) =>
        message.type === "accept" && message.position === plog.chosen.position + 2 && plog.acceptedEntry !== null
          ? { ...message, baseBallot: plog.accepted }
          : message,
      ),
  },
  {
    name: "base_not_checked_at_recovery",
    rule: "P13",
    make: () => ({
      afterCrash: (_cluster, { disk }) => {
        if (disk.torn) for (const key of [...disk.keys()]) disk.believeBase(key);
      },
    }),
  },
  { name: "noop_drops_window", rule: "P14, P20", make: dropsRequests },
  {
    name: "forget_tombstone",
    rule: "P24",
    make: () => ({
      afterCrash: (_cluster, { disk, context }) => {
        for (const key of [...disk.keys()]) {
          const { chosen, promised } = disk.load(key, context).plog;
          if (chosen.position > 0 && chosen.tombstone && !isBallot(promised)) disk.forget(key);
        }
      },
    }),
  },
  { name: "wiped_votes", rule: "P29", make: () => ({ votesAfterLoss: true }) },
  {
    name: "read_counts_learner",
    rule: "P18, P30",
    make: () => onMessage((message) => (message.type === "state-reply" ? { ...message, votes: true } : message)),
  },
  { name: "learner_proposes", rule: "P30", make: proposesAsLearner },
];
