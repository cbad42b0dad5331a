/**
 * Scripted scenarios for tests of the core. The test controls every event. The log has one line for each message,
 * record and answer, in order. The oracle checks scenarios too.
 */
import type { Key } from "../../../src/base/key.ts";
import type { KeyInstance } from "../../../src/paxos/key-instance.ts";
import type { Message } from "../../../src/paxos/message.ts";
import type { Condition, Operation } from "../../../src/values/operation.ts";
import type { Input } from "../../../src/paxos/step.ts";
import { keyLedBy } from "./keys.ts";
import { Oracle } from "./oracle.ts";
import { renderMessage, renderOperation, renderRead, renderRecord, renderWrite } from "./render.ts";
import { bytes } from "./value-model.ts";
import { type SentMessage, type Observer, type Replica, type MutantHooks, ModelCluster } from "./model-cluster.ts";

export const RETRY_TIMEOUT = 10;
export const RECOVER_TICKS = 200;
/** Wall clock at tick 0, as in model-cluster.ts. */
export const WALL_MS = 1_000_000;

export function set(value: string, extra: { expiryMs?: number; condition?: Condition } = {}): Operation {
  const { expiryMs = 0, condition = { kind: "none" } } = extra;
  return { kind: "set", value: bytes(value), expiryMs, condition, returnOld: false };
}

type Which = (message: Message, flight: SentMessage) => boolean;

export class Scenario {
  readonly cluster: ModelCluster;
  readonly oracle: Oracle;
  readonly key: Key;
  readonly lines: string[] = [];
  /** Answers by client number, rendered. */
  readonly answers = new Map<number, string>();
  #nextClient = 1;
  /** Messages between replicas by type, and durable records, since the last `count()`. */
  #messages = new Map<string, number>();
  #records = 0;

  constructor(replicas = 3, leader = 0, hooks: MutantHooks = {}) {
    this.oracle = new Oracle(replicas);
    this.key = keyLedBy(leader, replicas);
    this.cluster = new ModelCluster({
      replicas,
      seed: 7,
      retryTimeoutTicks: RETRY_TIMEOUT,
      recoverTicks: RECOVER_TICKS,
      observer: this.#observer(),
      hooks,
    });
    this.oracle.tickOf = () => this.cluster.tick;
  }

