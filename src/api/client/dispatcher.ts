/**
 * Brings the requests of a client to nodes. It repeats a request only if it reads, or was certainly not applied (R1). Requests on
 * one key share a *lane*, which uses one connection at a time, and so keeps their order (R2).
 */
import { getHeapStatistics } from "node:v8";
import type { TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { type RequestName, ruleOf } from "../calls/rules.ts";
import { checkCallLimits } from "./call-limits.ts";
import { type Connection, type Exchange, lostError } from "./connection.ts";
import type { Nodes } from "./nodes.ts";
import { type Flow, flowOf, REQUEST_HEAD } from "./protocol.ts";
import { isOlder, upgradeErrorOf } from "./upgrades.ts";
import { Decoder, Encoder } from "../calls/values.ts";

/** What an unanswered request takes besides its bytes. */
const CALL_BYTES = 2048;
/** Further requests are rejected with BUSY. */
const MAX_WAITING_BYTES = getHeapStatistics().heap_size_limit / 2;
const MOST_REFUSALS = 3;
const CHECK_MS = 50;

/** "gone": the node serves no more. "refused": another node may do better. Null: it would answer the same. */
export function reasonToRepeat(error: unknown): "gone" | "refused" | null {
  if (!(error instanceof PlogError) || error.outcome === "unknown") return null;
  if (error.code === "FAILED" || error.code === "REMOVED") return "gone";
  return error.code === "NOQUORUM" || error.code === "LOADING" || error.code === "ELSEWHERE" ? "refused" : null;
}

interface Lane {
  readonly key: Key | null;
  /** The unfinished calls, in their order. */
  readonly calls: Set<Call>;
  /** Null: new calls are held until none is in flight. */
  connection: Connection | null;
  inFlight: number;
  /** The number of the last write that may have been applied. */
  applied: number;
}

class Call implements Exchange {
  readonly bytes: Buffer;
  readonly flow: Flow;
  readonly isRepeatable: boolean;
  readonly name: RequestName;
  readonly number: number;
  readonly lane: Lane;
  readonly sinceTick: number;
  connection: Connection | null = null;
  /** The nodes that have refused it. */
  tried: readonly Connection[] = NOBODY;
  /** Why its last attempt has failed. */
  error: PlogError | null = null;
  /** Since when it has no node. */
  lostTick: number | null = null;
  /** It is not sent while this returns true. */
  isHeld: (() => boolean) | null = null;
  /** It was cancelled for this reason. */
  abort: { readonly reason: unknown } | null = null;
  resolve: (result: unknown) => void = ignore;
  reject: (error: unknown) => void = ignore;
  unlisten: () => void = ignore;
  readonly #owner: Dispatcher;

  constructor(
    owner: Dispatcher,
    facts: Pick<Call, "bytes" | "flow" | "isRepeatable" | "name" | "number" | "lane" | "sinceTick">,
  ) {
    this.#owner = owner;
    this.bytes = facts.bytes;
    this.flow = facts.flow;
    this.isRepeatable = facts.isRepeatable;
    this.name = facts.name;
    this.number = facts.number;
    this.lane = facts.lane;
    this.sinceTick = facts.sinceTick;
  }

  onResult(result: unknown): void {
    this.#owner.onResult(this, result);
  }

  onError(error: Error): void {
    const mayBeTooNew = error instanceof TypeError && this.connection !== null && isOlder(this.connection);
    this.#owner.onFailure(this, (mayBeTooNew && this.#upgradeError()) || error, reasonToRepeat(error));
  }

  #upgradeError(): PlogError | null {
    const [, values] = new Decoder(this.bytes, REQUEST_HEAD, "request").decode() as [string, unknown[]]; // as `submit` has encoded it
    return upgradeErrorOf(this.name, values);
  }

  onLost(reason: string, mayHaveRun: boolean): void {
    const error = lostError(reason, !this.isRepeatable, mayHaveRun);
    this.#owner.onFailure(this, error, error.retryable ? "gone" : null);
  }
}

const NOBODY: readonly Connection[] = [];

function ignore(): void {
  // It is replaced before it matters.
}

