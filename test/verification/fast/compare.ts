/**
 * Compares the fast path with its specification: each fast step with `step`, each row with `decodeMessage`, and each loaded
 * flight with `loadPLog`. A difference throws. Every simulated cluster turns the comparison on.
 */
import { inspect } from "node:util";
import { ByteWriter, joinPieces } from "../../../src/base/cursor.ts";
import { loadPLog, stateOf } from "../../../src/codec/key-records.ts";
import { decodeMessage, encodeMessage } from "../../../src/codec/message.ts";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../../src/codec/record.ts";
import { NO_BALLOT, type ReplicaId } from "../../../src/paxos/ballot.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { Effects, type Envelope, type RecordWrite } from "../../../src/paxos/effects.ts";
import { GENESIS } from "../../../src/paxos/entry.ts";
import { HandoffLog } from "../../../src/paxos/handoffs.ts";
import { countsAsLive, isIdle, type KeyInstance } from "../../../src/paxos/key-instance.ts";
import { onPersisted } from "../../../src/paxos/learner.ts";
import { type Notice, needsAnswer } from "../../../src/paxos/message.ts";
import { leaderOf } from "../../../src/paxos/plog.ts";
import { Space } from "../../../src/paxos/space/space.ts";
import { type Input, step } from "../../../src/paxos/step.ts";
import { type FastHost, FastPath } from "../../../src/replica/fast/fast-path.ts";
import type { Flight } from "../../../src/replica/fast/flight.ts";
import { type FastOutput, type FlightRecord, writeVote } from "../../../src/replica/fast/output.ts";
import { INPUT, Row } from "../../../src/replica/fast/row.ts";
import { FastSteps } from "../../../src/replica/fast/steps.ts";
import type { LoadedKey } from "../../../src/storage/store.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import { atEndOfFile } from "../../support/end-of-file.ts";

/** Node's own comparison would double the time of a simulation. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((one, at) => isSame(one, b[at]));
  let fields = 0;
  for (const name in a) {
    const one = a[name as keyof object];
    const other = b[name as keyof object];
    if (one !== other && !isSame(one, other)) return false;
    fields++;
  }
  return fields === Object.keys(b).length;
}

function expectSame(what: string, fast: object, general: object): void {
  if (isSame(fast, general)) return;
  const name =
    Object.keys({ ...fast, ...general }).find((one) => !isSame(Reflect.get(fast, one), Reflect.get(general, one))) ??
    "";
  const show = (whole: object): string =>
    inspect(Reflect.get(whole, name), { depth: 4, compact: true, breakLength: Number.POSITIVE_INFINITY });
  throw new Error(`FAST PATH: ${what} differs in ${name}: ${show(fast)} instead of ${show(general)}`);
}

/** Keeps what a fast step puts out. */
class Recorder implements FastOutput {
  readonly sent: { to: ReplicaId; awaits: boolean; out: ByteWriter; notice: Notice | null }[] = [];
  readonly records: Parameters<FastOutput["record"]>[] = [];

  frameFor(to: ReplicaId, awaits: boolean, notice: Notice | null = null): ByteWriter {
    const out = new ByteWriter(64);
    this.sent.push({ to, awaits, out, notice });
    return out;
  }

  notify(to: ReplicaId, notice: Notice): void {
    encodeMessage(this.frameFor(to, false, notice), notice);
  }

  record(record: FlightRecord, header: Uint8Array, isNew: boolean): void {
    this.records.push([record, header.slice(), isNew]);
  }

  messages() {
    return this.sent.map(({ to, awaits, out }) => ({ to, awaits, bytes: joinPieces(out.pieces()) }));
  }

  replay(output: FastOutput): void {
    for (const record of this.records) output.record(...record);
    for (const { to, awaits, out, notice } of this.sent) {
      if (notice === null) output.frameFor(to, awaits)?.bytes(out.view());
      else output.notify(to, notice);
    }
  }
}

function messagesOf(envelopes: readonly Envelope[]) {
  const recorder = new Recorder();
  for (const { to, message } of envelopes) encodeMessage(recorder.frameFor(to, needsAnswer(message)), message);
  return recorder.messages();
}

