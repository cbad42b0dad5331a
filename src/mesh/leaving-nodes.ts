/**
 * Nodes that had keys, or a replica, until a short time ago. Requests and replies may still be on their way to them. So
 * other nodes stay connected to these nodes, and still name them to clients. That matters because a cluster client
 * drops the connection to a node that CLUSTER SLOTS does not name, and fails the requests that are in progress there.
 */
import type { KnownMap } from "../map/known-map.ts";

/**
 * How long a node counts as leaving. This exceeds the time of a request, and the interval at which clients refresh
 * their slots.
 */
const LEAVING_MS = 60_000;

export interface LeavingNodesParts {
  readonly layout: KnownMap;
  /** Returns the nodes that have keys, or a replica, at present. */
  readonly findHolders: () => readonly string[];
  readonly nowMs: () => number;
}

export class LeavingNodes {
  readonly #parts: LeavingNodesParts;
  #holders: ReadonlySet<string>;
  readonly #untilMs = new Map<string, number>();

  constructor(parts: LeavingNodesParts) {
    const { layout, findHolders, nowMs } = parts;
    this.#parts = parts;
    this.#holders = new Set(findHolders());
    layout.onChange(() => {
      const now = new Set(findHolders());
      const left = layout.hasAddedGroups ? [...this.#holders].filter((id) => !now.has(id)) : [];
      for (const id of left) this.#untilMs.set(id, nowMs() + LEAVING_MS);
      this.#holders = now;
    });
  }

  get ids(): readonly string[] {
    const nowMs = this.#parts.nowMs();
    for (const [id, untilMs] of [...this.#untilMs]) {
      if (nowMs > untilMs || this.#holders.has(id)) this.#untilMs.delete(id);
    }
    return [...this.#untilMs.keys()];
  }
}