export class Dispatcher {
  /** Gives a new call its `isHeld`. */
  holdOf: (name: RequestName, values: readonly unknown[]) => Call["isHeld"] = () => null;
  readonly #nodes: Nodes;
  readonly #lanes = new Map<Key, Lane>();
  /** The lanes that have nothing in flight, and no node. */
  readonly #parked = new Set<Lane>();
  readonly #waits = new Set<Call>();
  #timer: TimerHandle | null = null;
  #count = 0;
  #bytes = 0;
  #lastNumber = 0;
  #onIdle: (() => void)[] = [];

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** Throws for arguments that cannot be sent. */
  submit(name: RequestName, values: readonly unknown[]): Promise<unknown> {
    const rule = ruleOf(name);
    const encoder = new Encoder(REQUEST_HEAD, "request");
    const [bytes, writes, waits] = [encoder.encode([name, values]), rule.writes(values), rule.waits?.(values) === true];
    const { callLimits, maxValueBytes } = this.#nodes;
    if (callLimits !== null) checkCallLimits({ name, values, bytes: bytes.length }, callLimits, maxValueBytes);
    if (this.#bytes > 0 && this.#bytes + CALL_BYTES + bytes.length > MAX_WAITING_BYTES) {
      const text = `waiting calls take ${Math.round(this.#bytes / 2 ** 20)} MiB; await some before you make more`;
      throw new PlogError("BUSY", text, writes ? "not-applied" : undefined);
    }
    const { signal } = encoder;
    if (signal?.aborted === true) throw abortError(name, signal.reason);
    const isHeld = this.holdOf(name, values);
    const lane = this.#laneOf(rule.key(values), rule.isOrdered && !waits);
    const [flow, sinceTick] = [flowOf(name, waits), this.#nodes.clock.tick()];
    const call = new Call(this, {
      bytes,
      flow,
      isRepeatable: !writes,
      name,
      number: ++this.#lastNumber,
      lane,
      sinceTick,
    });
    call.isHeld = isHeld;
    const result = new Promise((resolve, reject) => {
      call.resolve = resolve;
      call.reject = reject;
    });
    this.#count++;
    this.#bytes += CALL_BYTES + bytes.length;
    lane.calls.add(call);
    if (waits) this.#waits.add(call);
    if (waits && signal !== undefined) {
      const onAbort = (): void => this.#cancel(call, abortError(name, signal.reason));
      signal.addEventListener("abort", onAbort);
      call.unlisten = () => signal.removeEventListener("abort", onAbort);
    }
    if (lane.inFlight === 0 && !this.#parked.has(lane)) this.#flush(lane);
    else if (lane.connection !== null && isHeld === null && lane.connection === this.#nodes.choose(lane.key, NOBODY))
      this.#send(call, lane.connection);
    else lane.connection = null;
    return result;
  }

  #laneOf(key: Key | null, isShared: boolean): Lane {
    const known = key !== null && isShared ? this.#lanes.get(key) : undefined;
    if (known !== undefined) return known;
    const lane: Lane = { key, calls: new Set(), connection: null, inFlight: 0, applied: 0 };
    if (key !== null && isShared) this.#lanes.set(key, lane);
    return lane;
  }

  /** Tries the lanes that had no node, or were held. */
  readonly resume = (): void => {
    for (const lane of [...this.#parked]) if (this.#parked.delete(lane)) this.#flush(lane);
  };

  cancelWaits(reason: unknown): void {
    for (const call of [...this.#waits]) this.#cancel(call, reason);
  }

  idle(): Promise<void> {
    return this.#count === 0 ? Promise.resolve() : new Promise((resolve) => this.#onIdle.push(resolve));
  }

  /** A wait that writes may have taken something already, so it gets the answer of its node. */
  #cancel(call: Call, reason: unknown): void {
    call.abort ??= { reason };
    call.connection?.cancel(call);
    if (call.connection === null || call.isRepeatable) this.#fail(call, call.abort.reason);
  }

  #send(call: Call, connection: Connection): void {
    call.connection = connection;
    call.lane.inFlight++;
    call.bytes.writeUInt32LE(
      call.error === null ? 0 : Math.min(0xffff_ffff, this.#nodes.clock.tick() - call.sinceTick),
      4,
    );
    connection.send(call);
  }

  /** Sends the calls of a lane that has none in flight. */
  #flush(lane: Lane): void {
    let isHeld = false;
    for (const call of lane.calls) {
      isHeld ||= call.isHeld?.() === true;
      // A later write has overtaken it.
      if (call.error !== null && !call.isRepeatable && call.number < lane.applied) this.#fail(call, call.error);
    }
    for (const first of lane.calls) {
      const connection = isHeld ? null : this.#nodes.choose(lane.key, first.tried);
      if (connection !== null) {
        lane.connection = connection;
        for (const call of lane.calls) this.#send(call, connection);
        return;
      }
      const error = isHeld ? null : this.#whyHopeless(first);
      if (error === null) {
        this.#park(lane);
        return;
      }
      this.#fail(first, error);
    }
  }

  /** For a call that has no node. Null: it waits for one. */
  #whyHopeless(call: Call): PlogError | null {
    const { clock, requestMs, denial, isConnected } = this.#nodes;
    const outcome = call.isRepeatable ? undefined : "not-applied";
    if (denial !== null) return new PlogError(denial.code, denial.message, outcome);
    if (call.error !== null && call.tried.length > 0 && isConnected && call.lostTick === null) return call.error;
    call.lostTick ??= call.error === null ? call.sinceTick : clock.tick();
    return clock.tick() - call.lostTick < requestMs
      ? null
      : new PlogError("NOQUORUM", this.#nodes.whyUnreached(), outcome);
  }

  #park(lane: Lane): void {
    lane.connection = null;
    this.#parked.add(lane);
    this.#timer ??= this.#nodes.clock.after(CHECK_MS, () => {
      this.#timer = null;
      this.resume();
    });
  }

  onResult(call: Call, result: unknown): void {
    this.#land(call, true);
    if (this.#finish(call)) call.resolve(result);
    this.#continue(call.lane);
  }

  onFailure(call: Call, error: Error, reason: "gone" | "refused" | null): void {
    const { lane, connection } = call;
    const isUnknown = error instanceof PlogError && error.outcome === "unknown";
    this.#land(call, isUnknown);
    if (call.abort !== null && !isUnknown) this.#fail(call, call.abort.reason);
    else if (reason === null || !(error instanceof PlogError) || connection === null) this.#fail(call, error);
    else if (this.#mayRepeat(call, reason, connection)) [call.error, lane.connection] = [error, null];
    else this.#fail(call, error);
    this.#continue(lane);
  }

  #mayRepeat(call: Call, reason: "gone" | "refused", connection: Connection): boolean {
    const { clock, requestMs } = this.#nodes;
    const [tick, isWait] = [clock.tick(), this.#waits.has(call)];
    connection.ping();
    call.tried = [...call.tried, connection].filter(({ hasEnded }) => !hasEnded);
    if (reason === "gone") {
      // A wait can outlast any number of nodes.
      call.lostTick = isWait ? tick : (call.lostTick ?? tick);
      return tick - call.lostTick <= 2 * requestMs;
    }
    call.lostTick = null;
    // A node that has lost its majority needs its whole time limit to notice that. So one more is tried.
    return call.tried.length < MOST_REFUSALS && (call.error === null || isWait || tick - call.sinceTick < requestMs);
  }

  #land(call: Call, mayHaveApplied: boolean): void {
    call.connection = null;
    call.lane.inFlight--;
    if (mayHaveApplied && !call.isRepeatable) call.lane.applied = Math.max(call.lane.applied, call.number);
  }

  #continue(lane: Lane): void {
    if (lane.inFlight === 0 && lane.calls.size > 0) this.#flush(lane);
  }

  #fail(call: Call, error: unknown): void {
    if (this.#finish(call)) call.reject(error);
  }

  /** False: it has ended before. */
  #finish(call: Call): boolean {
    const { lane } = call;
    if (!lane.calls.delete(call)) return false;
    if (lane.calls.size === 0) {
      this.#parked.delete(lane);
      if (lane.key !== null && this.#lanes.get(lane.key) === lane) this.#lanes.delete(lane.key);
    }
    this.#waits.delete(call);
    call.unlisten();
    this.#bytes -= CALL_BYTES + call.bytes.length;
    if (--this.#count === 0) for (const resolve of this.#onIdle.splice(0)) resolve();
    return true;
  }
}

/** What a node rejects such a call with. */
function abortError(name: RequestName, reason: unknown): unknown {
  return name === "waitForChange" ? new PlogError("INVALID", "the wait was aborted", "not-applied", reason) : reason;
}
