/** Describes messages, records and frames as short lines, for the log of a simulated run. */
import { type FrameVisitor, readFrame } from "../../../src/codec/frame.ts";
import { headOf } from "../../../src/codec/record.ts";
import type { AntiEntropyMessage } from "../../../src/codec/anti-entropy.ts";
import type { Ballot } from "../../../src/paxos/ballot.ts";
import { type Entry, requestsOf } from "../../../src/paxos/entry.ts";
import type { RequestId } from "../../../src/paxos/request-list.ts";
import type { Message } from "../../../src/paxos/message.ts";
import type { WriteOutcome } from "../../../src/values/operation.ts";
import type { Renderer } from "../../../src/sim/trace.ts";

const decoder = new TextDecoder();
const SHOWN_BYTES = 12;

export function renderBallot({ round, replica, incarnation }: Ballot): string {
  return round < 0 ? "nothing" : `${round}.n${replica + 1}.${incarnation}`;
}

function renderRequest({ replica, incarnation, counter }: RequestId): string {
  return `n${replica + 1}.${incarnation}.${counter}`;
}

function renderEntry(entry: Entry | null): string {
  if (entry === null) return "no entry";
  const own = requestsOf(entry).filter(({ position }) => position === entry.position);
  const names = own.map(({ id, refusal }) => (refusal === null ? "" : "!") + renderRequest(id)).join(" ");
  const value = entry.tombstone ? "deleted" : JSON.stringify(decoder.decode(entry.value.subarray(0, SHOWN_BYTES)));
  return `e${entry.position}(${value} version ${entry.version} leader n${entry.leader + 1} [${names}])`;
}

function renderOutcome(outcome: WriteOutcome): string {
  if (outcome.status === "not-applied") return `NOT APPLIED, ${outcome.code}`;
  return outcome.status.toUpperCase();
}

function renderMessage(message: Message): string {
  const key = JSON.stringify(message.key.slice(1));
  return `${message.type} ${key} ${detailsOf(message)}`;
}

function detailsOf(message: Message): string {
  const base = "base" in message && message.base !== null ? `, base ${renderEntry(message.base)}` : "";
  switch (message.type) {
    case "prepare":
      return `${message.position} at ${renderBallot(message.ballot)}${base}`;
    case "promise": {
      const granted = message.granted ? "granted" : `refused for ${renderBallot(message.promised)}`;
      const accepted = `accepted ${renderEntry(message.entry)} at ${renderBallot(message.accepted)}`;
      return `${message.position} at ${renderBallot(message.ballot)}: ${granted}, ${accepted}`;
    }
    case "accept":
      return `${renderEntry(message.entry)} at ${renderBallot(message.ballot)} for n${message.proposer + 1}${base}`;
    case "accepted": {
      const granted = message.granted ? "granted" : `refused for ${renderBallot(message.promised)}`;
      return `${message.position} at ${renderBallot(message.ballot)}: ${granted}`;
    }
    case "behind":
      return `${message.position} (${message.phase}): holds ${message.chosenPosition}`;
    case "learn":
      return renderEntry(message.entry);
    case "chosen":
      return `${message.position} at ${renderBallot(message.ballot)}`;
    case "submit":
      return `${renderEntry(message.entry)} #${message.sequence}${base}`;
    case "submit-refused":
      return `${message.position} #${message.sequence}, chosen ${message.chosenPosition}`;
    case "forward":
      return `${renderRequest(message.request)} ${message.operation.kind} since ${message.since} #${message.sequence}`;
    case "forward-reply":
      return `${renderRequest(message.request)} #${message.sequence}: ${renderOutcome(message.outcome)}`;
    case "state-query":
      return `knows ${message.knownPosition}`;
    case "state-reply": {
      const entry = message.entry === null ? "" : `, ${renderEntry(message.entry)}`;
      const vote = message.votes ? "" : ", no vote";
      return `chosen ${message.chosenPosition}, accepted ${renderBallot(message.accepted)}${entry}${vote}`;
    }
    case "fetch":
      return String(message.position);
  }
}

/** One line for each message of the frame, without heartbeats. */
function renderFrame(payload: Uint8Array, replicas: number): string[] {
  const lines: string[] = [];
  const visitor: FrameVisitor = {
    onWatermark: () => undefined,
    onMessage: (message) => lines.push(renderMessage(message)),
    onControl: (message) => {
      if (message.type === "binding") lines.push(message.bound ? "binds you" : `does not bind you: ${message.reason}`);
    },
    onAntiEntropy: (message) => lines.push(renderAntiEntropy(message)),
    onCollection: (message) => lines.push(JSON.stringify(message)),
    onJoint: (message) => lines.push(JSON.stringify(message.type === "hold" ? { hold: message.commit.id } : message)),
    onBad: (reason) => lines.push(`malformed: ${reason}`),
  };
  readFrame(payload, replicas, visitor);
  return lines;
}

function renderAntiEntropy(message: AntiEntropyMessage): string {
  switch (message.type) {
    case "digests-query":
      return `asks for ${message.count} digests from ${message.first} on`;
    case "digests":
      return `digests from ${message.first} on`;
    case "list-query":
      return `asks for the keys of buckets ${message.first} to ${message.end}, loss ${message.loss}`;
    case "poll-query":
      return `asks for the states of ${message.keys.length} keys, loss ${message.loss}`;
    case "sums-query":
      return `asks for the sums of ${message.buckets.length} buckets, loss ${message.loss}`;
    case "sums":
      return `sends sums${message.open ? ", and may have lost keys" : ""}`;
    case "parts-query":
      return `asks for the keys of ${message.numbers.length} parts, loss ${message.loss}`;
    case "page-query":
      return `asks for a page of stream ${message.stream}, loss ${message.loss}`;
    case "page":
      return `streams ${message.entries.map(({ key, entry }) => `${key.slice(1)} at ${entry.position}`).join(", ")}; rest: ${message.rest}`;
    case "list": {
      const states = message.keys.map(({ key, top, chosenPosition, votes }) => {
        const undecided = top > chosenPosition ? `, up to ${top}` : "";
        return `${key.slice(1)} chosen ${chosenPosition}${undecided}${votes ? "" : ", no vote"}`;
      });
      return `holds ${states.join("; ")}${message.open ? ", and may have lost others" : ""}`;
    }
  }
}

function renderHeader(position: number, header: Uint8Array, replicas: number): string {
  const head = headOf(header, replicas);
  if (head === null) return `record ${position}, which cannot be read`;
  const learner = head.learner ? ", learner" : "";
  if (head.chosen) return `record ${position}: chosen${learner}`;
  const accepted = head.hasEntry ? `accepted at ${renderBallot(head.accepted)}` : "nothing accepted";
  return `record ${position}: promised ${renderBallot(head.promised)}, ${accepted}${learner}`;
}

/** A header does not contain the size of its group, so any replica number is accepted. */
const MOST_REPLICAS = 256;

export const RENDERER: Renderer = {
  frame: renderFrame,
  record: (position, header) => renderHeader(position, header, MOST_REPLICAS),
};
