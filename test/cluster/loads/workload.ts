// A load that records a history. The clients wait for each reply and use all nodes. The keys are
// counters (INCR, GET) and registers (SET, GET, DEL, SET NX, VGET, VSET). Each value is written only once, so that the
// checker can distinguish the writes.
import { Random } from "../../../src/base/random.ts";
import type { Call, HistoryOperation, Reply, CallOutcome } from "../../verification/swarm/history.ts";
import type { Cluster } from "../../support/cluster.mjs";
import type { Answer } from "../../support/reply.ts";
import type { RespClient } from "../../support/resp-client.mjs";
import { RespFailure } from "../../support/resp.mjs";
import { fateOf, Load, type Sent } from "./load.ts";

/** A client waits no longer than this for a reply. */
const COMMAND_TIMEOUT_MS = 8_000;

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
  const status = fateOf(answer);
  return status === "replied" ? { status, reply: replyOf(call, answer.value) } : { status };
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

export class Workload extends Load {
  readonly history: HistoryOperation[] = [];
  /** Number of error replies by their first word, and of "lost" and "timeout". */
  readonly troubles = new Map<string, number>();
  /** The longest time in ms that a client waited between two definite replies. */
  longestWaitMs = 0;
  longestWait = "";
  readonly #options: WorkloadOptions;
  readonly #versions = new Map<string, number>();
  #serial = 0;
  readonly #random: Random;
  /** For each client: its present node, and the time of its newest definite reply. */
  readonly #targets = new Map<number, number>();
  readonly #repliedMs = new Map<number, number>();

  constructor(cluster: Cluster, options: WorkloadOptions) {
    super(cluster, options.clients);
    this.#options = options;
    this.#random = new Random(options.seed);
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
    for (const node of this.cluster.nodes) {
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

  protected async send(id: number): Promise<Sent> {
    const node = (this.#targets.get(id) ?? id) % this.cluster.nodes.length;
    const client = await this.connection(id, node);
    if (client === null) {
      if (this.#options.pinned !== true) this.#targets.set(id, node + 1);
      return null;
    }
    const { key, call } = this.#draw(this.#random);
    const sinceMs = this.#repliedMs.get(id) ?? performance.now();
    const { status } = await this.#perform(client, id, key, call);
    const nowMs = performance.now();
    if (nowMs - sinceMs > this.longestWaitMs) {
      this.longestWaitMs = nowMs - sinceMs;
      this.longestWait = `client ${id} at ${nowMs.toFixed(0)} ms, ${words(key, call).join(" ")}: ${status}`;
    }
    this.#repliedMs.set(id, status === "replied" ? nowMs : sinceMs);
    return status === "replied" ? { node, isWrite: call.kind !== "read" && call.kind !== "read-version" } : null;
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
