/** Connections to nodes as the backend of a client. It stores no data and commits nothing, so its death blocks no key. */
import { setMaxListeners } from "node:events";
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { sleep, waitUntil } from "../../services/common/timers.ts";
import type { Ask, Backend, Committed, Requests, RunBody, TransactionLimits } from "../calls/backend.ts";
import type { PrefixReceiver } from "../calls/prefix-watches.ts";
import { ruleOf } from "../calls/rules.ts";
import { Changes } from "./changes.ts";
import { Dispatcher } from "./dispatcher.ts";
import { type ClientMachine, type ClientSettings, Nodes } from "./nodes.ts";
import { Transactions } from "./transactions.ts";

const POLL_MS = 10;
const WHILE_CLOSING: ReadonlySet<string> = new Set(["lock.renew", "lock.release", "lock.withdraw"]);

const closedError = (outcome?: "not-applied"): PlogError => new PlogError("FAILED", "the client was closed", outcome);

export class ClientBackend implements Backend {
  readonly clock: Clock;
  readonly random: () => number;
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;
  readonly failed: Promise<PlogError>;
  readonly #nodes: Nodes;
  readonly #dispatcher: Dispatcher;
  readonly #changes: Changes;
  readonly #transactions: Transactions;
  #onConnected = (): void => undefined;
  /** The batches with a request id that have not ended. */
  #trying = 0;
  #takesTries = true;
  #hasEnded = false;

  constructor(machine: ClientMachine, settings: ClientSettings) {
    this.clock = machine.clock;
    this.random = machine.random;
    setMaxListeners(0, this.closed);
    const nodes = (this.#nodes = new Nodes(machine, settings));
    this.#dispatcher = new Dispatcher(nodes);
    this.#changes = new Changes(nodes, this.#dispatcher);
    this.#transactions = new Transactions(nodes);
    nodes.onNews = (connection, notice) => this.#changes.onNotice(connection, notice);
    this.failed = new Promise((resolve) => {
      nodes.onChange = () => {
        if (this.#hasEnded) return;
        const { denial } = nodes;
        if (denial !== null) resolve(denial);
        if (denial !== null || nodes.isConnected) this.#onConnected();
        this.#changes.check();
        this.#dispatcher.resume();
      };
    });
  }

  /** Resolves when a node has accepted the client. Otherwise it rejects with a PlogError, and leaves nothing open. */
  async connect(): Promise<this> {
    const nodes = this.#nodes;
    await new Promise<void>((resolve) => {
      const timer = this.clock.after(nodes.requestMs, resolve);
      this.#onConnected = () => {
        timer.cancel();
        resolve();
      };
    });
    if (nodes.isConnected) return this;
    const error =
      nodes.denial ??
      new PlogError(
        "NOQUORUM",
        `${nodes.whyUnreached()}; check \`nodes\`, and whether they need another \`secret\` or \`tls\``,
      );
    this.#end();
    throw error;
  }

  readonly ask: Ask = async (name, ...values) => {
    if (this.#hasEnded || (this.closed.aborted && !this.#takesWhileClosing(name, values)))
      throw closedError(ruleOf(name).writes(values) ? "not-applied" : undefined);
    const answer = name === "waitForChange" ? this.#waitForChange(values) : this.#dispatcher.submit(name, values);
    return (await answer) as never; // the node answers this request
  };

  #takesWhileClosing(name: string, values: readonly unknown[]): boolean {
    if (name !== "batch") return WHILE_CLOSING.has(name);
    const [, , extras] = values as Parameters<Requests["batch"]>; // by the name of the request
    return this.#takesTries && extras?.proof !== undefined;
  }

  /** A node only reports that a large value has changed (R5). */
  async #waitForChange(values: readonly unknown[]): Promise<unknown> {
    const [key, version] = values as Parameters<Requests["waitForChange"]>; // by the name of the request
    for (;;) {
      try {
        return await this.#dispatcher.submit("waitForChange", values);
      } catch (error) {
        if (!(error instanceof PlogError) || error.code !== "TOO_LARGE") throw error;
      }
      const found = await this.ask("get", key);
      if ((found?.version ?? 0) !== version) return found;
      this.closed.throwIfAborted();
    }
  }

  transaction<Result>(body: RunBody<Result>, limits: TransactionLimits): Promise<Committed<Result>> {
    if (this.closed.aborted) throw closedError("not-applied");
    return this.#transactions.run(body, limits);
  }

  tries<Result>(run: () => Promise<Result>): Promise<Result> {
    if (this.closed.aborted) throw closedError("not-applied");
    this.#trying++;
    return run().finally(() => this.#trying--);
  }

  started(): Promise<void> {
    return Promise.resolve();
  }

  async ready(): Promise<void> {
    for (const nodes = this.#nodes; ;) {
      this.closed.throwIfAborted();
      if (nodes.denial !== null) throw nodes.denial;
      if (nodes.hasHealthy) return;
      await sleep(this.clock, POLL_MS);
    }
  }

  nowMs(): number {
    const wallMs = this.#nodes.wallMs();
    if (wallMs !== null) return wallMs;
    throw new PlogError("NOQUORUM", "no node has known the time of the cluster yet", "not-applied");
  }

  wallMs(): number {
    return this.#nodes.wallMs() ?? this.clock.wallMs();
  }

  maxValueBytes(): number {
    return this.#nodes.maxValueBytes;
  }

  splitByNodes(keys: readonly Key[]): Key[][] {
    return this.#nodes.splitByHolders(keys);
  }

  follow(receiver: PrefixReceiver): () => void {
    return this.#changes.follow(receiver);
  }

  hint(onKey: (key: Key) => void): () => void {
    return this.#changes.follow({ onChange: onKey, onGap: () => undefined });
  }

  want(prefix: Key): () => void {
    return this.#changes.want(prefix);
  }

  whyUninformed(): PlogError | null {
    return this.#changes.whyUninformed();
  }

  async close(last: () => Promise<void>): Promise<void> {
    const [transactions, dispatcher] = [this.#transactions, this.#dispatcher];
    this.#closing.abort(closedError());
    dispatcher.cancelWaits(closedError());
    await waitUntil(
      this.clock,
      this.clock.tick() + this.#nodes.requestMs,
      () => transactions.count + this.#trying === 0,
    );
    this.#takesTries = false;
    transactions.refuse(closedError("not-applied"));
    await Promise.allSettled([dispatcher.idle(), ...transactions.commits]);
    await last();
    await dispatcher.idle();
    this.#end();
  }

  #end(): void {
    this.#hasEnded = true;
    this.#nodes.close();
  }
}
