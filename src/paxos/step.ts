/**
 * The entry point of the consensus core. `step` takes one input for one key and appends what is to be done to
 * `effects`. It only dispatches: each role has its own file. docs/internals/protocol.md is the specification, with the
 * guarantees and a diagram for each flow.
 *
 * The core leaves three tasks to its host, the node: the poll of the peers before a key gets its vote back (P31), the
 * recovery of positions after a restart (P27, level 3), and the verification of all data (P28).
 */
import { unreachable } from "../base/assert.ts";
import { onAccept, onPrepare } from "./acceptor.ts";
import type { ReplicaId } from "./ballot.ts";
import type { Context } from "./context.ts";
import { drive } from "./drive.ts";
import type { Effects } from "./effects.ts";
import { answerNothingDue } from "./expiry.ts";
import { follow, mustFollow, onForward, onForwardReply } from "./forwarding.ts";
import { hasRoomFor, type KeyInstance, newPending } from "./key-instance.ts";
import { onSubmit } from "./leader.ts";
import { learn, onChosen, onPersisted } from "./learner.ts";
import type { Message } from "./message.ts";
import type { AnyOperation } from "../values/operation.ts";
import type { RequestId } from "./request-list.ts";
import { addOperation, TOO_MANY_WRITES } from "./outcome.ts";
import { onAccepted, onBehind, onPromise, onSubmitRefused } from "./proposer.ts";
import { addRead, answerFromPast, onFetch, onStateQuery, onStateReply } from "./reader.ts";
import { onRestore, type RestoreInput } from "./restore.ts";
import type { Entry } from "./entry.ts";

export type Input =
  | { readonly type: "message"; readonly from: ReplicaId; readonly message: Message }
  /** A client's write. One write reply with `client` answers it. */
  | {
      readonly type: "write";
      readonly client: number;
      readonly request: RequestId;
      readonly operation: AnyOperation;
      readonly deadlineTick: number;
    }
  /** A client's read. One read reply with `client` answers it. It is strong, unless `allowsPast` is set (C7). */
  | { readonly type: "read"; readonly client: number; readonly deadlineTick: number; readonly allowsPast?: boolean }
  /** All records and header updates up to this number (KeyInstance.writes) are durable. */
  | { readonly type: "persisted"; readonly sequence: number }
  /** All peers were polled: this replica can get its vote for the key back (P31). */
  | RestoreInput
  /** Only opens an instance, which then checks an undecided position (P27). `entries` save the host reads. */
  | { readonly type: "open"; readonly entries: readonly Entry[] }
  /** The tick of wakeAtTick has come, or a suspicion has changed. */
  | { readonly type: "tick" };

type WriteInput = Extract<Input, { type: "write" }>;

/** Runs one input for one key. The host has cleared `effects`. */
export function step(context: Context, instance: KeyInstance, input: Input, effects: Effects): void {
  switch (input.type) {
    case "message":
      if (!instance.quarantined) onMessage(context, instance, input.from, input.message, effects);
      break;
    case "write":
      onWrite(instance, input, context, effects);
      break;
    case "read":
      if (input.allowsPast === true && answerFromPast(context, instance, input.client, effects)) break;
      addRead(context, instance, { client: input.client, deadlineTick: input.deadlineTick });
      break;
    case "persisted":
      onPersisted(instance, input.sequence, effects);
      // Only a read waits for this input. A write waits for this replica's own vote, which arrives as a message once
      // its record is durable.
      if (instance.read === null) return;
      break;
    case "restore":
      onRestore(context, instance, input, effects);
      break;
    case "open":
    case "tick":
      break;
    default:
      unreachable(input);
  }
  drive(context, instance, effects);
}

function onWrite(instance: KeyInstance, input: WriteInput, context: Context, effects: Effects): void {
  if (!hasRoomFor(input.operation, instance.operations.length + instance.forwarded.length)) {
    effects.writeReplies.push({ client: input.client, outcome: TOO_MANY_WRITES });
    return;
  }
  const { client, request, operation, deadlineTick } = input;
  if (operation.kind === "expire-due") {
    const outcome = answerNothingDue(context, instance, effects);
    if (outcome !== null) {
      effects.writeReplies.push({ client, outcome });
      return;
    }
  }
  const pending = newPending(client, context.self, request, operation, deadlineTick);
  if (instance.forwarded.length > 0 && mustFollow(context, instance, pending))
    follow(context, instance, pending, effects);
  else addOperation(instance, pending);
}

function onMessage(context: Context, instance: KeyInstance, from: ReplicaId, message: Message, effects: Effects): void {
  switch (message.type) {
    case "prepare":
      onPrepare(context, instance, from, message, effects);
      return;
    case "promise":
      onPromise(context, instance, from, message, effects);
      return;
    case "accept":
      onAccept(context, instance, from, message, effects);
      return;
    case "accepted":
      onAccepted(context, instance, from, message, effects);
      return;
    case "behind":
      onBehind(context, instance, from, message, effects);
      return;
    case "learn":
      learn(context, instance, message.entry, effects);
      return;
    case "chosen":
      onChosen(context, instance, from, message, effects);
      return;
    case "submit":
      onSubmit(context, instance, from, message, effects);
      return;
    case "submit-refused":
      onSubmitRefused(context, instance, message, effects);
      return;
    case "forward":
      onForward(context, instance, from, message, effects);
      return;
    case "forward-reply":
      onForwardReply(context, instance, from, message, effects);
      return;
    case "state-query":
      onStateQuery(context, instance, from, message, effects);
      return;
    case "state-reply":
      onStateReply(context, instance, from, message, effects);
      return;
    case "fetch":
      onFetch(context, instance, from, message, effects);
      return;
    default:
      unreachable(message);
  }
}
