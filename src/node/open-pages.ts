/** Connects the pages of structures to a node. */
import { hashKey } from "../base/hash.js";
import type { Key } from "../base/key.js";
import { Pages } from "../executor/pages/pages.js";
import { DEFAULT_PAGES, type PageOptions, type PagesParts } from "../executor/pages/parts.js";
import type { ClusterLayout } from "../map/layout.js";
import type { Reachability } from "../mesh/reachability.js";

interface Parts extends Omit<PagesParts, "options" | "isOwnShare"> {
  readonly nodeId: string;
  readonly layout: ClusterLayout;
  readonly reachability: Reachability;
}

export function openPages(parts: Parts, options: Partial<PageOptions> = {}): Pages {
  const { nodeId, layout, reachability } = parts;
  const isOwnShare = (name: Key): boolean => {
    const members = layout.membersOf(layout.groupOf(name)).filter((id) => id === nodeId || reachability.has(id));
    return members.sort()[hashKey(name) % members.length] === nodeId;
  };
  return new Pages({ ...parts, isOwnShare, options: { ...DEFAULT_PAGES, ...options } });
}
