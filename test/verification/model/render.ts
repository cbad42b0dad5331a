/** Describes messages, records, inputs and answers as short lines, for logs. */
import type { Entry } from "../../../src/paxos/entry.ts";
import { requestsOf } from "../../../src/paxos/entry.ts";
import type { RecordWrite } from "../../../src/paxos/effects.ts";
import type { Message } from "../../../src/paxos/message.ts";
import { isTransactional, type Operation, type ReadOutcome, type WriteOutcome } from "../../../src/values/operation.ts";
import type { Input } from "../../../src/paxos/step.ts";
import { ballotName, requestName } from "./oracle.ts";
import { plainResult, text } from "./value-model.ts";

export function renderEntry(entry: Entry | null): string {
  if (entry === null) return "nothing";
  const own = requestsOf(entry).filter((request) => request.position === entry.position);
  const names = own.map((request) => (request.refusal === null ? "" : "!") + requestName(request.id)).join(" ");
  const value = entry.tombstone ? "deleted" : JSON.stringify(text(entry.value).slice(0, 12));
  return `e${entry.position}(${value} v${entry.version} L${entry.leader} [${names}])`;
}

export function renderMessage(message: Message): string {
  const based = "base" in message && message.base !== null ? ` base ${renderEntry(message.base)}` : "";
  switch (message.type) {
    case "prepare":
      return `prepare ${message.position} ${ballotName(message.ballot)}${based}`;
    case "promise":
      return `promise ${message.position} ${ballotName(message.ballot)} ${message.granted ? "granted" : `refused (${ballotName(message.promised)})`} accepted ${ballotName(message.accepted)} ${renderEntry(message.entry)}`;
    case "accept":
      return `accept ${ballotName(message.ballot)} ${renderEntry(message.entry)} for ${message.proposer}${based}`;
    case "accepted":
      return `accepted ${message.position} ${ballotName(message.ballot)} ${message.granted ? "granted" : `refused (${ballotName(message.promised)})`}`;
    case "behind":
      return `behind ${message.chosenPosition} at ${message.phase} ${message.position}`;
    case "learn":
      return `learn ${renderEntry(message.entry)}`;
    case "chosen":
      return `chosen ${message.position} ${ballotName(message.ballot)}`;
    case "submit":
      return `submit ${renderEntry(message.entry)}${based}`;
    case "submit-refused":
      return `submit-refused ${message.position} (${ballotName(message.promised)})`;
    case "forward":
      return `forward ${requestName(message.request)} ${message.operation.kind} since ${message.since} #${message.sequence}`;
    case "forward-reply":
      return `forward-reply ${requestName(message.request)} ${renderWrite(message.outcome)}`;
    case "state-query":
      return `state-query #${message.query % 2 ** 40}`;
    case "state-reply":
      return `state-reply #${message.query % 2 ** 40} chosen ${message.chosenPosition} accepted ${ballotName(message.accepted)}${message.votes ? "" : " no vote"}${message.entry === null ? "" : " with entry"}`;
    case "fetch":
      return `fetch ${message.position}`;
  }
}

export function renderRecord(write: RecordWrite): string {
  if (write.chosen) return `record chosen ${renderEntry(write.entry)}`;
  return `record ${write.position} promised ${ballotName(write.promised)} accepted ${ballotName(write.accepted)} ${renderEntry(write.entry)}`;
}

export function renderOperation(operation: Operation | null): string {
  if (operation === null) return "read";
  const value = "value" in operation ? ` ${JSON.stringify(text(operation.value).slice(0, 12))}` : "";
  const delta = operation.kind === "add" ? ` ${operation.delta}` : "";
  const condition =
    operation.kind === "set" && operation.condition.kind !== "none" ? ` if ${operation.condition.kind}` : "";
  const expiry = "expiryMs" in operation && operation.expiryMs !== 0 ? ` until ${operation.expiryMs}` : "";
  return `${operation.kind}${value}${delta}${condition}${expiry}`;
}

export function renderWrite(outcome: WriteOutcome): string {
  switch (outcome.status) {
    case "ok":
      return `OK at ${outcome.position} (${plainResult(outcome.result)})`;
    case "failed":
      return `FAILED ${outcome.reason}`;
    case "not-applied":
      return `NOT APPLIED ${outcome.code}`;
    case "unknown":
      return "UNKNOWN";
  }
}

export function renderRead(outcome: ReadOutcome): string {
  if (outcome.status === "refused") return `REFUSED ${outcome.code}`;
  return outcome.found
    ? `${JSON.stringify(text(outcome.value).slice(0, 12))} at ${outcome.position}`
    : `absent at ${outcome.position}`;
}

export function renderInput(input: Input): string {
  switch (input.type) {
    case "message":
      return `${input.from}: ${renderMessage(input.message)}`;
    case "write":
      return `client ${input.client} ${isTransactional(input.operation) ? input.operation.kind : renderOperation(input.operation)}`;
    case "read":
      return `client ${input.client} read`;
    case "persisted":
      return `persisted ${input.sequence}`;
    case "restore":
      return `votes from position ${input.votesFrom} after loss ${input.loss}`;
    case "tick":
    case "open":
      return input.type;
  }
}
