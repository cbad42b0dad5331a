/**
 * Mutants of the rules about votes, the fast ballot, reads and requests. Those about bases, restarts and losses are in
 * loss-mutants.ts. Every mutant must be caught: a search that misses one proves nothing.
 */
import { isBallot, isFastBallot, NO_BALLOT, sameBallot, fastBallot } from "../../../src/paxos/ballot.ts";
import { HandoffLog } from "../../../src/paxos/handoffs.ts";
import type { Message, StateReplyMessage } from "../../../src/paxos/message.ts";
import { leaderOf } from "../../../src/paxos/plog.ts";
import { countVotes, hasVote, majorityOf } from "../../../src/paxos/quorum.ts";
import { LOSS_MUTANTS } from "./loss-mutants.ts";
import {
  type Mutant,
  forgeVotes,
  clearVote,
  onInstance,
  onMessage,
  ownState,
  pendingOperations,
} from "./mutant-hooks.ts";
import { plainRead } from "../../support/read-outcome.ts";

const votes: readonly Mutant[] = [
  {
    name: "promise_not_durable",
    rule: "P2",
    byConsequences: true,
    make: () => ({ leavesEarly: (replica, { to, message }) => message.type === "promise" && to !== replica.id }),
  },
  {
    name: "accept_not_durable",
    rule: "P2",
    byConsequences: true,
    make: () => ({ leavesEarly: (replica, { to, message }) => message.type === "accepted" && to !== replica.id }),
  },
  {
    name: "own_vote_early",
    rule: "P11",
    byConsequences: true,
    make: () => ({ leavesEarly: (replica, { to }) => to === replica.id }),
  },
  {
    name: "state_not_durable",
    rule: "P2, P18",
    byConsequences: true,
    make: () =>
      onInstance((instance) => {
        const last = instance.pendingAccepts[instance.pendingAccepts.length - 1];
        if (last !== undefined) instance.durableAccept = last;
      }),
  },
  { name: "dup_votes", rule: "P5", make: () => forgeVotes((from, replica) => from !== replica.id, 1) },
  { name: "majority_of_one", rule: "P11", make: () => forgeVotes((from, replica) => from === replica.id, 4) },
  {
    name: "late_lowers_promise",
    rule: "P5",
    make: () =>
      onMessage((message, _replica, instance) => {
        if (message.type === "prepare" && message.position === instance.plog.chosen.position + 1)
          instance.plog.promised = NO_BALLOT;
        return message;
      }),
  },
  {
    name: "accept_below_promise",
    rule: "P1",
    make: () =>
      onMessage((message, _replica, instance) => {
        const low =
          message.type === "accept" &&
          message.ballot.round > 0 &&
          message.position === instance.plog.chosen.position + 1;
        if (low) instance.plog.promised = NO_BALLOT;
        return message;
      }),
  },
  {
    name: "ignore_accepted",
    rule: "P11",
    make: () =>
      onMessage((message) => (message.type === "promise" ? { ...message, accepted: NO_BALLOT, entry: null } : message)),
  },
  {
    name: "first_accepted",
    rule: "P11",
    make: () =>
      onMessage((message, _replica, instance) =>
        message.type === "promise" && instance.round?.bestEntry
          ? { ...message, accepted: NO_BALLOT, entry: null }
          : message,
      ),
  },
  {
    name: "behind_as_empty",
    rule: "P4",
    make: () =>
      onMessage((message, replica, instance, from, cluster) => {
        if (message.type === "prepare" && instance.plog.chosen.position >= message.position) {
          const { key, position, ballot } = message;
          const empty = { promised: ballot, accepted: NO_BALLOT, entry: null, chosenPosition: position - 1 };
          cluster.forge(replica.id, from, { type: "promise", key, position, ballot, granted: true, ...empty });
        }
        return message;
      }),
  },
  { name: "ballot_reused", rule: "section 1", make: () => ({ keepsIncarnation: true }) },
];

