/** Runs the function of a client's transaction against one node, which keeps its drafts and commits them (R3). */
import type { PlogError } from "../../base/plog-error.ts";
import type { Committed, RunBody, TransactionLimits } from "../calls/backend.ts";
import { Patience } from "../calls/patience.ts";
import type { Connection } from "./connection.ts";
import { reasonToRepeat } from "./dispatcher.ts";
import type { Nodes } from "./nodes.ts";
import { Fifo } from "./protocol.ts";
import { TransactionSession } from "./transaction-session.ts";

/** Further transactions of the client wait before their function begins. */
const MOST_RUNNING = 2000;
const MOST_NODES = 3;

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
  readonly #held = { bytes: 0 };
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

  async run<Result>(body: RunBody<Result>, limits: TransactionLimits): Promise<Committed<Result>> {
    const patience = new Patience(this.#nodes.clock, limits);
    if (++this.count > MOST_RUNNING) await this.#awaitPlace(patience);
    try {
      for (const tried: Connection[] = []; ;) {
        const parts = { nodes: this.#nodes, held: this.#held, patience, signal: limits.signal, tried };
        const session = new TransactionSession(++this.#lastId, parts);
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
      this.#leave();
    }
  }

  /** One that gives up still counts until its place is free, and then passes that on. */
  async #awaitPlace(patience: Patience): Promise<void> {
    const place = new Promise<void>((resume) => this.#waiting.push(resume));
    await patience.wait(place).catch((error: unknown) => {
      void place.then(() => this.#leave());
      throw error;
    });
  }

  #leave(): void {
    this.count--;
    this.#waiting.shift()?.();
  }

  /** Returns the error of a node that has certainly not applied it, and rejects with any other. */
  async #runAt<Result>(
    session: TransactionSession,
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
