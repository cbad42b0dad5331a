/**
 * Copies and names replicas of the model cluster. A step on a copy does not change the original. Two replicas get the
 * same name if they behave alike from then on. For that, ticks and sequence numbers are made relative first, because
 * the core only compares them.
 */
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import type { Context } from "../../../src/paxos/context.ts";
import { HandoffLog } from "../../../src/paxos/handoffs.ts";
import type { KeyInstance, PendingOperation, PendingRead, ReadRound, Round } from "../../../src/paxos/key-instance.ts";
import type { Replica } from "../model/model-cluster.ts";

/** The present tick of every normalised state. */
export const BASE_TICK = 1000;
/** A tick that no search reaches. It is not made relative. */
export const NEVER_TICK = 1_000_000;
/** Older ticks are equivalent, because the core compares no longer ages. */
const LONG_AGO = 300;

/** The core uses random numbers only for the times of its pauses, and the search tries all times. */
class FixedRandom extends Random {
  override below(): number {
    return 0;
  }

  override chance(): boolean {
    return false;
  }
}

export const FIXED_RANDOM: Random = new FixedRandom(1);

/** A log that can be copied. */
export class CopiedHandoffs extends HandoffLog {
  readonly taken: number[] = [];

  override take(sequence: number): boolean {
    const taken = super.take(sequence);
    if (taken) this.taken.push(sequence);
    return taken;
  }

  copy(): CopiedHandoffs {
    const copy = new CopiedHandoffs();
    for (const sequence of this.taken) copy.take(sequence);
    return copy;
  }
}

function copyHandoffs(log: HandoffLog): HandoffLog {
  return log instanceof CopiedHandoffs ? log.copy() : new CopiedHandoffs();
}

function copyContext(context: Context): Context {
  return {
    ...context,
    suspected: [...context.suspected],
    peerOrder: [...context.peerOrder],
    peerIncarnations: [...context.peerIncarnations],
    handoffsSent: [...context.handoffsSent],
    handoffsTaken: context.handoffsTaken.map(copyHandoffs),
  };
}

type Same<T> = (from: T) => T;

function copyRound(round: Round | null, same: Same<PendingOperation>): Round | null {
  if (round === null) return null;
  return {
    ...round,
    folded: round.folded.map((one) => ({ ...one, pending: same(one.pending) })),
    before: round.before.map((one) => ({ ...one, pending: same(one.pending) })),
  };
}

function copyRead(read: ReadRound | null, same: Same<PendingOperation>): ReadRound | null {
  if (read === null) return null;
  return {
    ...read,
    readers: read.readers.map(copyReader),
    confirming: read.confirming.map(same),
    states: [...read.states],
  };
}

function copyReader(read: PendingRead): PendingRead {
  return { ...read };
}

function copyInstance(instance: KeyInstance): KeyInstance {
  const copies = new Map<PendingOperation, PendingOperation>();
  const same = (pending: PendingOperation): PendingOperation => {
    let copy = copies.get(pending);
    if (copy === undefined) {
      copy = { ...pending };
      copies.set(pending, copy);
    }
    return copy;
  };
  return {
    ...instance,
    plog: { ...instance.plog },
    durableAccept: { ...instance.durableAccept },
    pendingAccepts: instance.pendingAccepts.map((one) => ({ ...one })),
    operations: instance.operations.map(same),
    forwarded: instance.forwarded.map(same),
    round: copyRound(instance.round, same),
    read: copyRead(instance.read, same),
    nextReads: instance.nextReads.map(copyReader),
    nextConfirms: instance.nextConfirms.map(same),
    expiredReads: instance.expiredReads.map(copyReader),
  };
}

export function copyReplica(replica: Replica): Replica {
  const instances = new Map<Key, KeyInstance>();
  const copies = new Map<KeyInstance, KeyInstance>();
  for (const [key, instance] of replica.instances) {
    const copy = copyInstance(instance);
    instances.set(key, copy);
    copies.set(instance, copy);
  }
  const instanceFor = (instance: KeyInstance): KeyInstance => copies.get(instance) ?? instance;
  return {
    ...replica,
    context: copyContext(replica.context),
    disk: replica.disk.copy(),
    instances,
    wakes: new Map(replica.wakes),
    queue: replica.queue.map((batch) => ({ ...batch, instance: instanceFor(batch.instance) })),
    held: replica.held.map((held) => ({ ...held, instance: instanceFor(held.instance) })),
    toSelf: [...replica.toSelf],
  };
}

type Numbers = Record<string, unknown>;

/** Adds `ticks` to each field named ...Tick, except for 0 ("none") and NEVER_TICK. */
function shiftTicks(holder: object, ticks: number): void {
  const fields = holder as Numbers; // only the names of the fields distinguish ticks from other numbers
  for (const name of Object.keys(fields)) {
    const value = fields[name];
    if (!name.endsWith("Tick") || typeof value !== "number" || value <= 0 || value >= NEVER_TICK) continue;
    fields[name] = Math.max(value + ticks, BASE_TICK - LONG_AGO);
  }
}

