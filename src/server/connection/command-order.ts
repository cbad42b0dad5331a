/**
 * Owns the order of one connection's commands (C5), and what a failure means for the later ones (C29).
 *
 * Commands on data wait in a *sequence*. One *round* of a sequence is at the node at a time: a single command, or several
 * together. A connection has one sequence. With the orders "key" and "declared", commands without common keys have
 * sequences of their own, except behind a command that may use any key.
 * A PUBLISH waits in the sequence, and leaves when the commands before it have ended. All other
 * commands wait until the sequences are empty.
 */
import type { Key } from "../../base/key.ts";
import { TransientMap } from "../../base/transient-map.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { errorCode } from "../../redis/resp/reply-writer.ts";
import type { Plan } from "../calls/plan.ts";
import type { ClientFacts } from "../state/client.ts";
import type { PendingReply, Sequence } from "./pending-reply.ts";

/** These neither show nor change anything that earlier commands still need. */
const INDEPENDENT: ReadonlySet<string> = new Set([
  "multi",
  "discard",
  "select",
  "ping",
  "echo",
  "quit",
  "client|reply",
  "client|caching",
]);
/** Later commands get the code of these failures, because clients act on it. After other ones they get BUSY. */
const SHARED_CODES: ReadonlySet<string> = new Set(["LOADING", "NOQUORUM"]);
/**
 * A *failure* is an error from doubt or from a lack of time. Any other error is certain, as those of Redis are, and concerns
 * only its own command.
 */
const FAILURES: ReadonlySet<string> = new Set(["UNKNOWN", "NOQUORUM", "BUSY", "LOADING", "FAILED", "ELSEWHERE"]);

/**
 * Each series of scripts waits for the commands before it, and the next commands wait for it. Behind more series than this,
 * a command would wait for so many flushes that one transaction of all is faster.
 */
const MOST_SERIES_APART = 3;

function isFailure(error: string): boolean {
  return FAILURES.has(errorCode(`${error} `));
}

type DataPlan = Extract<Plan, { readonly key: Key } | { readonly keys: readonly Key[] }>;

export interface OrderOwner {
  /** `start` then only refuses commands, and no round ends. */
  readonly isClosed: boolean;
  /** `start` then refuses each round. */
  readonly isRefusing: boolean;
  /** False: the node has no room for a round. `advance` is called again when it has. */
  mayStart(): boolean;
  /** Sends a message, or begins a round with this command. `onRoundEnded` must follow a round. */
  start(first: PendingReply): void;
  /** Ends a command that has not begun. */
  refuse(pending: PendingReply, error: string): void;
}

/** SCAN and WATCH plan reads too, but they cannot be part of a round. */
export function isOnData(plan: Plan, command: Command | null): plan is DataPlan {
  if (plan.kind === "read-many") return plan.isWatch !== true && command?.spec.keys.length !== 0;
  return plan.kind === "write" || plan.kind === "read" || "keys" in plan;
}

export class CommandOrder {
  readonly #owner: OrderOwner;
  readonly #client: Pick<ClientFacts, "order">;
  /** The sequence for all keys. Its commands come after all those in `#byKey`. */
  readonly #whole = newSequence();
  readonly #byKey = new TransientMap<Key, Sequence>();
  #startable: Sequence[] = [];
  /** Unfinished requests that keep their order among themselves, such as PUBLISH. */
  #overlapping = 0;
  /** Later commands wait until this reply is written. */
  #barrier: PendingReply | null = null;
  /** The error of the commands behind a failure. */
  #refusal: string | null = null;

  constructor(owner: OrderOwner, client: Pick<ClientFacts, "order">) {
    this.#owner = owner;
    this.#client = client;
  }

  get hasBarrier(): boolean {
    return this.#barrier !== null;
  }

  get hasFailed(): boolean {
    return this.#refusal !== null;
  }

