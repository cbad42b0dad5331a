/**
 * Lets a busy server take a few keys over while all nodes are healthy (S7). V8 compiles only the branches that it has seen.
 * Otherwise the first death or stall of a peer would discard the code for all writes, just when the survivors are busiest.
 */
import type { Logger } from "pino";
import { every, type TimerHandle } from "../../base/clock.ts";
import type { Services } from "../../services/services.ts";

const LOOK_MS = 250;
/** A node with fewer writes between two looks has time to compile. */
const LEAST_WRITES = 50;
const DRILL_MS = 8;
const ENOUGH = { takeovers: 64, drills: 16 } as const;
/** Between distant sites, clients would notice the extra round trip. */
const MOST_WRITE_US = 25_000;

/** `onBusy` is called once, before the first drill. */
export function drillTakeovers({ service, clock, vitals }: Services, log: Logger, onBusy: () => void): TimerHandle {
  let [writes, drills] = [0, 0];
  const timer = every(clock, LOOK_MS, () => {
    const before = writes;
    writes = vitals.writeLatency.count;
    if (writes < before + LEAST_WRITES || service.leastWriteUs > MOST_WRITE_US) return;
    if (drills === 0) onBusy();
    if (++drills > ENOUGH.drills || service.stats().twoPhaseRounds >= ENOUGH.takeovers) {
      timer.cancel();
      return;
    }
    if (drills === 1) log.info("the node rehearses a failover: a few writes take a second round trip");
    service.health.drillUntilTick = clock.tick() + DRILL_MS;
  });
  return timer;
}
