/** What watches need of their node. */
import { PlogError } from "../../base/plog-error.js";
import type { Lifetime } from "./lifetime.js";
import type { ManyKeys } from "./many-keys.js";
import type { ServingNode } from "./serving.js";
import type { ShownKeys } from "./shown-keys.js";
import type { SingleKeys } from "./single-keys.js";
import type { WatchHost } from "./watch.js";

export function watchHostOf(
  node: ServingNode,
  life: Lifetime,
  single: SingleKeys,
  many: ManyKeys,
  shown: ShownKeys,
): WatchHost {
  return {
    feed: node.feed,
    clock: node.clock,
    closed: life.closed,
    shown,
    whyUninformed: () => life.failure ?? (life.gate.isOpen ? whyUninformed(node) : null),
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
