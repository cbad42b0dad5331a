/** The free space of a node as its clients notice it. The engine knows only its own disk, and not when a replica refuses writes. */
import type { Space } from "../../paxos/space/space.ts";
import type { StoreStats } from "../../storage/store.ts";

/** A replica refuses writes while about this much of the usable space is left: its reserve and its margins (D12). */
const KEPT = { share: 1 / 32, extents: 2.5 } as const;

interface Figures {
  readonly context: { readonly space: Pick<Space, "shortage"> };
  readonly store: Pick<StoreStats, "space" | "bytesTotal">;
}

/** The engine stays at `hard` while merge can free anything at all, even if that is too little for a write. */
export function spaceLevelOf({ context, store }: Figures): StoreStats["space"]["level"] {
  return context.space.shortage === "own-disk" ? "full" : store.space.level;
}

/** Until writes are refused. The engine's estimate runs until all usable space is live. */
export function secondsToFullOf(figures: Figures): number {
  if (spaceLevelOf(figures) === "full") return 0;
  const { bytesTotal, space } = figures.store;
  if (space.secondsToFull === Infinity) return Infinity;
  const unusedBytes = space.usableBytes - space.liveBytes;
  const keptBytes = bytesTotal * (KEPT.share + KEPT.extents / space.totalExtents);
  return unusedBytes > keptBytes ? Math.round(space.secondsToFull * (1 - keptBytes / unusedBytes)) : 0;
}
