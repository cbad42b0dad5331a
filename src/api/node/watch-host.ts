/** What watches need of their node. */
import { PlogError } from "../../base/plog-error.js";
import type { Lifetime } from "./lifetime.js";
import type { ManyKeys } from "./many-keys.js";
import { PrefixWatches } from "./prefix-watches.js";
import type { ServingNode } from "./serving.js";
import type { SingleKeys } from "./single-keys.js";
import type { WatchHost } from "./watch.js";

export function prefixWatchesOf(node: ServingNode, life: Lifetime): PrefixWatches {
  return new PrefixWatches({
    feed: node.feed,
    clock: node.clock,
    closed: life.closed,
    whyUninformed: () => life.failure ?? (life.gate.isOpen ? whyUninformed(node) : null),
  });
}

export function watchHostOf(
  life: Lifetime,
  single: SingleKeys,
  many: ManyKeys,
  prefixWatches: PrefixWatches,
): WatchHost {
  return {
    closed: life.closed,
    prefixWatches,
    partsOf: (prefix) => many.watchParts(prefix),
    complete: (found) => many.complete(found),
    read: (key) => single.get(key),
    waitForChange: (key, version, signal) => single.waitForChange(key, version, signal),
  };
}

function whyUninformed(node: ServingNode): PlogError | null {
  if (node.service.isCutOff) return new PlogError("NOQUORUM", "the node is cut off from the majority");
  return node.holdsKeys() ? null : new PlogError("LOADING", "the node serves no keys, so it learns of no changes");
}
