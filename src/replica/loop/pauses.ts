/**
 * Takes key instances out of memory: those of a hash range that freezes (F4), and those of slots that move to another
 * group. The requests of clients that wait there are handed back, or answered.
 */
import type { Key } from "../../base/key.js";
import type { TimingWheel } from "../../base/timing-wheel.js";
import { Effects } from "../../paxos/effects.js";
import { refusal, UNKNOWN_TIME, WRITE_NOT_DECIDED } from "../../paxos/outcome.js";
import { cutRequests, waitingInputs } from "../../paxos/pause.js";
import { READ_NOT_ANSWERED } from "../../paxos/reader.js";
import type { ReadOutcome, WriteOutcome } from "../../values/operation.js";
import type { WaitingInput } from "../gate/hash-range.js";
import type { OpenInstance, InstanceTable, KeyPart } from "./instance-table.js";
import type { Loader } from "./loader.js";

const MOVED = "another group of nodes holds the key now";
const WRITE_ELSEWHERE = refusal("ELSEWHERE", MOVED);
const READ_ELSEWHERE: ReadOutcome = { status: "refused", code: "ELSEWHERE", message: MOVED };

interface PausesParts {
  readonly instances: InstanceTable;
  readonly loader: Loader;
  readonly wheel: TimingWheel<OpenInstance>;
  /** Gives the replies to the clients. */
  readonly reply: (effects: Effects) => void;
  readonly turns: { schedule(): void };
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
    const slots = instances.in(part);
    if (slots.some(({ instance }) => instance.durable < instance.writes)) turns.schedule();
    return !loader.isReading(part) && slots.every(({ instance }) => waitingInputs(instance) !== null);
  }

  /**
   * Drops the instances of these client keys. Returns the requests that waited in them. If an instance has work in
   * flight, drops nothing and returns null.
   */
  take(part: KeyPart): WaitingInput[] | null {
    if (!this.isAtRest(part)) return null;
    const waiting: WaitingInput[] = [];
    for (const slot of this.#parts.instances.in(part)) {
      const { key } = slot.instance;
      for (const input of waitingInputs(slot.instance) ?? []) waiting.push({ key, input });
      this.#remove(slot);
    }
    return waiting;
  }

  #remove(slot: OpenInstance): void {
    this.#parts.wheel.remove(slot);
    this.#parts.instances.remove(slot);
  }

  /**
   * Drops the instances of keys that another group has taken over, even if they have work in flight. Requests that were
   * not proposed yet are refused with ELSEWHERE, so they can go to the other group.
   */
  evict(isGone: (key: Key) => boolean): void {
    const effects = new Effects();
    for (const slot of [...this.#parts.instances.values()]) {
      if (!isGone(slot.instance.key)) continue;
      const { unproposed, undecided } = cutRequests(slot.instance);
      answer(effects, unproposed, WRITE_ELSEWHERE, READ_ELSEWHERE);
      for (const client of undecided) effects.writeReplies.push({ client, outcome: UNKNOWN_TIME });
      this.#remove(slot);
    }
    this.#parts.reply(effects);
  }

  /** Answers requests that were never proposed and whose deadline has passed. */
  refuse(inputs: readonly WaitingInput[]): void {
    this.#answer(inputs, WRITE_NOT_DECIDED, READ_NOT_ANSWERED);
  }

  /** Answers requests that were never proposed here. Another group can decide them. */
  sendElsewhere(inputs: readonly WaitingInput[]): void {
    this.#answer(inputs, WRITE_ELSEWHERE, READ_ELSEWHERE);
  }

  #answer(inputs: readonly WaitingInput[], write: WriteOutcome, read: ReadOutcome): void {
    const effects = new Effects();
    answer(
      effects,
      inputs.map(({ input }) => input),
      write,
      read,
    );
    this.#parts.reply(effects);
  }
}

function answer(
  { writeReplies, readReplies }: Effects,
  inputs: readonly WaitingInput["input"][],
  write: WriteOutcome,
  read: ReadOutcome,
): void {
  for (const input of inputs) {
    if (input.type === "write") writeReplies.push({ client: input.client, outcome: write });
    else if (input.type === "read") readReplies.push({ client: input.client, outcome: read });
  }
}
