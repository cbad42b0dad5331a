/** The default Medium: disks and stores in memory, without blocks, caches or device faults. */
import { assert } from "../base/assert.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { Medium } from "./medium.ts";
import { MemoryDisk } from "./store/memory-disk.ts";
import { type MemoryFaults, openMemoryStore } from "./store/memory-store.ts";

/** A read that misses the cache takes this long, as on a mechanical disk. */
export const SEEK_US = 5000;

export function memoryMedium(faultsOf: (replica: ReplicaId) => MemoryFaults = () => ({})): Medium {
  return {
    newDisk: ({ replica, starts, capacityBytes }) => {
      const id = `${replica.toString(16).padStart(4, "0")}${starts.toString(16).padStart(4, "0")}`;
      return new MemoryDisk(id.padEnd(32, "0"), capacityBytes);
    },
    openStore: (disk, { replica, nodeId, cacheBytes, schedule, after }, sink) => {
      assert(disk instanceof MemoryDisk, "the disk is of this medium");
      const seek = (run: () => void): void => after(SEEK_US, () => schedule(run));
      const faults = faultsOf(replica);
      return openMemoryStore({ disk, nodeId, cacheBytes, schedule, seek, faults, guardsVotes: true }, sink);
    },
  };
}
