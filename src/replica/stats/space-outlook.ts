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

/**
 * The engine stays at `hard` while merge can free anything at all, even if that is too little for a write. So a store
 * that has refused writes is full until that is past, or until its live data have left space again.
 */
export function spaceLevelOf({ context, store }: Figures): StoreStats["space"]["level"] {
  const { level } = store.space;
  const { shortage, fullTick } = context.space;
  if (shortage === "own-disk") return "full";
  const hasJustRefused = context.tick < fullTick + STILL_FULL_TICKS;
  const staysFilled = fullTick > -Infinity && writableBytesOf(store) <= 0;
  const isStillFull = level === "hard" ? hasJustRefused || staysFilled : hasJustRefused && staysFilled;
  return isStillFull ? "full" : level;
}

/** How much the live data can grow until writes are refused. */
function writableBytesOf({ bytesTotal, space }: Figures["store"]): number {
  return space.usableBytes - space.liveBytes - bytesTotal * (KEPT.share + KEPT.extents / space.totalExtents);
}

/** Until writes are refused. The engine's estimate runs until all usable space is live. */
export function secondsToFullOf(figures: Figures): number {
  if (spaceLevelOf(figures) === "full") return 0;
  const { space } = figures.store;
  if (space.secondsToFull === Infinity) return Infinity;
  const writableBytes = writableBytesOf(figures.store);
  if (writableBytes <= 0) return 0;
  return Math.round((space.secondsToFull * writableBytes) / (space.usableBytes - space.liveBytes));
}
