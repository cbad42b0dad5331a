/**
 * The poll of P31 for the keys of one page. The page itself is the answer of its source, and the other peers list their
 * states. Only the plain case gives a vote back here: every peer votes for the key, and none holds a position above the
 * entry. A pass decides all other cases. Pure.
 */
import type { Key } from "../../base/key.ts";
import type { ListReply, PageReply } from "../../codec/anti-entropy.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { ChosenKey } from "../loop/copied-keys.ts";

export class PagePoll {
  readonly #page: Pick<PageReply, "entries" | "isPoll">;
  readonly #silent: Set<ReplicaId>;
  readonly #unsettled: Set<Key>;

  /** `others`: all peers but the source. */
  constructor(page: Pick<PageReply, "entries" | "unsettled" | "isPoll">, others: readonly ReplicaId[]) {
    this.#page = page;
    this.#silent = new Set(others);
    this.#unsettled = new Set(page.unsettled);
  }

  get isWaiting(): boolean {
    return this.#page.isPoll && this.#silent.size > 0;
  }

  /** A list has at least the keys that stand against a vote, in the order of the page. Any other list is no answer. */
  onList(peer: ReplicaId, { keys: states, open }: Pick<ListReply, "keys" | "open">): void {
    let at = 0;
    for (const { key, entry } of this.#page.entries) {
      const state = states[at]?.key === key ? states[at++] : undefined;
      if (state === undefined ? open : !state.votes || state.top > entry.position) this.#unsettled.add(key);
    }
    if (at === states.length) this.#silent.delete(peer);
  }

  /** Without the answers of all peers, no key gets its vote. */
  result(): ChosenKey[] {
    const isPolled = this.#page.isPoll && this.#silent.size === 0;
    const unsettled = this.#unsettled;
    return this.#page.entries.map(({ key, entry }) => {
      const isSettled = isPolled && (unsettled.size === 0 || !unsettled.has(key));
      return { key, entry, votesFrom: isSettled ? entry.position + 1 : null };
    });
  }
}
