/**
 * The subscriptions of the whole cluster, for a PUBLISH that cannot wait for its count: in a script or transaction. Each node
 * reports its own to each other node: all of them at the start of a *session*, and then the changes. A lost message ends the
 * session. While nothing changes, nothing is sent.
 */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { ReceiverCounts, topicOf } from "../../base/receiver-counts.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";
import type { ChannelKind, Subscriptions } from "./subscriptions.ts";

const SILENCE_MS = 1000;
/** The first checks for new and lost nodes follow each other quickly, while the node connects. */
const [FIRST_CHECK_MS, CHECK_MS] = [25, 500];
/** The subscribers of a node count for this long after it was last reachable. */
const LOST_MS = 3000;
const MESSAGE_BYTES = 128 << 10;

const reportShape = z.object({
  from: z.string(),
  session: z.number(),
  /** "both": the sender has no session of the receiver, and asks for one. */
  begins: z.enum(["no", "own", "both"]),
  counts: z.array(z.tuple([z.string(), z.int().min(0)])),
  isComplete: z.boolean(),
});
type Report = z.infer<typeof reportShape>;

interface Outgoing {
  readonly session: number;
  readonly unsent: Set<string>;
  isSending: boolean;
}

interface Incoming {
  readonly session: number;
  readonly counts: Map<string, number>;
  isComplete: boolean;
  reachedTick: number;
}

export interface ReceiversHost {
  readonly nodeId: string;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly random: () => number;
  /** All other nodes of the cluster at the time of the call. */
  readonly others: () => readonly string[];
  readonly isReachable: (nodeId: string) => boolean;
}

export class KnownReceivers {
  readonly #host: ReceiversHost;
  readonly #total = new ReceiverCounts();
  readonly #own = new Map<string, number>();
  readonly #outgoing = new Map<string, Outgoing>();
  readonly #incoming = new Map<string, Incoming>();

  constructor(host: ReceiversHost, subscriptions: Subscriptions) {
    this.#host = host;
    subscriptions.follow((kind, name, count) => this.#onOwn(topicOf(kind, name), count));
    host.calls.handle("receivers", (request, { answer }) => {
      const report = decodeMessage(reportShape, request);
      if (report !== null) answer(encodeMessage(this.#take(report)));
    });
    this.#check(FIRST_CHECK_MS);
  }

  /** They are incomplete while a node that can be reached has not reported. */
  get counts(): ReceiverCounts {
    const { others, isReachable } = this.#host;
    const incoming = this.#incoming;
    this.#total.isComplete = others().every(
      (node) => incoming.get(node)?.isComplete ?? (incoming.size > 0 && !isReachable(node)),
    );
    return this.#total;
  }

  reported(kind: ChannelKind, channel: string): number {
    return this.#total.known(kind, channel);
  }

  #set(counts: Map<string, number>, topic: string, count: number): void {
    this.#total.add(topic, count - (counts.get(topic) ?? 0));
    if (count === 0) counts.delete(topic);
    else counts.set(topic, count);
  }

  #onOwn(topic: string, count: number): void {
    this.#set(this.#own, topic, count);
    for (const [node, outgoing] of this.#outgoing) {
      outgoing.unsent.add(topic);
      if (!outgoing.isSending) this.#send(node, outgoing, "no");
    }
  }

  #check(pauseMs: number): void {
    const { others, isReachable, clock } = this.#host;
    const reachable = new Set(others().filter(isReachable));
    for (const [node, incoming] of this.#incoming) {
      if (reachable.has(node)) incoming.reachedTick = clock.tick();
      if (clock.tick() - incoming.reachedTick <= LOST_MS) continue;
      this.#forget(node);
      this.#outgoing.delete(node);
    }
    for (const node of reachable) if (!this.#outgoing.has(node)) this.#begin(node);
    clock.after(pauseMs, () => this.#check(Math.min(pauseMs + FIRST_CHECK_MS, CHECK_MS)));
  }

  #begin(node: string): void {
    const outgoing = { session: this.#host.random(), unsent: new Set(this.#own.keys()), isSending: false };
    this.#outgoing.set(node, outgoing);
    this.#send(node, outgoing, this.#incoming.has(node) ? "own" : "both");
  }

  #send(node: string, outgoing: Outgoing, begins: Report["begins"]): void {
    const { session, unsent } = outgoing;
    const counts: Report["counts"] = [];
    let bytes = 0;
    for (const topic of unsent) {
      unsent.delete(topic);
      counts.push([topic, this.#own.get(topic) ?? 0]);
      if ((bytes += topic.length) > MESSAGE_BYTES) break;
    }
    const report: Report = { from: this.#host.nodeId, session, begins, counts, isComplete: unsent.size === 0 };
    outgoing.isSending = true;
    this.#host.calls.ask("receivers", [node], encodeMessage(report), SILENCE_MS, (answers) => {
      const answer = answers.get(node);
      outgoing.isSending = false;
      if (this.#outgoing.get(node) !== outgoing) return;
      if (answer === undefined || decodeMessage(z.boolean(), answer) !== true) this.#outgoing.delete(node);
      else if (unsent.size > 0) this.#send(node, outgoing, "no");
    });
  }

  /** False: the report belongs to no session that this node knows. */
  #take({ from, session, begins, counts, isComplete }: Report): boolean {
    if (begins !== "no" && this.#host.others().includes(from)) {
      this.#forget(from);
      this.#incoming.set(from, { session, counts: new Map(), isComplete, reachedTick: this.#host.clock.tick() });
      if (begins === "both") this.#begin(from);
    }
    const incoming = this.#incoming.get(from);
    if (incoming?.session !== session) return false;
    for (const [topic, count] of counts) this.#set(incoming.counts, topic, count);
    incoming.isComplete = isComplete;
    return true;
  }

  #forget(node: string): void {
    for (const [topic, count] of this.#incoming.get(node)?.counts ?? []) this.#total.add(topic, -count);
    this.#incoming.delete(node);
  }
}
