// Clients that keep a cluster of processes busy. This class runs them and records when they succeed. Each subclass says
// what they send, and what must be true afterwards.
import { onTestFinished } from "vitest";
import { type Cluster, LONG } from "../../support/cluster.mjs";
import { pause, until } from "../../support/processes.mjs";
import type { Answer } from "../../support/reply.ts";
import type { RespClient } from "../../support/resp-client.mjs";
import { RespFailure } from "../../support/resp.mjs";

/** Ends a wait for clients that make no progress. */
const HANGS_MS = 240_000;
/** A client waits no longer for a reply. */
export const REPLY_MS = 60_000;
/** Pause of a client after a failure. */
const RETRY_MS = 10;

/** A successful request, with its times on the clock of performance.now(). `node` is -1 if a client library chose it. */
export interface Success {
  readonly node: number;
  readonly isWrite: boolean;
  readonly sentMs: number;
  readonly atMs: number;
}

/** Null: the request failed. */
export type Sent = Pick<Success, "node" | "isWrite"> | null;

export type Fate = "replied" | "unknown" | "not-applied";

/** The outcome is unknown after -UNKNOWN, a lost connection or a timeout. Other errors promise that nothing was applied. */
export function fateOf(answer: Answer): Fate {
  if (answer.status !== "reply") return "unknown";
  if (!(answer.value instanceof RespFailure)) return "replied";
  return answer.value.prefix === "UNKNOWN" ? "unknown" : "not-applied";
}

/** Null: the answer is no array. */
export function listOf(answer: Answer): readonly unknown[] | null {
  return answer.status === "reply" && Array.isArray(answer.value) ? answer.value : null;
}

export abstract class Load {
  readonly successes: Success[] = [];
  protected readonly cluster: Cluster;
  /** Requests per second of all clients while a short test waits for something else, such as a move or a start. */
  protected backgroundRate = 30;
  readonly #count: number;
  readonly #connections = new Map<string, RespClient>();
  #clients: Promise<void>[] = [];
  #isRunning = false;
  #waiters = 0;
  #failure: Error | null = null;

  constructor(cluster: Cluster, clients: number) {
    this.cluster = cluster;
    this.#count = clients;
  }

  /** Sends one request of this client, and waits for its end. An exception fails the test. */
  protected abstract send(client: number): Promise<Sent>;

  start(): this {
    this.#isRunning = true;
    this.#clients = Array.from({ length: this.#count }, (_, client) => this.#run(client));
    onTestFinished(() => {
      this.#isRunning = false;
    });
    return this;
  }

  /** Stops each client after its present request. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clients);
    for (const connection of this.#connections.values()) connection.close();
    if (this.#failure !== null) throw this.#failure;
  }

  /** Runs the clients at full speed until the condition holds. So a fault that follows at once meets requests in progress. */
  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    this.#waiters++;
    await until(what, () => this.#failure !== null || isDone(), HANGS_MS).finally(() => this.#waiters--);
    if (this.#failure !== null) throw this.#failure;
  }

  /** Waits for this many acknowledged writes that begin from now on: in all, or at each of `nodes`. */
  async further(count: number, nodes?: readonly number[]): Promise<void> {
    const [from, fromMs] = [this.successes.length, performance.now()];
    await this.until(`${count} further writes`, () => {
      const writes = this.successes.slice(from).filter(({ isWrite, sentMs }) => isWrite && sentMs >= fromMs);
      const counts = nodes?.map((one) => writes.filter(({ node }) => node === one).length) ?? [writes.length];
      return counts.every((written) => written >= count);
    });
  }

  /** The longest part of an interval in which none of these nodes acknowledged a write. Both ends count. */
  longestGapMs(nodes: readonly number[], fromMs: number, toMs: number): number {
    let [longest, last] = [0, fromMs];
    for (const { node, isWrite, atMs } of this.successes) {
      if (!isWrite || !nodes.includes(node) || atMs < fromMs || atMs > toMs) continue;
      [longest, last] = [Math.max(longest, atMs - last), atMs];
    }
    return Math.max(longest, toMs - last);
  }

  /** The client's own connection to a node. Null: the node accepts none. */
  protected async connection(client: number, node: number): Promise<RespClient | null> {
    const name = `${client} ${node}`;
    const known = this.#connections.get(name);
    if (known?.ended === false) return known;
    const fresh = this.cluster.node(node).alive ? await this.cluster.node(node).tryConnect() : null;
    if (fresh !== null) this.#connections.set(name, fresh);
    return fresh;
  }

  async #run(client: number): Promise<void> {
    try {
      while (this.#isRunning) {
        const sentMs = performance.now();
        const sent = await this.send(client);
        if (sent === null) await pause(RETRY_MS);
        else this.successes.push({ ...sent, sentMs, atMs: performance.now() });
        const nextMs = LONG ? 0 : performance.now() + (1000 * this.#count) / this.backgroundRate;
        await until("the rest ends", () => this.#waiters > 0 || !this.#isRunning || performance.now() >= nextMs);
      }
    } catch (error) {
      this.#failure ??= error instanceof Error ? error : new Error(String(error));
    }
  }
}
