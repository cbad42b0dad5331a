// Clients that keep a cluster busy and record a history. They wait for each reply and use all nodes. The keys are
// counters (INCR, GET) and registers (SET, GET, DEL, SET NX, VGET, VSET). Each value is written only once, so that the
// checker can distinguish the writes.
//
// The outcome is unknown after -UNKNOWN, a lost connection or a timeout. Every other error means that the command was
// not applied.
import { Random } from "../../src/base/random.js";
import type { Call, HistoryOperation, Reply, CallOutcome } from "../verification/swarm/history.js";
import type { Cluster } from "../support/cluster.mjs";
import { pause } from "../support/processes.mjs";
import type { Answer } from "../support/reply.js";
import { RespClient } from "../support/resp-client.mjs";
import { RespFailure } from "../support/resp.mjs";

/** A client waits no longer than this for a reply. */
const COMMAND_TIMEOUT_MS = 8_000;
const RECONNECT_PAUSE_MS = 10;

/**
 * Configuration for tests that demand that each change raises a version by exactly one. By default, the nodes can
 * collect a deleted key of the workload within a minute of their start, and then its version jumps (F1).
 */
export const NO_COLLECTIONS = "collection: { enabled: false }";

export interface WorkloadOptions {
  readonly clients: number;
  readonly counters: number;
  readonly registers: number;
  readonly seed: number;
  /** Each client always uses the same node. */
  readonly pinned?: boolean;
}

/** A successful read or write, with its times on the clock of performance.now(). */
export interface Success {
  readonly node: number;
  readonly isWrite: boolean;
  readonly sentMs: number;
  readonly atMs: number;
}

/** Monotonic clock of this process, in microseconds. */
export function nowUs(): number {
  return Math.round(performance.now() * 1000);
}

export function words(key: string, call: Call): string[] {
  switch (call.kind) {
    case "read":
      return ["GET", key];
    case "read-version":
      return ["VGET", key];
    case "set":
      return ["SET", key, call.value];
    case "set-absent":
      return ["SET", key, call.value, "NX"];
    case "set-version":
      return ["VSET", key, call.value, String(call.version)];
    case "delete":
      return ["DEL", key];
    case "add":
      return ["INCRBY", key, String(call.delta)];
  }
}

/** Converts a reply to the outcome in a history. */
export function outcomeOf(call: Call, answer: Answer): CallOutcome {
  if (answer.status !== "reply") return { status: "unknown" };
  const { value } = answer;
  if (value instanceof RespFailure) return { status: value.prefix === "UNKNOWN" ? "unknown" : "not-applied" };
  return { status: "replied", reply: replyOf(call, value) };
}

function replyOf(call: Call, value: Exclude<Answer, { status: "lost" | "timeout" }>["value"]): Reply {
  if (call.kind === "set" || call.kind === "set-absent") {
    if (value === "OK") return 1;
    if (value === null && call.kind === "set-absent") return 0;
  } else if (call.kind === "read-version" && Array.isArray(value)) {
    const [version, text]: unknown[] = value;
    if (typeof version === "number" && typeof text === "string") return [version, text];
  } else if (value === null || typeof value === "number" || typeof value === "string") {
    return value;
  }
  throw new Error(`${call.kind}: an answer of the wrong shape: ${JSON.stringify(value)}`);
}

export class Workload {
  readonly history: HistoryOperation[] = [];
  readonly successes: Success[] = [];
  /** Number of error replies by their first word, and of "lost" and "timeout". */
  readonly troubles = new Map<string, number>();
  /** The longest time in ms that a client waited between two definite replies. */
  longestWaitMs = 0;
  longestWait = "";
  readonly #cluster: Cluster;
  readonly #options: WorkloadOptions;
  readonly #versions = new Map<string, number>();
  #serial = 0;
  #running = true;
  #clients: Promise<void>[] = [];

  constructor(cluster: Cluster, options: WorkloadOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  start(): void {
    this.#running = true;
    this.#clients = Array.from({ length: this.#options.clients }, (_, i) => this.#run(i));
  }

  /** Stops each client after its present command. */
  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#clients);
  }

  get keys(): string[] {
    const { counters, registers } = this.#options;
    return [
      ...Array.from({ length: counters }, (_, i) => `counter:${String(i)}`),
      ...Array.from({ length: registers }, (_, i) => `register:${String(i)}`),
    ];
  }

  /** Reads every key through every node. The reads are part of the history. */
  async readAll(): Promise<Map<string, string | null>> {
    const found = new Map<string, string | null>();
    for (const node of this.#cluster.nodes) {
      const client = await node.connect();
      for (const key of this.keys) {
        const outcome = await this.#perform(client, -1, key, { kind: "read" });
        if (outcome.status !== "replied")
          throw new Error(`${node.plan.id} did not answer GET ${key}: ${outcome.status}`);
        found.set(key, typeof outcome.reply === "string" ? outcome.reply : null);
      }
      client.close();
    }
    return found;
  }

