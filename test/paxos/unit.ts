/**
 * One replica alone, for tests of single rules. The test makes up the messages that it receives, and looks at what it
 * sends before and after its disk has flushed. No oracle watches, because the peers do not exist.
 */
import { type Ballot, NO_BALLOT, ordinaryBallot, type ReplicaId } from "../../src/paxos/ballot.ts";
import type { Envelope } from "../../src/paxos/effects.ts";
import { type Entry, makeEntry } from "../../src/paxos/entry.ts";
import type { AppliedRequest } from "../../src/paxos/request-list.ts";
import type { KeyInstance } from "../../src/paxos/key-instance.ts";
import type { AcceptMessage, Message, PrepareMessage, StateReplyMessage } from "../../src/paxos/message.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../src/values/operation.ts";
import { keyLedBy } from "../verification/model/keys.ts";
import { RETRY_TIMEOUT, RECOVER_TICKS } from "../verification/model/scenario.ts";
import { bytes } from "../verification/model/value-model.ts";
import { type Replica, ModelCluster } from "../verification/model/model-cluster.ts";

export function entryAt(position: number, value: string, leader = 0, requests: readonly AppliedRequest[] = []): Entry {
  return makeEntry(
    { position, tombstone: false, version: position, expiryMs: 0, leader, coveredFrom: 1, value: bytes(value) },
    requests,
  );
}

export const low = ordinaryBallot(1, 1, 1);
export const high = ordinaryBallot(2, 1, 1);

export class Unit {
  readonly cluster: ModelCluster;
  readonly self: Replica;
  readonly key = keyLedBy(0);
  readonly writes: WriteOutcome[] = [];
  readonly reads: ReadOutcome[] = [];
  alarm: string | null = null;
  /** All messages that left, those to itself included. */
  #left: Envelope[] = [];

  constructor(self: ReplicaId = 0) {
    const nothing = (): void => undefined;
    this.cluster = new ModelCluster({
      replicas: 3,
      seed: 3,
      retryTimeoutTicks: RETRY_TIMEOUT,
      recoverTicks: RECOVER_TICKS,
      observer: {
        onStep: (_replica, _instance, _input, effects) => {
          this.alarm ??= effects.alarm;
        },
        onLeave: (_replica, _instance, envelope) => {
          this.#left.push(envelope);
        },
        onDurable: nothing,
        onCrash: nothing,
        onWriteReply: (_replica, _key, _client, outcome) => {
          this.writes.push(outcome);
        },
        onReadReply: (_replica, _key, _client, outcome) => {
          this.reads.push(outcome);
        },
      },
    });
    this.self = this.cluster.replica(self);
  }

  get instance(): KeyInstance {
    return this.cluster.instanceFor(this.self, this.key);
  }

  /** The messages to peers since the last call. */
  sent(): Message[] {
    this.cluster.inFlight = [];
    return this.#left
      .splice(0)
      .filter(({ to }) => to !== this.self.id)
      .map(({ message }) => message);
  }

  /** Delivers a message. Returns what leaves before anything is durable. */
  receive(from: ReplicaId, message: Message): Message[] {
    this.cluster.input(this.self, this.key, { type: "message", from, message });
    return this.sent();
  }

  /** Delivers a message and flushes. Returns all that leaves. */
  receiveAndFlush(from: ReplicaId, message: Message): Message[] {
    const first = this.receive(from, message);
    return [...first, ...this.flush()];
  }

  flush(): Message[] {
    this.cluster.flush(this.self);
    return this.sent();
  }

  ask(operation: Operation | null, ticks = 1000): Message[] {
    const { context } = this.self;
    const deadlineTick = this.cluster.tick + ticks;
    if (operation === null) {
      this.cluster.input(this.self, this.key, { type: "read", client: 1, deadlineTick });
      return this.sent();
    }
    context.lastRequest++;
    const request = { replica: context.self, incarnation: context.incarnation, counter: context.lastRequest };
    this.cluster.input(this.self, this.key, { type: "write", client: 1, request, operation, deadlineTick });
    return this.sent();
  }

  pass(ticks: number): Message[] {
    for (let i = 0; i < ticks; i++) this.cluster.advanceTick();
    return this.sent();
  }

  prepare(position: number, ballot: Ballot, extra: Partial<PrepareMessage> = {}): PrepareMessage {
    return { type: "prepare", key: this.key, position, ballot, baseBallot: NO_BALLOT, base: null, ...extra };
  }

  accept(ballot: Ballot, entry: Entry, extra: Partial<AcceptMessage> = {}): AcceptMessage {
    const { position } = entry;
    return {
      type: "accept",
      key: this.key,
      position,
      ballot,
      entry,
      proposer: 1,
      baseBallot: NO_BALLOT,
      base: null,
      ...extra,
    };
  }

  /** A voter's reply to the last query of this replica. */
  state(extra: Partial<StateReplyMessage> = {}): StateReplyMessage {
    return {
      type: "state-reply",
      key: this.key,
      query: this.instance.read?.query ?? 0,
      votes: true,
      chosenPosition: 0,
      chosenBallot: NO_BALLOT,
      leader: 0,
      accepted: NO_BALLOT,
      proposer: 0,
      entry: null,
      ...extra,
    };
  }

  /** Delivers `entry` as chosen. */
  learn(entry: Entry): void {
    this.receiveAndFlush(1, { type: "learn", key: this.key, entry });
  }
}
