/**
 * A transaction of a client at one node. The key of its first call chooses that node. Its beginning and its unconditional writes
 * need no answer, so they travel with the next request (R3).
 */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { sleep } from "../../services/common/timers.ts";
import { setOptionsOf, valueOf } from "../calls/arguments.ts";
import type { Ask, RunRequests } from "../calls/backend.ts";
import { CheckedBatch } from "../calls/batch.ts";
import { snapshotOf } from "../calls/batches.ts";
import type { Patience } from "../calls/patience.ts";
import { ruleOf } from "../calls/rules.ts";
import { onAbort } from "../calls/signals.ts";
import { upgradeError } from "../errors.ts";
import type { Connection } from "./connection.ts";
import type { Nodes } from "./nodes.ts";
import { type Preface, type RunEnd, WINDOW } from "./protocol.ts";
import { isOlder, upgradeErrorOf } from "./upgrades.ts";
import { copyOfValues, Decoder, Encoder } from "../calls/values.ts";

const CHECK_MS = 20;
/** Of all transactions of a client. A write beyond that is a request, because the ends of all must fit into the node's window. */
const MOST_HELD_BYTES = WINDOW.bytes / 2;
const MOST_HELD_WRITES = 4096;

export interface SessionParts {
  readonly nodes: Nodes;
  /** The writes of the client that wait for a request, or for its answer. */
  readonly held: { bytes: number };
  readonly patience: Patience;
  readonly signal: AbortSignal | undefined;
  readonly tried: readonly Connection[];
}

/** The writes that go with one request. */
interface Load {
  readonly writes: readonly Buffer[];
  readonly earlier: number;
}

export class TransactionSession {
  connection: Connection | null = null;
  readonly #id: number;
  readonly #parts: SessionParts;
  /** The requests that have no answer. */
  readonly #pending = new Set<Promise<unknown>>();
  /** Undefined: the function has made no call. */
  #firstKey: Key | null | undefined;
  #found: Promise<Connection> | null = null;
  #hasBegun = false;
  #isOpen = false;
  #writes = false;
  #held: Buffer[] = [];
  #sentWrites = 0;
  /** An older node has refused a write that the function takes for done. */
  #refusal: { readonly error: unknown } | null = null;

  constructor(id: number, parts: SessionParts) {
    this.#id = id;
    this.#parts = parts;
  }

  readonly ask: Ask<RunRequests> = (name, ...values) => this.#track(this.#answer(name, values)) as never; // the node answers this request