const fastBallotOnly: readonly Mutant[] = [
  {
    name: "fast_ballot_twice",
    rule: "P7",
    make: () =>
      onInstance((instance, { context }, input) => {
        const asks = input.type === "write" || (input.type === "message" && input.message.type === "submit");
        if (!asks || !sameBallot(instance.plog.accepted, fastBallot(context.self, context.incarnation))) return;
        clearVote(instance);
        instance.fastBallotUsedAt = 0;
        instance.round = null;
      }),
  },
  {
    name: "used_flag_cleared",
    rule: "P7",
    make: () =>
      onInstance((instance, { context }, input) => {
        const own = fastBallot(context.self, context.incarnation);
        if (input.type !== "write" || !sameBallot(instance.plog.accepted, own) || instance.pendingAccepts.length === 0)
          return;
        clearVote(instance);
        instance.fastBallotUsedAt = 0;
        instance.round = null;
      }),
  },
  {
    name: "fast_ballot_after_promise",
    rule: "P7",
    make: () =>
      onInstance((instance) => {
        const { plog } = instance;
        if (instance.round === null && plog.promised.round > 0 && !isBallot(plog.accepted)) plog.promised = NO_BALLOT;
      }),
  },
  {
    name: "fast_ballot_without_leader",
    rule: "P9",
    make: () => ({
      afterStep: (cluster, replica, instance, input) => {
        const { round } = instance;
        if (input.type !== "message" || input.message.type !== "accepted" || round === null) return;
        const leader = leaderOf(instance.key, instance.plog.chosen, cluster.replicas.length);
        const enough = countVotes(round.votes) >= majorityOf(cluster.replicas.length);
        if (enough && !hasVote(round.votes, leader)) cluster.forge(leader, replica.id, input.message);
      },
    }),
  },
  {
    name: "fast_ballot_overwritten",
    rule: "P3",
    make: () =>
      onMessage((message, _replica, instance) => {
        const open = message.type === "accept" && message.position === instance.plog.chosen.position + 1;
        const other = open && !sameBallot(message.ballot, instance.plog.accepted) && isFastBallot(message.ballot);
        if (other && isFastBallot(instance.plog.accepted)) clearVote(instance);
        return message;
      }),
  },
  {
    name: "notice_for_any_fast_ballot",
    rule: "P13",
    make: () =>
      onMessage((message, _replica, instance) =>
        message.type === "chosen" && isFastBallot(message.ballot) && isFastBallot(instance.plog.accepted)
          ? { ...message, ballot: instance.plog.accepted }
          : message,
      ),
  },
  {
    name: "chosen_without_ballot",
    rule: "P13",
    make: () =>
      onMessage((message, _replica, instance) =>
        message.type === "chosen" && isBallot(instance.plog.accepted)
          ? { ...message, ballot: instance.plog.accepted }
          : message,
      ),
  },
];

const reads: readonly Mutant[] = [
  {
    name: "read_ignores_accepted",
    rule: "P19",
    make: () =>
      onMessage((message) => (message.type === "state-reply" ? { ...message, accepted: NO_BALLOT } : message)),
  },
  {
    name: "read_one_replica",
    rule: "P18",
    make: () => ({
      onSend: (cluster, replica, { to, message }) => {
        if (message.type === "state-query") {
          cluster.forge(to, replica.id, ownState(replica, cluster.instanceFor(replica, message.key), message.query));
        }
        return message;
      },
    }),
  },
  {
    name: "read_old_state",
    rule: "P18",
    make: () => {
      const old = new Map<string, StateReplyMessage>();
      return {
        onSend: (_cluster, replica, { to, message }): Message => {
          if (message.type !== "state-reply") return message;
          const name = `${replica.id} ${to} ${message.key}`;
          const earlier = old.get(name) ?? message;
          old.set(name, message);
          return { ...earlier, query: message.query };
        },
      };
    },
  },
  {
    name: "read_fast_ballot_without_leader",
    rule: "P20",
    make: () =>
      onMessage((message, _replica, _instance, from) =>
        message.type === "state-reply" ? { ...message, leader: from } : message,
      ),
  },
  {
    name: "expired_by_local_clock",
    rule: "P25",
    make: () => ({
      afterStep: (cluster, replica, instance) => {
        const { position } = instance.plog.chosen;
        for (const { client } of instance.expiredReads.splice(0)) {
          const absent = plainRead({
            status: "ok",
            found: false,
            value: new Uint8Array(0),
            version: 0,
            expiryMs: 0,
            position,
          });
          cluster.options.observer.onReadReply?.(replica, instance.key, client, absent);
        }
      },
    }),
  },
];

const requests: readonly Mutant[] = [
  {
    name: "retry_without_id",
    rule: "P14",
    make: () =>
      onInstance((instance) => {
        for (const pending of pendingOperations(instance)) pending.since = 0;
      }),
  },
  {
    name: "window_ignored",
    rule: "P14",
    make: () =>
      onInstance((instance, _replica, input) => {
        let covered = instance.plog.chosen.coveredFrom;
        if (input.type === "message") {
          const { message } = input;
          if ("entry" in message) covered = Math.max(covered, message.entry?.coveredFrom ?? 0);
          if ("base" in message) covered = Math.max(covered, message.base?.coveredFrom ?? 0);
        }
        for (const pending of pendingOperations(instance))
          if (pending.since > 0) pending.since = Math.max(pending.since, covered);
      }),
  },
  {
    name: "forward_without_since",
    rule: "P16",
    make: () => ({
      onSend: (_cluster, _replica, { message }) => (message.type === "forward" ? { ...message, since: 0 } : message),
    }),
  },
  {
    name: "forward_taken_twice",
    rule: "P16",
    make: () =>
      onInstance((_instance, { context }) => {
        for (let peer = 0; peer < context.replicas; peer++) context.handoffsTaken[peer] = new HandoffLog();
      }),
  },
  {
    name: "not_applied_forwarded",
    rule: "P16",
    make: () =>
      onInstance((instance) => {
        for (const pending of instance.operations) if (pending.proposeHere) pending.forwardedTo = -1;
      }),
  },
  {
    name: "not_applied_although_proposed",
    rule: "P12",
    make: () =>
      onInstance((instance) => {
        for (const pending of instance.operations) pending.lastProposed = 0;
      }),
  },
];

export const MUTANTS: readonly Mutant[] = [...votes, ...fastBallotOnly, ...reads, ...requests, ...LOSS_MUTANTS];