function recordsOf(instance: KeyInstance, { persist, updateHeaderAt: position }: Effects) {
  const { chosen, chosenBallot, learner, votesFrom, loss } = instance.plog;
  const update: RecordWrite = {
    position,
    floor: position,
    promised: NO_BALLOT,
    accepted: chosenBallot,
    entry: chosen,
    proposer: 0,
    chosen: true,
    baseHash: 0,
    learner,
    votesFrom,
    loss,
    live: countsAsLive(instance, chosen),
    expiryMs: chosen.expiryMs,
  };
  return (position > 0 ? [update, ...persist] : persist).map((write) => {
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(write, header, true, instance.key);
    return { entry: write.entry, position: write.position, floor: write.floor, header, isNew: write !== update };
  });
}

/** Resets what can have no effect any more: facts about decided positions, and deadlines of answered requests. */
function withoutPast(instance: KeyInstance): KeyInstance {
  const { position } = instance.plog.chosen;
  instance.pendingAccepts.splice(0, instance.pendingAccepts.filter((one) => one.position <= position).length);
  if (instance.durableAccept.position <= position)
    instance.durableAccept = { sequence: 0, position: 0, accepted: NO_BALLOT, proposer: 0 };
  if (instance.fastBallotUsedAt <= position) instance.fastBallotUsedAt = 0;
  if (instance.highestRoundPosition <= position) instance.highestRoundPosition = instance.highestRound = 0;
  if (instance.operations.length === 0) instance.nextDeadlineTick = Number.MAX_SAFE_INTEGER;
  if (instance.read === null) instance.nextReadDeadlineTick = Number.MAX_SAFE_INTEGER;
  return instance;
}

/** Numbers of the Submits that the fast step has taken as new. */
let taken: number[] = [];

/** `step` finds a Submit new only if the fast step has asked the real log, and found it new. */
class TakenLog extends HandoffLog {
  override take(sequence: number): boolean {
    return taken.pop() === sequence;
  }
}
const TAKEN_LOGS = [0, 1, 2].map(() => new TakenLog());

function generalStep(context: Context, instance: KeyInstance, input: Input | null, wakeTick: number) {
  const effects = new Effects();
  const before = instance.plog.chosen;
  if (input !== null) step(context, instance, input, effects);
  const after = instance.plog.chosen;
  return {
    sent: messagesOf(effects.send),
    votes: messagesOf(effects.sendWhenDurable),
    records: recordsOf(instance, effects),
    replies: [...effects.writeReplies, ...effects.readReplies],
    changes: after.version === before.version ? [] : [{ key: instance.key, before, after }],
    wakeTick: input === null ? wakeTick : effects.wakeAtTick,
    isIdle: isIdle(instance),
    top: [after.position, leaderOf(instance.key, after, context.replicas)],
    isUnusual: effects.alarm !== null || effects.erase || effects.restored || effects.isBlocked || taken.length > 0,
  };
}

const numbersOf = ({ lastQuery, lastRequest, lateVoters, handoffsSent }: Context) => ({
  lastQuery,
  lastRequest,
  lateVoters,
  handoffsSent,
});

/** A step that declines must have no effect at all. */
function comparedStep(steps: FastSteps, flight: Flight, row: Row, run: () => boolean): boolean {
  const { context, output, effects, changes } = steps;
  // The general step must find the window as the fast one did, so the latter's bytes are counted afterwards.
  const { space } = context;
  let proposedBytes = 0;
  const copy = { ...context, handoffsSent: [...context.handoffsSent], handoffsTaken: TAKEN_LOGS };
  const instance = flight.toInstance(context);
  const { wakeTick } = flight;
  const [writes, reads, changed] = [effects.writeReplies.length, effects.readReplies.length, changes.length];
  const [recorder, votes] = [new Recorder(), new Recorder()];
  taken = [];
  steps.output = recorder;
  space.onProposed = (bytes) => void (proposedBytes += bytes);
  const isFast = run();
  space.onProposed = Space.prototype.onProposed;
  steps.output = output;
  for (const [record] of recorder.records) if (record.proposer !== -1) writeVote(votes, record);
  const fast = {
    sent: recorder.messages(),
    votes: votes.messages(),
    records: recorder.records.map(([{ entry, position }, header, isNew]) => ({
      entry,
      position,
      floor: flight.position,
      header,
      isNew,
    })),
    replies: [...effects.writeReplies.slice(writes), ...effects.readReplies.slice(reads)],
    changes: changes.slice(changed),
    wakeTick: flight.wakeTick,
    isIdle: flight.isIdle(),
    top: [flight.position, flight.leader],
    isUnusual: false,
  };
  const input = row.toInput();
  const what = `${isFast ? "" : "declined "}${input.type === "message" ? input.message.type : input.type}`;
  expectSame(what, fast, generalStep(copy, instance, isFast ? input : null, wakeTick));
  expectSame(`the state after ${what}`, flight.toInstance(context), withoutPast(instance));
  expectSame(`the context after ${what}`, numbersOf(context), numbersOf(copy));
  space.onProposed(proposedBytes);
  recorder.replay(output);
  return isFast;
}

