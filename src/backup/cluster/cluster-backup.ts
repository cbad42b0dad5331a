/**
 * Writes the keys of a running cluster into a directory (docs/backup-format.md). Several workers read different hash
 * buckets at the same time, each in steps of some megabytes. A step that fails is repeated, so nodes may stop and return.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { readKeyValue } from "../../codec/key-value.js";
import type { Manifest } from "../manifest.js";
import { BackupWriter, type ItemFile } from "../writer.js";
import { type BucketRange, bucketRanges, StepSize } from "./bucket-ranges.js";
import { GroupReader, type GroupRead, type ItemSink } from "./group-reader.js";
import { type MemberGroup, type Members, NotNow } from "./members.js";
import { Rate } from "./rate.js";
import { shareWork } from "./share-work.js";

const STEP_BYTES = 8 << 20;
const RETRY_MS = 500;

export interface BackupSource extends Members {
  readonly clusterId: string;
  /** The groups that hold slots, each once. */
  readonly groups: readonly MemberGroup[];
  readonly placement: { readonly digest: number };
  /** Runs `read`. Rejects if a key can have changed its group meanwhile. */
  whileSlotsStay(read: () => Promise<void>): Promise<void>;
}

interface Options {
  readonly to: string;
  readonly since?: string | undefined;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
  readonly workers: number;
  /** Ends the pauses that `rate` causes. */
  readonly signal?: AbortSignal;
  /** Why nothing can be read at present; "" when that is over. */
  readonly onProblem: (problem: string) => void;
}

export class ClusterBackup {
  readonly writer: BackupWriter;
  readonly #nodes: BackupSource;
  readonly #options: Options;
  readonly #rate: Rate;
  #unreadable = 0;

  private constructor(nodes: BackupSource, writer: BackupWriter, options: Options) {
    this.#nodes = nodes;
    this.writer = writer;
    this.#options = options;
    this.#rate = new Rate(options.rate);
  }

  /** Claims the directory until `run` ends. Throws a BackupError. */
  static async create(nodes: BackupSource, options: Options): Promise<ClusterBackup> {
    const isComparable = ({ kind, placement }: Manifest): boolean =>
      kind === "cluster" && placement === nodes.placement.digest;
    const writer = await BackupWriter.create(options.to, nodes.groups.length, options.since ?? null, isComparable);
    return new ClusterBackup(nodes, writer, options);
  }

  async run(): Promise<Manifest> {
    const startedAt = new Date().toISOString();
    const { groups, clusterId, placement } = this.#nodes;
    const { workers } = this.#options;
    const read = this.#readRange.bind(this);
    try {
      await this.#nodes.whileSlotsStay(() => shareWork(bucketRanges(groups.length, workers), workers, read));
      return await this.writer.finish({
        kind: "cluster",
        id: randomBytes(16).toString("hex"),
        cluster: clusterId,
        placement: placement.digest,
        startedAt,
        finishedAt: new Date().toISOString(),
        unreadable: this.#unreadable,
        storageId: "",
        watermark: 0,
      });
    } finally {
      await this.writer.close();
    }
  }

  async #readRange(
    { group: groupNumber, first, end }: BucketRange,
    worker: number,
    hasFailed: () => boolean,
  ): Promise<void> {
    const group = this.#nodes.groups[groupNumber];
    if (group === undefined) throw new Error("ranges belong to groups");
    const writer = this.writer;
    const reader = new GroupReader(this.#nodes, group, String(worker));
    const isKnown = writer.isKnown.bind(writer, groupNumber);
    let file = await writer.newFile(groupNumber);
    let turn = worker;
    let damagedTurns = 0;
    const step = new StepSize(STEP_BYTES);
    for (let from = first; from < end && !hasFailed(); ) {
      const until = Math.min(end, from + step.buckets);
      let read: GroupRead;
      try {
        read = await reader.read(from, until, turn, isKnown, this.#sinkOf(file));
        // The nodes repair damaged records from each other, so another attempt can find them.
        if (read.damaged > 0 && ++damagedTurns < group.members.length * 2) {
          reader.retries.onSuccess(); // the nodes answer, and these attempts have a limit of their own
          throw new NotNow("damaged records");
        }
      } catch (error) {
        if (!(error instanceof NotNow)) throw error;
        await file.rewind();
        turn++;
        this.#options.onProblem(error.message);
        reader.retries.onFailure(error.message);
        await sleep(RETRY_MS);
        continue;
      }
      this.#unreadable += read.damaged;
      damagedTurns = 0;
      step.adapt(writer.keep(file, from, read));
      reader.retries.onSuccess();
      this.#options.onProblem("");
      from = until;
      if (await writer.finishFile(file, from === end)) {
        if (from < end) file = await writer.newFile(groupNumber);
      }
    }
  }

  #sinkOf(file: ItemFile): ItemSink {
    return {
      add: (bucket, item) => {
        const valueBytes = item.length > file.largest ? (readKeyValue(item)?.value.length ?? 0) : 0;
        file.add(bucket, item, valueBytes);
      },
      flush: async () => {
        await this.#rate.took(await file.flush(), this.#options.signal);
      },
    };
  }
}
