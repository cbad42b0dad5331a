/** The way of the ranges of all transactions of a node to its services. It bounds the notes that they make the members keep (L12). */
import { PlogError } from "../../../base/plog-error.ts";
import { MOST_FILTERS_OF_LIST } from "../../../replica/gate/list-notes.ts";
import type { NameSpan } from "../../../replica/group-names.ts";
import type { Services } from "../../../services/services.ts";
import type { Patience } from "../../calls/patience.ts";
import type { ExecutorCalls } from "../calls.ts";
import type { ServingNode } from "../serving.ts";
import { runListing, type Work } from "./run-listing.ts";

/**
 * Further checks wait. A member compares each write with all noted spans, and takes only 1,024. Beyond that, the lists that wait
 * for it would take the places of the commits that end the notes.
 */
const MOST_NOTED_SPANS = 96;

export class RangeLists {
  readonly #node: ServingNode;
  readonly #waiting = new Set<{ readonly spans: number; readonly begin: () => void }>();
  #notedSpans = 0;

  constructor(node: ServingNode) {
    this.#node = node;
  }

  /** `calls`: the way of the transaction into the node. Rejects with a PlogError. */
  within<Page extends object>(calls: ExecutorCalls, spans: readonly NameSpan[], work: Work<Page>): Promise<Page> {
    const { admit, enqueue, checkHold } = calls.host;
    const run = async (): Promise<Page> => {
      for (const call of spans.map((span) => ({ access: "read", keys: [], span }) as const)) checkHold(call);
      const page = await runListing(this.#node, work);
      if (!("code" in page)) return page;
      throw new PlogError(page.code === "ERR" ? "INVALID" : page.code, page.message, "not-applied");
    };
    const [span] = spans;
    return admit("read", () => enqueue({ access: "read", keys: [], ...(span && { span }) }, run));
  }

  /** Calls `check` when it may make the members note so many spans. */
  async inTurn<Result>(count: number, patience: Patience, check: () => Promise<Result>): Promise<Result> {
    const spans = Math.min(count, MOST_FILTERS_OF_LIST + 1);
    const { promise, resolve: begin }: PromiseWithResolvers<void> = Promise.withResolvers();
    const place = { spans, begin };
    this.#waiting.add(place);
    this.#beginWaiting();
    try {
      if (this.#waiting.has(place)) await patience.wait(promise);
      return await check();
    } finally {
      if (!this.#waiting.delete(place)) this.#notedSpans -= spans;
      this.#beginWaiting();
    }
  }

  #beginWaiting(): void {
    for (const next of this.#waiting) {
      if (this.#notedSpans + next.spans > MOST_NOTED_SPANS) return;
      this.#notedSpans += next.spans;
      this.#waiting.delete(next);
      next.begin();
    }
  }

  /** Notes also end by themselves. */
  endNotes(notedFor: string): void {
    const end = ({ clusterKeys }: Services): Promise<void> =>
      Promise.try(() => clusterKeys.unwatch({ name: notedFor }));
    this.#node.withServices("keys", end).catch(() => undefined);
  }

  wallMs(): number {
    return this.#node.service.now().wallMs;
  }

  random(): number {
    return this.#node.random();
  }
}
