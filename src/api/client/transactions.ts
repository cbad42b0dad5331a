/** Runs the function of a client's transaction against one node, which keeps its drafts and commits them (R3). */
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { sleep } from "../../services/common/timers.ts";
import { NEEDS_UPGRADE } from "../../services/keys/noted-spans.ts";
import type { Ask, Committed, KeyRequests, RunBody } from "../calls/backend.ts";
import { ruleOf } from "../calls/rules.ts";
import type { Connection } from "./connection.ts";
import { reasonToRepeat } from "./dispatcher.ts";
import type { Nodes } from "./nodes.ts";
import { appendsNeedUpgrade, Fifo, type RunEnd } from "./protocol.ts";
import { Decoder, Encoder } from "./values.ts";

/** Further transactions of the client wait before their function begins. */
const MOST_RUNNING = 2000;
const MOST_NODES = 3;
const CHECK_MS = 20;

/**
 * A connection that has died while the process was frozen says nothing about its node. Neither does one that was sent away:
 * CLIENT KILL USER does that at all nodes, one after the other.
 */
const counts = ({ isThawing, isLeaving }: Connection): boolean => !isThawing && !isLeaving;

export class Transactions {
  /** Those that have not ended. */
  count = 0;
  readonly #nodes: Nodes;
  readonly #waiting = new Fifo<() => void>();
  #lastId = 0;
  #refusal: PlogError | null = null;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** No commit is sent any more. */
  refuse(error: PlogError): void {
    this.#refusal = error;
  }

  /** The commits that were sent, and have no answer. */
  readonly commits = new Set<Promise<unknown>>();

  async run<Result>(body: RunBody<Result>, timeoutMs: number | undefined): Promise<Committed<Result>> {
    if (++this.count > MOST_RUNNING) await new Promise<void>((resume) => this.#waiting.push(resume));
    try {
      for (const tried: Connection[] = []; ;) {
        const session = new Session(this.#nodes, ++this.#lastId, { timeoutMs, tried });
        const ending = await this.#runAt(session, body);
        if ("result" in ending) return ending;
        const { connection } = session;
        if (connection === null || this.#refusal !== null) throw ending.error;
        tried.push(connection);
        const hasOther =
          reasonToRepeat(ending.error) === "gone" || connection.hasEnded || this.#nodes.choose(null, tried) !== null;
        if (!hasOther || tried.filter(counts).length >= MOST_NODES) throw ending.error;
      }
    } finally {
      this.count--;
      this.#waiting.shift()?.();
    }
  }

  /** Returns the error of a node that has certainly not applied it, and rejects with any other. */
  async #runAt<Result>(
    session: Session,
    body: RunBody<Result>,
  ): Promise<Committed<Result> | { readonly error: unknown }> {
    for (;;) {
      const [run] = await Promise.allSettled([body(session.ask, () => 0)]);
      if (this.#refusal !== null) throw this.#refusal;
      const commit = session.end(run.status === "fulfilled");
      this.commits.add(commit);
      const [end] = await Promise.allSettled([commit]);
      this.commits.delete(commit);
      if (end.status === "rejected" && reasonToRepeat(end.reason) !== null) return { error: end.reason };
      if (end.status === "rejected") throw end.reason;
      if (end.value === "again") continue;
      if (run.status === "rejected") throw run.reason;
      return { result: run.value, strings: end.value === "failed" ? [] : end.value.strings };
    }
  }
}

/** A transaction at one node. It begins with its first request, whose key chooses the node. */
class Session {
  connection: Connection | null = null;
  readonly #nodes: Nodes;
  readonly #id: number;
  readonly #options: { readonly timeoutMs: number | undefined; readonly tried: readonly Connection[] };
  /** The requests that have no answer. */
  readonly #pending = new Set<Promise<unknown>>();
  #begun: Promise<Connection> | null = null;
  #isOpen = false;
  #writes = false;

  constructor(
    nodes: Nodes,
    id: number,
    options: { readonly timeoutMs: number | undefined; readonly tried: readonly Connection[] },
  ) {
    this.#nodes = nodes;
    this.#id = id;
    this.#options = options;
  }

  readonly ask: Ask<KeyRequests> = (name, ...values) => {
    const answer = this.#request(name, ...values);
    const forget = (): boolean => this.#pending.delete(answer);
    this.#pending.add(answer);
    answer.then(forget, forget);
    return answer;
  };

  readonly #request: Ask<KeyRequests> = async (name, ...values) => {
    const rule = ruleOf(name);
    this.#writes ||= rule.writes(values);
    this.#begun ??= this.#begin(rule.key(values));
    const send = (connection: Connection, sent: unknown): Promise<unknown> => {
      // A node of 0.10.0 would only answer that it does not understand the request.
      if (name === "range" && connection.state?.lineage === undefined)
        throw new PlogError("INVALID", NEEDS_UPGRADE, "not-applied");
      if (name === "logs.append" && connection.state?.lineage === undefined) throw appendsNeedUpgrade();
      return connection.request("tx.call", [this.#id, name, sent], "transactions");
    };
    if (this.connection !== null && this.#isOpen) return (await send(this.connection, values)) as never; // the node answers this request
    // The caller may change its buffers before a node is found.
    const copy = new Decoder(new Encoder(0, "request").encode(values), 0, "request").decode();
    return (await this.#begun.then((connection) => send(connection, copy))) as never;
  };

  async #begin(key: Key | null): Promise<Connection> {
    const nodes = this.#nodes;
    const untilTick = nodes.clock.tick() + nodes.requestMs;
    const choose = (): Connection | null => nodes.choose(key, this.#options.tried);
    let connection = choose();
    const isAtOnce = connection !== null;
    for (; connection === null; connection = choose()) {
      const { denial } = nodes;
      if (denial !== null || nodes.clock.tick() >= untilTick)
        throw new PlogError(denial?.code ?? "NOQUORUM", denial?.message ?? nodes.whyUnreached(), "not-applied");
      await sleep(nodes.clock, CHECK_MS);
    }
    connection.tell("tx.begin", [this.#id, this.#options.timeoutMs]); // its error is also that of "tx.end"
    // Otherwise later requests would overtake those that have waited.
    [this.connection, this.#isOpen] = [connection, isAtOnce];
    return connection;
  }

  /** Ends a run. Only a lost commit of writes has an unknown outcome. */
  async end(commits: boolean): Promise<RunEnd> {
    if (this.#begun === null) return commits ? { strings: [] } : "failed";
    // A function that throws leaves requests behind. The end would overtake them, and they would join the next run.
    await Promise.allSettled(this.#pending);
    const connection = await this.#begun;
    const writes = commits && this.#writes;
    this.#writes = false;
    try {
      return (await connection.request("tx.end", [this.#id, commits], "free", writes)) as RunEnd; // the form of this request
    } catch (error) {
      const lacksOutcome = error instanceof PlogError && error.outcome === undefined;
      throw lacksOutcome ? new PlogError(error.code, error.message, "not-applied") : error;
    }
  }
}
