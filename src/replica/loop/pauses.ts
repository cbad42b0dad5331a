/**
 * Takes key instances out of memory: those of a hash range or database that freezes (F4, E3), and those of slots that move to another
 * group. The requests of clients that wait there go to the gate, or are answered.
 */
import type { Key } from "../../base/key.ts";
import type { TimingWheel } from "../../base/timing-wheel.ts";
import type { Context } from "../../paxos/context.ts";
import { Effects } from "../../paxos/effects.ts";
import { endOverdue, refusal, UNKNOWN_TIME, WRITE_NOT_DECIDED } from "../../paxos/outcome.ts";
import { cutRequests, waitingInputs } from "../../paxos/pause.ts";
import { endOverdueReads, READ_NOT_ANSWERED } from "../../paxos/reader.ts";
import type { Input } from "../../paxos/step.ts";
import type { RefuseCode } from "../../values/operation.ts";
import type { Gate } from "../gate/gate.ts";
import type { Holds } from "../joint/holds.ts";
import { type OpenInstance, type InstanceTable, isInPart, type KeyPart } from "./instance-table.ts";
import type { Loader } from "./loader.ts";

const refused = (code: RefuseCode, message: string) =>
  ({ write: refusal(code, message), read: { status: "refused", code, message } }) as const;

const REFUSALS = {
  overdue: { write: WRITE_NOT_DECIDED, read: READ_NOT_ANSWERED },
  unread: refused("BUSY", "the disk did not return the key's value in time; try again"),
  elsewhere: refused("ELSEWHERE", "another group of nodes holds the key now"),
};

interface PausesParts {
  readonly instances: InstanceTable;
  readonly loader: Loader;
  readonly copiedKeys: { readonly isWriting: boolean };
  readonly holds: Pick<Holds, "some">;
  readonly wheel: TimingWheel<OpenInstance>;
  /** Gives the replies to the clients. */
  readonly reply: (effects: Effects) => void;
  readonly turns: {
    readonly gate: Gate;
    schedule(): void;
    enqueue(key: Key, input: Input): void;
    hasEnded(token: number): boolean;
  };
}

export class Pauses {
  readonly #parts: PausesParts;

  constructor(parts: PausesParts) {
    this.#parts = parts;
  }

  /**
   * True if nothing about these client keys is in flight here, except for clients that wait. Otherwise the caller waits
   * for their records, so a delayed batch is submitted.
   */
  isAtRest(part: KeyPart): boolean {
    const { loader, instances, turns } = this.#parts;
    const all = instances.in(part);
    if (all.some(({ instance }) => instance.durable < instance.writes)) turns.schedule();
    if (this.#parts.copiedKeys.isWriting || this.hasHoldsIn(part)) return false;
    return !loader.hasWorkIn(part) && all.every(({ instance }) => waitingInputs(instance) !== null);
  }

  /** A commit that this replica holds may be chosen, although its keys show nothing of it (J2). */
  hasHoldsIn(part: KeyPart): boolean {
    return this.#parts.holds.some((key, range) => isInPart(part, key, range));
  }

  /**
   * Drops the instances and the loads of these client keys. Their requests wait at the gate. If any has work in
   * flight, drops nothing and returns false.
   */
  take(part: KeyPart): boolean {
    if (!this.isAtRest(part)) return false;
    const waiting = this.#parts.loader.cancel(part);
    for (const open of this.#parts.instances.in(part)) {
      const { key } = open.instance;
      for (const input of waitingInputs(open.instance) ?? []) waiting.push({ key, input });
      this.#remove(open);
    }
    this.#parts.turns.gate.hold(typeof part === "number" ? part : "databases" in part ? "flush" : "slots", waiting);
    return true;
  }

  /**
   * Drops the instances of a database that a flush at `horizon` has outdated, even if they have work in flight. Returns
   * the keys of the others, or null while the store writes for any of them (E5).
   */
  cutBelow(database: number, horizon: number): Key[] | null {
    const { instances, loader, copiedKeys, turns } = this.#parts;
    const part = { databases: [database] };
    const all = instances.in(part);
    if (copiedKeys.isWriting || this.hasHoldsIn(part)) return null;
    if (all.some(({ lastToken }) => !turns.hasEnded(lastToken))) return null;
    const effects = new Effects();
    const waiting = loader.cancel(part);
    const kept: Key[] = [];
    for (const open of all) {
      const { key, plog } = open.instance;
      if (plog.chosen.position >= horizon) kept.push(key);
      else for (const input of this.#cut(open, effects)) waiting.push({ key, input });
    }
    turns.gate.hold("flush", waiting);
    this.#parts.reply(effects);
    return kept;
  }

  /** Returns the requests that were never proposed. The outcome of the others is unknown. */
  #cut(open: OpenInstance, effects: Effects): readonly Input[] {
    const { unproposed, undecided } = cutRequests(open.instance);
    for (const client of undecided) effects.writeReplies.push({ client, outcome: UNKNOWN_TIME });
    this.#remove(open);
    return unproposed;
  }

  #remove(open: OpenInstance): void {
    this.#parts.wheel.remove(open);
    this.#parts.instances.remove(open);
  }