function shiftSequence(holder: object, by: number): void {
  const fields = holder as Numbers;
  if (typeof fields["sequence"] === "number") fields["sequence"] = Math.max(fields["sequence"] - by, 0);
}

function shiftInstance(instance: KeyInstance, ticks: number): void {
  shiftTicks(instance, ticks);
  const pendings = new Set<object>([...instance.operations, ...instance.forwarded, ...instance.nextConfirms]);
  for (const one of instance.round?.folded ?? []) pendings.add(one.pending);
  for (const one of instance.round?.before ?? []) pendings.add(one.pending);
  for (const one of instance.read?.confirming ?? []) pendings.add(one);
  for (const one of pendings) shiftTicks(one, ticks);
  if (instance.round !== null) shiftTicks(instance.round, ticks);
  if (instance.read !== null) shiftTicks(instance.read, ticks);
  for (const one of [...instance.nextReads, ...instance.expiredReads, ...(instance.read?.readers ?? [])])
    shiftTicks(one, ticks);
}

/** Keeps only the first of equal messages that wait for the disk, because the network can repeat any message. */
function dropDuplicates(replica: Replica): void {
  if (replica.held.length < 2) return;
  const first = new Map<string, Replica["held"][number]>();
  for (const held of replica.held) {
    const name = `${held.envelope.to} ${contentName(held.envelope.message)}`;
    const known = first.get(name);
    if (known === undefined || held.sequence < known.sequence) first.set(name, held);
  }
  replica.held = [...first].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, held]) => held);
}

/**
 * Makes all ticks relative to `tick`, the present one, and all sequence numbers to the last durable one. Changes
 * `replica`.
 */
export function normalise(replica: Replica, tick: number): void {
  const ticks = BASE_TICK - tick;
  for (const [key, wake] of replica.wakes)
    if (wake < NEVER_TICK) replica.wakes.set(key, Math.max(wake + ticks, BASE_TICK));
  for (const instance of replica.instances.values()) {
    if (ticks !== 0) shiftInstance(instance, ticks);
    const { durable } = instance;
    for (const one of instance.pendingAccepts) shiftSequence(one, durable);
    shiftSequence(instance.durableAccept, durable);
    for (const one of replica.queue) if (one.instance === instance) shiftSequence(one, durable);
    for (const one of replica.held) if (one.instance === instance) shiftSequence(one, durable);
    instance.writes -= durable;
    instance.durable = 0;
    if (instance.read !== null) instance.read.turn = 0; // the turn of the query has ended
  }
  dropDuplicates(replica);
  const { context } = replica;
  context.tick = BASE_TICK;
  context.turn = 0;
  context.wallMs = 0;
  replica.disk.records = 0;
}

/** Writes values of any type as text. Objects of one kind have their fields in the same order. */
class NameWriter {
  out = "";
  readonly #numbers = new Map<object, number>();

  value(value: unknown): void {
    if (typeof value === "number" || typeof value === "boolean") this.out += `${value},`;
    else if (typeof value === "string") this.out += `'${value}',`;
    else if (value === null || value === undefined) this.out += "-,";
    else if (typeof value === "object") this.#object(value);
  }

  #object(value: object): void {
    if (value instanceof Uint8Array) {
      this.out += `<${String.fromCharCode(...value)}>`;
      return;
    }
    const fields = value as Numbers; // any object
    if (typeof fields["hash"] === "number") {
      this.out += `#${fields["hash"]},`; // an entry, whose hash covers all fields
      return;
    }
    if (typeof fields["request"] === "object") {
      // A pending operation can be in several lists.
      const number = this.#numbers.get(value);
      if (number !== undefined) {
        this.out += `@${number},`;
        return;
      }
      this.#numbers.set(value, this.#numbers.size);
    }
    this.out += "(";
    if (Array.isArray(value)) for (const one of value) this.value(one);
    else for (const name in fields) this.value(fields[name]);
    this.out += ")";
  }
}

/** The name of a normalised replica. */
export function nameOf(replica: Replica): string {
  const writer = new NameWriter();
  const { context } = replica;
  for (const [name, value] of Object.entries(context)) {
    if (name === "handoffsTaken") {
      for (const log of context.handoffsTaken) {
        if (log instanceof CopiedHandoffs) writer.value([...log.taken].sort((a, b) => a - b));
      }
    } else if (name !== "random") writer.value(value);
  }
  for (const [key, instance] of replica.instances) {
    writer.value(instance);
    writer.value(replica.wakes.get(key) ?? 0);
  }
  for (const { sequence, writes, updateHeaderAt } of replica.queue) writer.value([sequence, writes, updateHeaderAt]);
  writer.out += "/";
  for (const { sequence, envelope } of replica.held) writer.value([sequence, envelope]);
  writer.out += "/";
  for (const key of replica.disk.keys()) {
    for (const slot of replica.disk.slotsOf(key))
      writer.value([slot.position, slot.floor, slot.header, slot.durableHeader, slot.value]);
  }
  return writer.out;
}

/** The name of a message, without sender and receiver. */
export function contentName(message: object): string {
  const writer = new NameWriter();
  writer.value(message);
  return writer.out;
}