  #observer(): Observer {
    const { oracle, lines } = this;
    return {
      onStep: (replica, instance, input, effects) => oracle.onStep(replica, instance, input, effects),
      onLeave: (replica, instance, envelope) => {
        if (envelope.to !== replica.id) {
          const { message } = envelope;
          lines.push(`${replica.id} -> ${envelope.to}: ${renderMessage(message)}`);
          this.#messages.set(message.type, (this.#messages.get(message.type) ?? 0) + 1);
        }
        oracle.onLeave(replica, instance, envelope);
      },
      onDurable: (replica, batch) => {
        for (const write of batch.writes) lines.push(`${replica.id} disk: ${renderRecord(write)}`);
        this.#records += batch.writes.length;
        oracle.onDurable(replica, batch);
      },
      onCrash: (replica) => {
        lines.push(`${replica.id} restarts`);
        oracle.onCrash(replica);
      },
      onWriteReply: (replica, key, client, outcome) => {
        this.#answer(client, renderWrite(outcome));
        oracle.onWriteReply(replica, key, client, outcome);
      },
      onReadReply: (replica, key, client, outcome) => {
        this.#answer(client, renderRead(outcome));
        oracle.onReadReply(replica, key, client, outcome);
      },
    };
  }

  #answer(client: number, text: string): void {
    this.lines.push(`client ${client}: ${text}`);
    this.answers.set(client, text);
  }

  replica(id: number): Replica {
    return this.cluster.replica(id);
  }

  instance(id: number): KeyInstance {
    return this.cluster.instanceFor(this.replica(id), this.key);
  }

  /** Begins operations of clients in one turn of a replica; null = read. Returns the number of the first client. */
  invoke(id: number, ...operations: (Operation | null)[]): number {
    return this.invokeFor(id, 1000, ...operations);
  }

  invokeFor(id: number, ticks: number, ...operations: (Operation | null)[]): number {
    const first = this.#nextClient;
    const inputs = operations.map((operation) => this.#input(this.replica(id), operation, ticks));
    this.cluster.input(this.replica(id), this.key, ...inputs);
    return first;
  }

  #input(replica: Replica, operation: Operation | null, ticks: number): Input {
    const client = this.#nextClient++;
    this.lines.push(`client ${client} at ${replica.id}: ${renderOperation(operation)}`);
    return this.oracle.begin(replica, this.key, client, operation, this.cluster.tick + ticks);
  }

  /** Delivers all messages in order and flushes all disks until nothing is left to do. No time passes. */
  run(): this {
    return this.runWithout([]);
  }

  flush(id?: number): boolean {
    let some = false;
    for (const replica of this.cluster.replicas) {
      if ((id !== undefined && replica.id !== id) || replica.queue.length === 0) continue;
      this.cluster.flush(replica);
      some = true;
    }
    return some;
  }

  /** Delivers the selected messages once, but not those that they cause. */
  deliver(which: Which): number {
    const selected = this.take(which);
    for (const flight of selected) this.cluster.deliver(flight);
    return selected.length;
  }

  /** Removes the selected messages from the network, to deliver them later or never. */
  take(which: Which): SentMessage[] {
    const selected = this.cluster.inFlight.filter((flight) => which(flight.message, flight));
    this.cluster.inFlight = this.cluster.inFlight.filter((flight) => !selected.includes(flight));
    return selected;
  }

  lose(which: Which): number {
    const lost = this.take(which);
    for (const { from, to, message } of lost) this.lines.push(`${from} -x ${to}: ${renderMessage(message)}`);
    return lost.length;
  }

  /** Lets time pass. Messages from or to `cut` are lost. */
  advance(ticks: number, cut: readonly number[] = []): this {
    for (let i = 0; i < ticks; i++) {
      this.cluster.advanceTick();
      this.runWithout(cut);
    }
    return this;
  }

  /** Lets time pass with a delay for each message, as in a slow network or behind large values. */
  advanceSlowly(ticks: number, delayTicks: number): this {
    const delayed: { readonly flight: SentMessage; readonly atTick: number }[] = [];
    for (let i = 0; i < ticks; i++) {
      this.cluster.advanceTick();
      while (this.flush());
      for (const flight of this.take(() => true)) delayed.push({ flight, atTick: this.cluster.tick + delayTicks });
      while ((delayed[0]?.atTick ?? Number.MAX_SAFE_INTEGER) <= this.cluster.tick) {
        const next = delayed.shift();
        if (next !== undefined) this.cluster.deliver(next.flight);
      }
    }
    return this;
  }

  /** Like `run`, but messages from or to `cut` are lost. */
  runWithout(cut: readonly number[]): this {
    for (let i = 0; i < 10_000; i++) {
      this.cluster.inFlight = this.cluster.inFlight.filter(({ from, to }) => !cut.includes(from) && !cut.includes(to));
      const flight = this.cluster.inFlight.shift();
      if (flight !== undefined) this.cluster.deliver(flight);
      else if (!this.flush()) return this;
    }
    throw new Error("the scenario does not end: messages cause each other in a loop");
  }

  /** All replicas suspect each other, or none does. */
  suspectAll(suspected: boolean): this {
    for (const replica of this.cluster.replicas) {
      for (const { id } of this.cluster.replicas) this.cluster.setSuspected(replica, id, suspected);
    }
    return this;
  }

  crash(id: number, flushed = 0): this {
    this.cluster.crash(this.replica(id), flushed, false);
    this.cluster.announceIncarnation(this.replica(id));
    return this;
  }

  suspect(id: number): this {
    for (const replica of this.cluster.replicas) this.cluster.setSuspected(replica, id, true);
    return this;
  }

  /** From now on Accept goes to all peers at once, as after answers that came late (P8). */
  askAll(): this {
    for (const { context } of this.cluster.replicas) context.leavesOut = false;
    return this;
  }

  /** Messages by type and records since the last call. */
  count(): { messages: Record<string, number>; records: number } {
    const counted = { messages: Object.fromEntries(this.#messages), records: this.#records };
    this.#messages = new Map();
    this.#records = 0;
    return counted;
  }

  /** The lines since the last call. */
  takeLog(): string {
    return this.lines.splice(0).join("\n");
  }
}