  /** False: the plan must wait until earlier commands have ended. */
  mayBegin(plan: Plan, command: Command | null): boolean {
    const isWholeIdle = this.#whole.first === null;
    if (isWholeIdle && this.#byKey.size === 0 && this.#overlapping === 0) return true;
    if (isOnData(plan, command)) {
      // A blocking command can be cancelled only after its start.
      if (plan.kind === "call" && plan.blocking !== null) return false;
      if (this.#needsWhole(plan)) return this.#byKey.size === 0;
      return "key" in plan || new Set(plan.keys.flatMap((key) => this.#byKey.get(key) ?? [])).size <= 1;
    }
    if (plan.kind === "ask" && plan.overlaps === true) return true;
    return plan.kind === "error" || command === null || INDEPENDENT.has(command.spec.name);
  }

  #needsWhole(plan: DataPlan): boolean {
    return this.#whole.first !== null || this.#ordersAllKeys(plan);
  }

  /** True if the command keeps its order with the commands on any key. */
  #ordersAllKeys(plan: DataPlan): boolean {
    const { order } = this.#client;
    if (order === "connection") return true;
    if ("key" in plan) return false;
    if (plan.keys.length === 0) return true;
    if (plan.kind === "script") return order === "key";
    if (plan.kind === "program" && order === "declared") return !plan.declaresKeys;
    return "usesAnyKey" in plan && plan.usesAnyKey;
  }

  /** True if the command would wait in a sequence, behind others. */
  isBehindOthers(plan: DataPlan): boolean {
    if (this.#needsWhole(plan)) return this.#whole.first !== null;
    return "key" in plan ? this.#byKey.has(plan.key) : plan.keys.some((key) => this.#byKey.has(key));
  }

  /** Adds a command on data. Returns true if nothing is before it. It starts with `advance` or `startNow`. */
  add(pending: PendingReply, plan: DataPlan): boolean {
    const sequence = this.#needsWhole(plan) ? this.#whole : this.#sequenceOf("key" in plan ? [plan.key] : plan.keys);
    if ("isBarrier" in plan && plan.isBarrier) this.#barrier = pending;
    return this.#append(sequence, pending);
  }

  #append(sequence: Sequence, pending: PendingReply): boolean {
    const { last } = sequence;
    pending.sequence = sequence;
    sequence.last = pending;
    if (last !== null) last.successor = pending;
    else {
      sequence.first = pending;
      if (sequence !== this.#whole) this.#startable.push(sequence);
    }
    return last === null;
  }

  /** Gives the commands before the next script the sequences of their keys. If scripts come first, they get a round of their own. */
  #divideWhole(first: PendingReply): void {
    const waiting: (readonly [PendingReply, readonly Key[] | null])[] = [];
    let script: PendingReply | null = null;
    let [series, firstScripts, wasScript] = [0, 0, false];
    for (let next: PendingReply | null = first; next !== null; next = next.successor) {
      const plan = next.plan !== null && isOnData(next.plan, next.command) ? next.plan : null;
      if (plan !== null && this.#ordersAllKeys(plan)) {
        if (!wasScript && ++series > MOST_SERIES_APART) return;
        if (series === 1) firstScripts++;
        script ??= next;
        wasScript = true;
      } else if (plan !== null) wasScript = false;
      if (script === null) waiting.push([next, plan && ("key" in plan ? [plan.key] : plan.keys)]);
    }
    if (script === first) first.maxRound = Math.min(first.maxRound, firstScripts);
    this.#whole.first = script;
    if (script === null) this.#whole.last = null;
    // Commands on several keys share one sequence, so that none of them needs two.
    this.#sequenceOf(
      waiting.flatMap(([{ isDone }, keys]) => (keys !== null && keys.length > 1 && !isDone ? keys : [])),
    );
    for (const [pending, keys] of waiting) {
      pending.successor = null;
      if (keys !== null && !pending.isDone) this.#append(this.#sequenceOf(keys), pending);
    }
    for (const [pending, keys] of waiting) if (keys === null && !pending.isDone) this.#owner.start(pending);
  }

  #sequenceOf(keys: readonly Key[]): Sequence {
    let sequence: Sequence | undefined;
    for (const key of keys) sequence ??= this.#byKey.get(key);
    sequence ??= newSequence();
    for (const key of keys) {
      if (this.#byKey.has(key)) continue;
      this.#byKey.set(key, sequence);
      sequence.keys.push(key);
    }
    return sequence;
  }

  /** Adds and starts any other command that is answered later. VWAIT only watches, so nothing waits for it. */
  addRequest(pending: PendingReply, plan: Plan): void {
    const { last } = this.#whole;
    if (plan.kind === "ask" && plan.overlaps === true) {
      this.#overlapping++;
      pending.isMessage = last !== null;
    } else if (plan.kind !== "wait") this.#barrier = pending;
    if (last !== null && pending.isMessage) this.#whole.last = last.successor = pending;
    else this.#owner.start(pending);
  }

  onWritten(pending: PendingReply): void {
    if (this.#barrier === pending) this.#barrier = null;
    else if (pending.plan?.kind === "ask" && pending.plan.overlaps === true) this.#overlapping--;
  }

  /** Starts the next rounds, if the owner allows. Called when all commands that have arrived together are added. */
  advance(): void {
    if (!isStartable(this.#whole) && this.#startable.length === 0) return;
    if ((this.#isWholeNext() || this.#startable.some(isStartable)) && !this.#owner.mayStart()) return;
    const { first } = this.#whole;
    // The messages behind refused commands must not leave.
    const mayDivide = this.#client.order !== "connection" && !this.#owner.isRefusing;
    if (first !== null && mayDivide && this.#isWholeNext()) this.#divideWhole(first);
    if (this.#isWholeNext()) this.startNow(this.#whole);
    if (this.#startable.length === 0) return;
    const startable = this.#startable;
    this.#startable = [];
    for (const sequence of startable) this.startNow(sequence);
  }

  #isWholeNext(): boolean {
    return isStartable(this.#whole) && (this.#byKey.size === 0 || this.#owner.isClosed);
  }

  startNow(sequence: Sequence | null): void {
    if (sequence?.isRunning !== false || sequence.first === null) return;
    sequence.isRunning = true;
    this.#owner.start(sequence.first);
  }

  /** Call it when a command has committed together with the next one, whose script may publish too. */
  sendMessagesBehind(pending: PendingReply): void {
    for (let next = pending.successor; next?.isMessage === true; next = pending.successor) {
      pending.successor = next.successor;
      next.successor = null;
      this.#owner.start(next);
    }
  }

  /** Commands of the round that are not done run again. Returns true if a sequence needs `advance`. */
  onRoundEnded(sequence: Sequence, error: string | null): boolean {
    if (error !== null && this.onError(error))
      this.refuseWaiting(sequence, ({ plan, command }) => plan && this.refusalOf(plan, command));
    this.#passEnded(sequence);
    sequence.isRunning = false;
    if (sequence.first !== null) {
      if (sequence !== this.#whole) this.#startable.push(sequence);
      return true;
    }
    if (sequence !== this.#whole) for (const key of sequence.keys) this.#byKey.delete(key);
    return this.#isWholeNext();
  }

  /** Removes the commands that have ended from the front of the sequence, and sends the messages behind them. */
  #passEnded(sequence: Sequence): void {
    for (let { first } = sequence; first !== null && (first.isDone || first.isMessage); first = sequence.first) {
      sequence.first = first.successor;
      first.successor = null;
      if (!first.isDone) this.#owner.start(first);
    }
    if (sequence.first === null) sequence.last = null;
  }

  // ---- failures

  /** A command has ended with this error, which begins with its code. Returns true if that is a failure. */
  onError(error: string): boolean {
    if (!isFailure(error)) return false;
    const code = errorCode(`${error} `);
    this.#refusal ??=
      `${SHARED_CODES.has(code) ? code : "BUSY"} not executed, because an earlier command of this connection has failed; ` +
      "nothing was changed";
    return true;
  }

  /** Ends the commands of the sequence, and behind it, for which `refusalOf` has an error, and removes all that have ended. */
  refuseWaiting(sequence: Sequence, refusalOf: (pending: PendingReply) => string | null): void {
    let pending = sequence.first;
    sequence.first = sequence.last = null;
    while (pending !== null) {
      const { successor, isDone } = pending;
      const refusal = isDone ? null : refusalOf(pending);
      pending.successor = null;
      if (refusal !== null) this.#owner.refuse(pending, refusal);
      else if (!isDone) {
        if (sequence.last === null) sequence.first = pending;
        else sequence.last.successor = pending;
        sequence.last = pending;
      }
      pending = successor;
    }
    if (sequence === this.#whole) return;
    this.refuseWaiting(this.#whole, refusalOf);
    this.#passEnded(this.#whole);
  }

  /** The error of a command behind a failure. Null if it may run, because it concerns only its connection. */
  refusalOf(plan: Plan, command: Command | null): string | null {
    if (this.#refusal === null || command === null) return null;
    if (plan.kind === "error" || plan.kind === "reply" || plan.kind === "authenticate") return null;
    return plan.kind === "change" && command.role === "read" && command.spec.name !== "exec" ? null : this.#refusal;
  }

  /** Commands that arrive from now on were sent by a client that can know of the failure. */
  recover(): void {
    this.#refusal = null;
  }
}

function isStartable({ isRunning, first }: Sequence): boolean {
  return !isRunning && first !== null;
}

function newSequence(): Sequence {
  return { first: null, last: null, isRunning: false, startedUs: 0, keys: [] };
}
