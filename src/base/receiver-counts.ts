/** How many subscriptions each channel and pattern has. A copy in another thread can follow it by its changes. */
import { globMatches } from "./glob.ts";

/** Beyond this number of changed topics, a copy gets the whole table. */
const MAX_CHANGES = 4096;

/** The name of a channel, sharded channel or pattern, behind the first letter of its kind. */
export function topicOf(kind: "channel" | "shard" | "pattern", name: string): string {
  return kind.charAt(0) + name;
}

export interface CountChanges {
  readonly isWhole: boolean;
  readonly counts: readonly (readonly [topic: string, count: number])[];
  readonly isComplete: boolean;
}

export class ReceiverCounts {
  /** False: some subscriptions may be missing, so no channel counts as having none. */
  isComplete = true;
  readonly #channels = new Map<string, number>();
  readonly #patterns = new Map<string, number>();
  /** Null: a copy needs everything. */
  #changed: Set<string> | null = null;

  /** How many messages a PUBLISH or SPUBLISH would deliver. */
  of(kind: "channel" | "shard", channel: string): number {
    return Math.max(this.isComplete ? 0 : 1, this.known(kind, channel));
  }

  known(kind: "channel" | "shard", channel: string): number {
    let count = this.#get(topicOf(kind, channel));
    if (kind === "channel")
      for (const [topic, more] of this.#patterns) if (globMatches(topic.slice(1), channel)) count += more;
    return count;
  }

  add(topic: string, difference: number): void {
    const count = this.#get(topic) + difference;
    if (count === 0) this.#tableOf(topic).delete(topic);
    else this.#tableOf(topic).set(topic, count);
    if ((this.#changed?.add(topic).size ?? 0) > MAX_CHANGES) this.#changed = null;
  }

  /** The changes since the last call, or everything for a new copy. */
  takeChanges(copy: "new" | "known"): CountChanges {
    const changed = copy === "new" ? null : this.#changed;
    this.#changed = new Set();
    const counts =
      changed === null
        ? [...this.#channels, ...this.#patterns]
        : [...changed].map((topic) => [topic, this.#get(topic)] as const);
    return { isWhole: changed === null, counts, isComplete: this.isComplete };
  }

  follow({ isWhole, counts, isComplete }: CountChanges): void {
    if (isWhole) for (const table of [this.#channels, this.#patterns]) table.clear();
    for (const [topic, count] of counts) this.add(topic, count - this.#get(topic));
    this.isComplete = isComplete;
  }

  #get(topic: string): number {
    return this.#tableOf(topic).get(topic) ?? 0;
  }

  #tableOf(topic: string): Map<string, number> {
    return topic.startsWith("p") ? this.#patterns : this.#channels;
  }
}
