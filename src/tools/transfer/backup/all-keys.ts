/**
 * Reads all keys of a running cluster with their values. Several workers each read a range of hash buckets, in steps of
 * about 2 MiB. A step that fails is repeated, so nodes may stop and return. Keys are passed on only when their step
 * is complete, so a key that was deleted between two attempts is not passed on.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type KeyValue, readKeyValues } from "../../../codec/key-value.js";
import { DIGEST_BUCKETS } from "../../../storage/store.js";
import { type BucketRange, bucketRanges, workerCount, StepSize } from "../../../backup/cluster/bucket-ranges.js";
import { GroupReader } from "../../../backup/cluster/group-reader.js";
import type { Nodes } from "./nodes.js";
import { shareWork } from "../../../backup/cluster/share-work.js";
import { NotNow, unexpected } from "../../../backup/cluster/members.js";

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
  const workers = workerCount(nodes.entries.length);
  let read = 0;
  const onRead = (buckets: number): void => {
    read += buckets;
    taker.onShare(read / (groups.length * DIGEST_BUCKETS));
  };
  try {
    await shareWork(bucketRanges(groups.length, workers), workers, async (range, worker, hasFailed) => {
      const group = groups[range.group];
      if (group === undefined) throw new Error("ranges belong to groups");
      const ending = { ...taker, isOver: () => hasFailed() || taker.isOver() };
      await readRange(new GroupReader(nodes, group, `all ${worker}`), range, worker, ending, onRead);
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
  for (let from = first; from < end; ) {
    const until = Math.min(end, from + size.buckets);
    const pages = await readStep(reader, from, until, worker, taker);
    for (const page of pages) {
      if (taker.isOver()) throw new Over();
      await taker.take(itemsOfPage(page));
    }
    size.adapt(pages.reduce((sum, { length }) => sum + length, 0));
    onRead(until - from);
    from = until;
  }
}

/** Returns the items of a step as bytes, in pages. */
async function readStep(
  reader: GroupReader,
  first: number,
  end: number,
  worker: number,
  taker: KeyTaker,
): Promise<readonly Buffer[]> {
  for (let attempt = 0; ; attempt++) {
    const pages: Buffer[] = [];
    let waiting: Uint8Array[] = [];
    const sink = {
      add: (_bucket: number, item: Uint8Array): void => {
        waiting.push(item);
      },
      flush: (): Promise<void> => {
        if (taker.isOver()) return Promise.reject(new Over());
        pages.push(Buffer.concat(waiting)); // a copy, so that the rest of the reply can be freed
        waiting = [];
        return Promise.resolve();
      },
    };
    try {
      const { damaged } = await reader.read(first, end, worker + attempt, () => false, sink);
      if (damaged > 0) throw new NotNow("a node repairs damaged records");
      reader.retries.onSuccess();
      taker.onProblem("");
      return pages;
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