function compareLoad({ context, ranges }: FastHost, flight: Flight, records: LoadedKey): void {
  const { key, position, leader, chosenBallot } = flight;
  const absent = ranges.absentAs(key, flight.range);
  const state = { chosenPosition: position, chosenBallot, leader, accepted: NO_BALLOT, proposer: 0, votes: true };
  expectSame("a loaded header", state, stateOf(key, records, context, absent) ?? {});
  if (flight.needsEntry)
    expectSame(
      "a loaded key",
      { kind: "ready", plog: flight.toInstance(context).plog },
      loadPLog(records, context, absent),
    );
  // The flight has not read its entry, but `step` needs one.
  else if (records.slots > 0) flight.chosen = { ...GENESIS, position, leader };
}

let isOn = false;

/** Noted before any test runs, because a mutant can be in place when the comparison begins. */
const ORIGINALS = [HandoffLog.prototype, FastSteps.prototype, FastPath.prototype, Row].map(
  (target) => [target, Object.getOwnPropertyDescriptors(target)] as const,
);

function stopComparing(): void {
  isOn = false;
  for (const [target, members] of ORIGINALS) Object.defineProperties(target, members);
}

/** Lasts until the file of tests or the process ends. */
export function compareFastSteps(): void {
  if (isOn) return;
  isOn = true;
  atEndOfFile(stopComparing);
  replaced(
    HandoffLog.prototype,
    "take",
    (take) =>
      function (this: HandoffLog, sequence) {
        const isNew = take.call(this, sequence);
        taken = isNew ? [sequence] : [];
        return isNew;
      },
  );
  replaced(
    FastSteps.prototype,
    "step",
    (fastStep) =>
      function (this: FastSteps, flight, row) {
        return comparedStep(this, flight, row, () => fastStep.call(this, flight, row));
      },
  );
  replaced(
    FastSteps.prototype,
    "isDisturbed",
    (isDisturbed) =>
      function (this: FastSteps, flight) {
        if (isDisturbed.call(this, flight)) return true;
        const tick = Object.assign(new Row(INPUT, flight.key, -1), { input: { type: "tick" } });
        if (flight.isOpen) comparedStep(this, flight, tick, () => true);
        return false;
      },
  );
  replaced(
    FastPath.prototype,
    "load",
    (load) =>
      function (this: FastPath, flight, records) {
        const isOpen = load.call(this, flight, records);
        if (isOpen) compareLoad(this.host, flight, records);
        return isOpen;
      },
  );
  replaced(
    FastPath.prototype,
    "onDurable",
    (onDurable) =>
      function (this: FastPath, record) {
        const { flight, sequence } = record;
        const instance = flight.isOpen ? flight.toInstance(this.host.context) : null;
        onDurable.call(this, record);
        if (instance === null) return;
        onPersisted(instance, sequence, new Effects());
        expectSame("the state after a flush", flight.toInstance(this.host.context), withoutPast(instance));
      },
  );
  replaced(Row, "read", (read) => (reader, from, replicas) => {
    const at = reader.position;
    const row = read(reader, from, replicas);
    if (row === null) return null;
    const end = reader.position;
    reader.rewind(at);
    const message = decodeMessage(reader, replicas);
    expectSame(
      "a row",
      { input: row.toInput(), end },
      { input: { type: "message", from, message }, end: reader.position },
    );
    return row;
  });
}
