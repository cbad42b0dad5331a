/**
 * The gate decides whether an input reaches its key instance, waits, or belongs to another group. Five things close it: a
 * collection holds or freezes a hash range (F3, F4), a flush does so with a database (E2, E3), slots move (M5), a stream
 * stores a key (P37), and a joint commit holds one (J2). A request waits until its deadline. A message that waits is like one that the network has delayed, and may be dropped: its sender
 * repeats it.
 */
import type { Key } from "../../base/key.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { Message } from "../../paxos/message.ts";
import type { Input } from "../../paxos/step.ts";
import { valueBytes } from "../../values/operation.ts";
import type { OpenSlots } from "./open-slots.ts";
import type { HashRanges } from "./ranges.ts";
import { ELSEWHERE, HOLDS, OPEN } from "./slot-states.ts";

export interface WaitingInput {
  readonly key: Key;
  readonly input: Input;
}

interface Waiting extends WaitingInput {
  readonly sinceTick: number;
}

/** Inputs wait for a hash range, named by its number, for a flush, for a change of the slots, or for their key. */
type Reason = number | "slots" | "early" | "key" | "flush";

/** A message is dropped if this many inputs wait for the same reason. */
export const MAX_WAITING = 1024;
/**
 * Limits for early messages: those about slots in which this replica takes no part. The replicas of a new group import
 * slots at slightly different times, and the first ones serve clients at once. But the slots may also never open here.
 */
export const MAX_EARLY_TICKS = 500;
export const MAX_EARLY_BYTES = 16 << 10;

interface GateParts {
  readonly slots: Pick<OpenSlots, "stateOf" | "isOpen">;
  readonly ranges: Pick<HashRanges, "pauseOf">;
  readonly context: Pick<Context, "tick">;
  /** True while a stream stores the key, or a joint commit holds it. */
  readonly waitsForKey: (key: Key) => boolean;
  /** True if a flush holds or freezes the database of the key for this input. */
  readonly waitsForFlush: (key: Key, input: Input, range: number) => boolean;
  readonly sendElsewhere: (request: WaitingInput) => void;
}

export class Gate {
  readonly #parts: GateParts;
  /** Oldest first. No list is empty. */
  readonly #waiting = new Map<Reason, Waiting[]>();

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** True if the input must not reach a key instance now. `range` is unknown until the key's records are loaded. */
  stops(key: Key, input: Input, range: number | undefined): boolean {
    if (this.#parts.waitsForKey(key)) {
      if (mayWait(input)) this.#add("key", key, input);
      return true;
    }
    const state = this.#parts.slots.stateOf(key);
    if (state === OPEN || (state === HOLDS && input.type !== "write")) {
      return range !== undefined && this.stopsInRange(key, input, range);
    }
    if (input.type === "write" || input.type === "read") {
      if (state === ELSEWHERE) this.#parts.sendElsewhere({ key, input });
      else this.#add("slots", key, input);
    } else if (input.type === "message" && bytesOf(input.message) <= MAX_EARLY_BYTES) this.#add("early", key, input);
    return true;
  }

  /** The rest of `stops`, for an input that has passed it without its hash range. */
  stopsInRange(key: Key, input: Input, range: number): boolean {
    const pause = this.#parts.ranges.pauseOf(range, key);
    const isPaused = pause === "frozen" || (pause === "held" && input.type === "write");
    if (!isPaused && !this.#parts.waitsForFlush(key, input, range)) return false;
    if (mayWait(input)) this.#add(isPaused ? range : "flush", key, input);
    return true;
  }

  #add(reason: Reason, key: Key, input: Input): void {
    const list = this.#waiting.get(reason) ?? [];
    if (input.type === "message" && list.length >= MAX_WAITING) return;
    list.push({ key, input, sinceTick: this.#parts.context.tick });
    this.#waiting.set(reason, list);
  }

  /** Takes the requests of key instances that a freeze has dropped. They are older than those that wait here. */
  hold(reason: number | "slots" | "flush", requests: readonly WaitingInput[]): void {
    for (const { key, input } of [...requests, ...this.#take(reason)]) this.#add(reason, key, input);
  }

  /** Removes and returns the inputs that are worth another try. Some may have to wait once more. */
  release(reason: Exclude<Reason, "early">): WaitingInput[] {
    const early = reason === "slots" ? this.#take("early", ({ key }) => this.#parts.slots.isOpen(key)) : [];
    return [...early, ...this.#take(reason)];
  }

  get waitsForSlots(): boolean {
    return this.#waiting.has("slots");
  }

  /** Removes and returns the requests whose deadline has passed. Also drops old early messages. */
  takeOverdue(): WaitingInput[] {
    if (this.#waiting.size === 0) return [];
    const { tick } = this.#parts.context;
    this.#take("early", ({ sinceTick }) => tick - sinceTick > MAX_EARLY_TICKS);
    return this.#takeAll(
      ({ input }) => (input.type === "write" || input.type === "read") && tick >= input.deadlineTick,
    );
  }

  /** Drops messages that the peer sent before its loss (P31). */
  fencePeer(replica: ReplicaId): void {
    this.#takeAll(({ input }) => input.type === "message" && input.from === replica);
  }

  /** Forgets all that waits. The caller answers the clients. */
  clear(): void {
    this.#waiting.clear();
  }

  #takeAll(isWanted: (one: Waiting) => boolean): Waiting[] {
    return [...this.#waiting.keys()].flatMap((reason) => this.#take(reason, isWanted));
  }

  #take(reason: Reason, isWanted: (one: Waiting) => boolean = () => true): Waiting[] {
    const list = this.#waiting.get(reason) ?? [];
    const taken = list.filter(isWanted);
    const isLeft = (one: Waiting): boolean => !isWanted(one);
    if (taken.length === list.length) this.#waiting.delete(reason);
    else if (taken.length > 0) this.#waiting.set(reason, list.filter(isLeft));
    return taken;
  }
}

/** The gate drops all other inputs. */
export function mayWait({ type }: Input): boolean {
  return type === "write" || type === "read" || type === "message";
}

function bytesOf(message: Message): number {
  if (message.type === "forward") return valueBytes(message.operation);
  const entry = "entry" in message ? message.entry : null;
  const base = "base" in message ? message.base : null;
  return (entry?.bytes.length ?? 0) + (base?.bytes.length ?? 0);
}