  /** The possible sums of a counter: without and with the writes of unknown outcome. */
  counterBounds(key: string): { acknowledged: number; atMost: number } {
    let acknowledged = 0;
    let atMost = 0;
    for (const { key: other, call, outcome } of this.history) {
      if (other !== key || call.kind !== "add" || outcome.status === "not-applied") continue;
      atMost += call.delta;
      if (outcome.status === "replied") acknowledged += call.delta;
    }
    return { acknowledged, atMost };
  }

  summary(): string {
    const count = (status: CallOutcome["status"]): string =>
      String(this.history.filter(({ outcome }) => outcome.status === status).length);
    const troubles = [...this.troubles].map(([name, times]) => `${name} ${String(times)}`).join(", ");
    return (
      `${String(this.history.length)} operations: ${count("replied")} answered, ${count("unknown")} unknown, ` +
      `${count("not-applied")} not applied; troubles: ${troubles || "none"}; ` +
      `longest wait ${this.longestWaitMs.toFixed(0)} ms (${this.longestWait})`
    );
  }

  async #run(id: number): Promise<void> {
    const random = new Random(this.#options.seed * 1000 + id);
    let target = id % this.#cluster.nodes.length;
    let client: RespClient | null = null;
    let lastUsefulMs = performance.now();
    while (this.#running) {
      if (client === null || client.ended) {
        client = await this.#connect(target);
        if (client === null) {
          if (this.#options.pinned !== true) target = (target + 1) % this.#cluster.nodes.length;
          await pause(RECONNECT_PAUSE_MS);
          continue;
        }
      }
      const { key, call } = this.#draw(random);
      const sentMs = performance.now();
      const outcome = await this.#perform(client, id, key, call);
      const nowMs = performance.now();
      const waitedMs = nowMs - lastUsefulMs;
      if (waitedMs > this.longestWaitMs) {
        this.longestWaitMs = waitedMs;
        this.longestWait = `client ${String(id)} at ${nowMs.toFixed(0)} ms, ${words(key, call).join(" ")}: ${outcome.status}`;
      }
      if (outcome.status === "replied") {
        lastUsefulMs = nowMs;
        const isWrite = call.kind !== "read" && call.kind !== "read-version";
        this.successes.push({ node: target, isWrite, sentMs, atMs: nowMs });
      } else if (!client.ended) await pause(RECONNECT_PAUSE_MS);
      if (client.ended && this.#options.pinned !== true) target = (target + 1) % this.#cluster.nodes.length;
    }
    client?.close();
  }

  async #connect(target: number): Promise<RespClient | null> {
    const node = this.#cluster.node(target);
    return node.alive ? RespClient.connect(node.plan.clientPort, { host: node.plan.host.address }) : null;
  }

  #draw(random: Random): { key: string; call: Call } {
    const { counters, registers } = this.#options;
    const place = random.below(counters + registers);
    if (place < counters) {
      const key = `counter:${String(place)}`;
      return { key, call: random.chance(0.7) ? { kind: "add", delta: 1 } : { kind: "read" } };
    }
    const key = `register:${String(place - counters)}`;
    const value = `v${String(this.#serial++)}`;
    const draw = random.below(100);
    if (draw < 30) return { key, call: { kind: "read" } };
    if (draw < 50) return { key, call: { kind: "set", value } };
    if (draw < 60) return { key, call: { kind: "delete" } };
    if (draw < 72) return { key, call: { kind: "set-absent", value } };
    if (draw < 84) return { key, call: { kind: "read-version" } };
    return { key, call: { kind: "set-version", value, version: this.#versions.get(key) ?? 0 } };
  }

  async #perform(client: RespClient, id: number, key: string, call: Call): Promise<CallOutcome> {
    const start = nowUs();
    const answer = await client.call(words(key, call), COMMAND_TIMEOUT_MS);
    const outcome = outcomeOf(call, answer);
    this.history.push({ client: id, key, call, start, end: nowUs(), outcome });
    this.#noteVersion(key, call, outcome);
    this.#noteTrouble(answer);
    return outcome;
  }

  /** Records the newest version that any client has seen, for the next VSET. */
  #noteVersion(key: string, call: Call, outcome: CallOutcome): void {
    if (outcome.status !== "replied") return;
    const { reply } = outcome;
    if (call.kind === "read-version") {
      this.#versions.set(key, typeof reply === "object" && reply !== null ? reply[0] : 0);
    } else if (call.kind === "set-version" && typeof reply === "number") {
      this.#versions.set(key, reply);
    }
  }

  #noteTrouble(answer: Answer): void {
    let name: string = answer.status;
    if (answer.status === "reply") {
      if (!(answer.value instanceof RespFailure)) return;
      name = answer.value.message.slice(0, 60);
    }
    this.troubles.set(name, (this.troubles.get(name) ?? 0) + 1);
  }
}
