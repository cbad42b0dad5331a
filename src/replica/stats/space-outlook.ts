/** The free space of a node as its clients notice it. The engine knows only its own disk, and not when a replica refuses writes. */
import type { Space } from "../../paxos/space/space.ts";
import type { StoreStats } from "../../storage/store.ts";

/** A replica refuses writes while about this much of the usable space is left: its reserve and its margins (D12). */
const KEPT = { share: 1 / 32, extents: 2.5 } as const;
/** Merge can lift a full store for a moment. Writes then wait for some seconds, only to be refused again. */
const STILL_FULL_TICKS = 10_000;

interface Figures {
  readonly context: { readonly tick: number; readonly space: Pick<Space, "shortage" | "fullTick"> };
  readonly store: Pick<StoreStats, "space" | "bytesTotal">;
}

/** The engine stays at `hard` while merge can free anything at all, even if that is too little for a write. */
export function spaceLevelOf({ context, store }: Figures): StoreStats["space"]["level"] {
  const isStillFull = store.space.level === "hard" && context.tick < context.space.fullTick + STILL_FULL_TICKS;
  return context.space.shortage === "own-disk" || isStillFull ? "full" : store.space.level;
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