  #track(answer: Promise<unknown>): Promise<unknown> {
    const forget = (): boolean => this.#pending.delete(answer);
    this.#pending.add(answer);
    answer.then(forget, forget);
    return answer;
  }

  async #answer(name: keyof RunRequests, given: readonly unknown[]): Promise<unknown> {
    const rule = ruleOf(name);
    const write = this.#unconditional(name, given);
    const values = write ?? given;
    this.#writes ||= rule.writes(values);
    this.#firstKey ??= rule.key(values);
    if (write !== null && this.#hold(name, write)) return name === "set" ? 0 : null;
    // The caller may change its buffers before a node is found.
    const found = this.#find();
    const sent = this.#isOpen ? values : copyOfValues(values);
    return this.#withLoad(async (load) => {
      const connection = this.#isOpen && this.connection !== null ? this.connection : await found;
      if (!isOlder(connection))
        return connection.request("tx.call", [this.#id, name, sent, this.#preface(load)], "transactions");
      this.#sendApart(connection, load);
      return this.#askOlder(connection, name, sent);
    });
  }

  /** The arguments of a write that needs no answer, or null. It throws what the node would for wrong ones. */
  #unconditional(name: keyof RunRequests, values: readonly unknown[]): readonly unknown[] | null {
    const { maxValueBytes } = this.#parts.nodes;
    if (name === "batch") {
      const operations = (values as Parameters<RunRequests["batch"]>)[0].map(snapshotOf); // by the name of the request
      CheckedBatch.of(operations, maxValueBytes);
      return [operations, false];
    }
    if (name !== "set") return null;
    const [key, value, options] = values as Parameters<RunRequests["set"]>; // by the name of the request
    if (options !== undefined && setOptionsOf(options).condition.kind !== "none") return null;
    return [key, valueOf(value, maxValueBytes), options];
  }

  /** False: there is no room for it. */
  #hold(name: string, values: readonly unknown[]): boolean {
    const { held } = this.#parts;
    if (this.#held.length >= MOST_HELD_WRITES) return false;
    const bytes = new Encoder(0, "request").encode([name, values]);
    if (held.bytes + bytes.length > MOST_HELD_BYTES) return false;
    held.bytes += bytes.length;
    this.#held.push(bytes);
    return true;
  }

  async #withLoad<Result>(send: (load: Load) => Promise<Result>): Promise<Result> {
    const load = { writes: this.#held, earlier: this.#sentWrites };
    this.#held = [];
    this.#sentWrites += load.writes.length;
    try {
      return await send(load);
    } finally {
      for (const { length } of load.writes) this.#parts.held.bytes -= length;
    }
  }

  #preface({ writes, earlier }: Load): Preface {
    const begin = this.#hasBegun ? null : ([this.#parts.patience.leftMs] as const);
    this.#hasBegun = true;
    return [begin, writes, earlier];
  }

  /** A node of the previous release needs a request for each part of a preface. */
  #sendApart(connection: Connection, load: Load): void {
    const [begin, writes] = this.#preface(load);
    if (begin !== null) connection.tell("tx.begin", [this.#id, ...begin]); // its error is also that of "tx.end"
    for (const bytes of writes) {
      const [name, values] = new Decoder(Buffer.from(bytes), 0, "request").decode() as [string, unknown[]]; // as `#hold` has encoded it
      void this.#track(
        this.#askOlder(connection, name, values).catch((error: unknown) => (this.#refusal ??= { error })),
      );
    }
  }

  #askOlder(connection: Connection, name: string, values: readonly unknown[]): Promise<unknown> {
    const error = name === "batch" ? upgradeError("`tx.batch`") : upgradeErrorOf(name, values);
    return error === null
      ? connection.request("tx.call", [this.#id, name, values], "transactions")
      : Promise.reject(error);
  }

  #find(): Promise<Connection> {
    return (this.#found ??= this.#choose(this.#firstKey ?? null));
  }

  async #choose(key: Key | null): Promise<Connection> {
    const { nodes, tried, patience } = this.#parts;
    const untilTick = nodes.clock.tick() + nodes.requestMs;
    let connection = nodes.choose(key, tried);
    // Otherwise later requests would overtake those that have waited.
    this.#isOpen = connection !== null;
    for (; connection === null; connection = nodes.choose(key, tried)) {
      const { denial } = nodes;
      if (
        denial !== null ||
        nodes.clock.tick() >= untilTick ||
        patience.leftMs === 0 ||
        this.#parts.signal?.aborted === true
      )
        throw new PlogError(denial?.code ?? "NOQUORUM", denial?.message ?? nodes.whyUnreached(), "not-applied");
      await sleep(nodes.clock, CHECK_MS);
    }
    return (this.connection = connection);
  }

  /** Ends a run. Only a lost commit of writes has an unknown outcome. */
  async end(commits: boolean): Promise<RunEnd> {
    if (this.#firstKey === undefined) return commits ? { strings: [] } : "failed";
    // A function that throws leaves requests behind. The end would overtake them, and they would join the next run.
    if (this.#pending.size > 0) await Promise.allSettled(this.#pending);
    try {
      return await this.#withLoad(async (load) => this.#endAt(await this.#find(), load, commits));
    } catch (error) {
      const lacksOutcome = error instanceof PlogError && error.outcome === undefined;
      throw lacksOutcome ? new PlogError(error.code, error.message, "not-applied") : error;
    } finally {
      this.#writes = false;
      this.#sentWrites = 0;
    }
  }

  async #endAt(connection: Connection, load: Load, commits: boolean): Promise<RunEnd> {
    const { signal } = this.#parts;
    const id = this.#id;
    const send = (...values: unknown[]): Promise<RunEnd> =>
      connection.request("tx.end", [id, ...values], "free", values[0] === true && this.#writes) as Promise<RunEnd>; // the form of this request
    if (isOlder(connection)) {
      this.#sendApart(connection, load);
      await Promise.allSettled(this.#pending);
      const refusal = commits ? this.#refusal : null;
      this.#refusal = null;
      const end = await send(commits && refusal === null);
      if (refusal !== null && end !== "again") throw refusal.error;
      return end;
    }
    const ended = send(commits, this.#preface(load));
    if (signal === undefined) return ended;
    const cancel = (): void => connection.tell("tx.cancel", [id]);
    if (signal.aborted) cancel();
    return ended.finally(onAbort(signal, cancel));
  }
}
