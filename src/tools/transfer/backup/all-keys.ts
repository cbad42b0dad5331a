/**
 * Reads all keys of a running cluster with their values. Several workers each read a range of hash buckets, in steps of
 * about 2 MiB. A step that fails is repeated, so nodes may stop and return.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type KeyValue, readKeyValues } from "../../../codec/key-value.ts";
import { DIGEST_BUCKETS } from "../../../storage/store.ts";
import { type BucketRange, workerCount, StepSize } from "../../../backup/cluster/bucket-ranges.ts";
import { GroupReader } from "../../../backup/cluster/group-reader.ts";
import { planReading } from "../../../backup/cluster/read-plan.ts";
import { KeySet } from "./key-set.ts";
import type { Nodes } from "./nodes.ts";
import { shareWork } from "../../../backup/cluster/share-work.ts";
import { NotNow, unexpected } from "../../../backup/cluster/members.ts";

/** Intended size of a step. Each worker keeps all keys and values of one step in memory. */
const STEP_BYTES = 2 << 20;
const RETRY_MS = 500;

export interface KeyTaker {
  /** Gets each key once, a structure with its root. Resolves when the worker may bring more. Several workers call it at the same time. */
  take(items: readonly KeyValue[]): Promise<void>;
  /** Reports the share of all buckets that has been read so far, from 0 to 1. */
  onShare(share: number): void;
  /** Why nothing can be read at present; "" when that is over. */
  onProblem(problem: string): void;
  /** True: no more keys are needed. Steps in progress are then abandoned too. */
  isOver(): boolean;
}

class Over extends Error {
  override readonly name = "Over";
}

export async function readAllKeys(nodes: Nodes, taker: KeyTaker): Promise<void> {
  await nodes.whileSlotsStay(async () => readGroups(nodes, taker));
}

async function readGroups(nodes: Nodes, taker: KeyTaker): Promise<void> {
  const { groups } = nodes;
  const { ranges, workers } = await planReading(nodes, groups, workerCount(nodes.entries.length));
  let read = 0;
  const onRead = (buckets: number): void => {
    read += buckets;
    taker.onShare(read / (groups.length * DIGEST_BUCKETS));
  };
  try {
    await shareWork(ranges, workers, async (range, worker, hasFailed) => {
      const group = groups[range.group];
      if (group === undefined) throw new Error("ranges belong to groups");
      const ending = { ...taker, isOver: () => hasFailed() || taker.isOver() };
      const reader = new GroupReader(nodes, group, `all ${worker}`, range.followsDisk);
      await (range.followsDisk === true ? readAlongDisk : readRange)(reader, range, worker, ending, onRead);
    });
  } catch (error) {
    if (!(error instanceof Over)) throw error;
  }
}

async function readRange(
  reader: GroupReader,
  { first, end }: BucketRange,
  worker: number,
  taker: KeyTaker,
  onRead: (buckets: number) => void,
): Promise<void> {
  const size = new StepSize(STEP_BYTES);
  for (let from = first; from < end;) {
    const until = Math.min(end, from + size.buckets);
    const pages: Buffer[] = [];
    await readStep(reader, { first: from, end: until, worker }, taker, () => {
      pages.length = 0;
      return (page) => void pages.push(page);
    });
    for (const page of pages) {
      if (taker.isOver()) throw new Over();
      await taker.take(itemsOfPage(page));
    }
    size.adapt(pages.reduce((sum, { length }) => sum + length, 0));
    onRead(until - from);
    from = until;
  }
}

/** The one step does not fit into memory. So its keys are passed on at once, and a repetition leaves them out. */
const readAlongDisk: typeof readRange = async (reader, { first, end }, worker, taker, onRead) => {
  const passed = new KeySet();
  const isNew = ({ database, key }: KeyValue): boolean => {
    // With one hash, a large cluster would have a key that is taken for another.
    if (passed.has(database, key) && passed.has(~database, key)) return false;
    passed.add(database, key);
    passed.add(~database, key);
    return true;
  };
  let reported = 0;
  await readStep(reader, { first, end, worker }, taker, () => async (page, progress) => {
    await taker.take(itemsOfPage(page).filter(isNew));
    const buckets = Math.max(reported, Math.floor(progress * (end - first)));
    onRead(buckets - reported);
    reported = buckets;
  });
  onRead(end - first - reported);
};

/** Each attempt calls `begin`, and passes its items as bytes to the result. */
async function readStep(
  reader: GroupReader,
  { first, end, worker }: { readonly first: number; readonly end: number; readonly worker: number },
  taker: KeyTaker,
  begin: () => (page: Buffer, progress: number) => Promise<void> | undefined,
): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const onPage = begin();
    const waiting: Uint8Array[] = [];
    const sink = {
      add: (_bucket: number, item: Uint8Array): void => {
        waiting.push(item);
      },
      flush: async (progress: number): Promise<void> => {
        if (taker.isOver()) throw new Over();
        await onPage(Buffer.concat(waiting.splice(0)), progress); // a copy, so that the rest of the reply can be freed
      },
    };
    try {
      const { damaged } = await reader.read(first, end, worker + attempt, () => false, sink);
      if (damaged > 0) throw new NotNow("a node repairs damaged records");
      reader.retries.onSuccess();
      taker.onProblem("");
      return;
    } catch (error) {
      if (!(error instanceof NotNow)) throw error;
      reader.retries.onFailure(error.message);
      taker.onProblem(error.message);
      if (taker.isOver()) throw new Over();
      await sleep(RETRY_MS);
    }
  }
}

export function itemsOfPage(page: Buffer): readonly KeyValue[] {
  const items = readKeyValues(page);
  if (items === null) throw unexpected();
  return items;
}
