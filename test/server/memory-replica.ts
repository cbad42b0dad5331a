// A real node over a store in memory and real sockets, for tests of its users: it opens quickly and writes no file. A
// disk outlives its node, so a test can open the node again.
import { pino } from "pino";
import { type NodeSettings, openRunningNode, type RunningNode } from "../../src/services/replica.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { openMemoryStore } from "../../src/sim/store/memory-store.ts";

/** A mechanical disk has no cache, and counts its seeks. */
export function memoryOpener(
  disk: MemoryDisk,
  isMechanical = false,
  schedule: (flush: () => void) => void = setImmediate,
): (settings: NodeSettings) => Promise<RunningNode> {
  const options = { disk, schedule, ...(isMechanical ? { cacheBytes: 0, seek: setImmediate } : {}) };
  return (settings) =>
    openRunningNode(settings, pino({ level: "silent" }), {
      openStore: (sink, done) => done(openMemoryStore({ ...options, nodeId: settings.nodeId }, sink)),
    });
}

/** An empty disk with its own storage id. */
export function freshDisk(number: number): MemoryDisk {
  return new MemoryDisk(String(number).padStart(32, "0"));
}