  /**
   * Drops the instances of keys that another group has taken over, even if they have work in flight. Requests that were
   * not proposed yet are refused with ELSEWHERE, so they can go to the other group.
   */
  evict(isGone: (key: Key) => boolean): void {
    const effects = new Effects();
    for (const open of [...this.#parts.instances.values()]) {
      if (isGone(open.instance.key)) answer(effects, this.#cut(open, effects), "elsewhere");
    }
    this.#parts.reply(effects);
  }

  /** Replaces an instance whose value is damaged by that of a learner, which gets its unproposed requests (P30). */
  reopenDamaged(open: OpenInstance): void {
    const effects = new Effects();
    const unproposed = this.#cut(open, effects);
    this.#parts.loader.openDamaged(open.instance.key, open.range, [...unproposed]);
    this.#parts.reply(effects);
  }

  /**
   * An instance from the time of an open loss is a learner's, also if no record says so (P31). Steady reads would keep it
   * for ever, so they get a new one. Returns false if such an instance has other work, and stays.
   */
  reopenLearners(): boolean {
    const { instances, turns } = this.#parts;
    let areAllGone = true;
    for (const open of [...instances.peekAll()]) {
      const { key, plog, durable, damaged } = open.instance;
      if (!plog.learner || durable > 0 || damaged) continue;
      const inputs = waitingInputs(open.instance);
      if (inputs?.every(({ type }) => type === "read") === true) {
        this.#remove(open);
        for (const input of inputs) turns.enqueue(key, input);
      } else areAllGone = false;
    }
    return areAllGone;
  }

  /** The instance of a held key gets no step, so this answers its requests at their deadlines (J2). */
  endOverdue(context: Context, isHeld: (key: Key) => boolean): Effects {
    const effects = new Effects();
    for (const { instance } of this.#parts.instances.peekAll()) {
      if (!isHeld(instance.key)) continue;
      if (context.tick >= instance.nextDeadlineTick) endOverdue(context, instance, effects);
      if (context.tick >= instance.nextReadDeadlineTick) endOverdueReads(context, instance, effects);
    }
    return effects;
  }

  /** Answers requests that were never proposed here. */
  refuse(inputs: readonly Input[], why: keyof typeof REFUSALS): void {
    if (inputs.length === 0) return;
    const effects = new Effects();
    answer(effects, inputs, why);
    this.#parts.reply(effects);
  }
}

function answer({ writeReplies, readReplies }: Effects, inputs: readonly Input[], why: keyof typeof REFUSALS): void {
  const { write, read } = REFUSALS[why];
  for (const input of inputs) {
    if (input.type === "write") writeReplies.push({ client: input.client, outcome: write });
    else if (input.type === "read") readReplies.push({ client: input.client, outcome: read });
  }
}
