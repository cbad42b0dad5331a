/**
 * PUBSUB over the whole cluster: asks all nodes for their subscriptions, and adds them up. As with PUBLISH, a node that
 * cannot be reached or does not answer is left out.
 */
import { z } from "zod";
import type { NodeCalls } from "../common/node-calls.ts";
import { encodeMessage } from "../common/node-message.ts";
import type { Subscriptions } from "./subscriptions.ts";

const SILENCE_MS = 1000;
/** Limit of the names in a message. JSON can need six times as much, which still fits into a frame. */
export const MAX_NAME_BYTES = 8 * 2 ** 20;
/** Counted for each name besides its bytes. */
const ENTRY_BYTES = 4;

/**
 * "named": the channels in `names`. "channels": those that match `names[0]`, or all. "patterns": all patterns.
 * "shard-": the same for sharded channels.
 */
const questionShape = z.object({
  of: z.enum(["named", "channels", "patterns", "shard-named", "shard-channels"]),
  names: z.array(z.string()),
});
export type Question = z.infer<typeof questionShape>;

const answerShape = z.union([z.array(z.tuple([z.string(), z.int().min(1)])), z.literal("too-large")]);

/** The number of subscribers by channel or pattern. Names without subscribers are missing. */
export type Counts = Map<string, number>;

export function countHere(subscriptions: Subscriptions, { of, names }: Question): Counts {
  const kind = of === "patterns" ? "pattern" : of.startsWith("shard-") ? "shard" : "channel";
  const counts: Counts = new Map();
  for (const name of of.endsWith("named") ? names : subscriptions.names(kind, names[0])) {
    const count = subscriptions.subscribers(kind, name);
    if (count > 0) counts.set(name, count);
  }
  return counts;
}

function fits(names: Iterable<string>): boolean {
  let bytes = 0;
  for (const name of names) bytes += name.length + ENTRY_BYTES;
  return bytes <= MAX_NAME_BYTES;
}

export class SubscriberCounts {
  readonly #subscriptions: Subscriptions;
  readonly #calls: NodeCalls;
  readonly #others: () => readonly string[];

  constructor(subscriptions: Subscriptions, calls: NodeCalls, others: () => readonly string[]) {
    this.#subscriptions = subscriptions;
    this.#calls = calls;
    this.#others = others;
    calls.serve("subscribers", questionShape, (question) => {
      const counts = countHere(subscriptions, question);
      return Promise.resolve(fits(counts.keys()) ? [...counts] : "too-large");
    });
  }

  /** Null: the question, or the answer of a node, exceeds MAX_NAME_BYTES. */
  async count(question: Question): Promise<Counts | null> {
    if (!fits(question.names)) return null;
    const counts = countHere(this.#subscriptions, question);
    const answers = await this.#calls.query(
      "subscribers",
      this.#others(),
      encodeMessage(question),
      answerShape,
      SILENCE_MS,
    );
    for (const answer of answers.values()) {
      if (answer === "too-large") return null;
      for (const [name, count] of answer) counts.set(name, (counts.get(name) ?? 0) + count);
    }
    return counts;
  }
}
