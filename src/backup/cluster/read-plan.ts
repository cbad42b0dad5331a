/**
 * Decides how all keys of a cluster are read. If the nodes have their values in memory or on fast disks, many workers
 * take small steps. Otherwise each step costs a pass over a disk, so there is about one step for each node (D30).
 */
import { type BucketRange, bucketRanges } from "./bucket-ranges.ts";
import { GroupReader } from "./group-reader.ts";
import { type MemberGroup, type Members, NotNow } from "./members.ts";
import { sleep } from "../../storage/real-timers.ts";

const RETRY_MS = 500;

export interface ReadPlan {
  readonly ranges: BucketRange[];
  readonly workers: number;
}

/** Throws NotServed. */
export async function planReading(nodes: Members, groups: readonly MemberGroup[], most: number): Promise<ReadPlan> {
  const found = await Promise.all(groups.map((group) => needsSeeks(new GroupReader(nodes, group, "0"))));
  const followsDisk = found.includes(true);
  const workers = followsDisk ? Math.min(most, new Set(groups.flatMap(({ members }) => members)).size) : most;
  return { workers, ranges: bucketRanges(groups.length, workers).map((range) => ({ ...range, followsDisk })) };
}

async function needsSeeks(reader: GroupReader): Promise<boolean> {
  for (;;) {
    try {
      return await reader.needsSeeks();
    } catch (error) {
      if (!(error instanceof NotNow)) throw error;
      reader.retries.onFailure(error.message);
      await sleep(RETRY_MS);
    }
  }
}
