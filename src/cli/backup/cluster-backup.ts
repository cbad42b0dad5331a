/**
 * `plogdb backup`: writes the keys of a running cluster into a directory (docs/backup-format.md). Several workers read
 * different hash buckets at the same time, each in steps of some megabytes. A step that fails is repeated, so nodes may
 * stop and return.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { BackupWriter, type ItemFile } from "../../backup/writer.js";
import { readKeyValue } from "../../codec/key-value.js";
import { DIGEST_BUCKETS } from "../../storage/store.js";
import type { AdminOptions } from "../admin/access.js";
import { EXIT, type ExitCode } from "../exit.js";
import { counted, type Output } from "../output.js";
import { type BucketRange, bucketRanges, workerCount, StepSize } from "./bucket-ranges.js";
import { GroupReader, type GroupRead, type ItemSink, NotNow } from "./group-reader.js";
import { Nodes } from "./nodes.js";
import { Progress, shownBytes } from "./progress.js";
import { Rate } from "./rate.js";
import { shareWork } from "./share-work.js";

const STEP_BYTES = 8 << 20;
const RETRY_MS = 500;

export interface BackupOptions extends AdminOptions {
  readonly to: string;
  readonly since?: string;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
}

export async function backupCluster(options: BackupOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const { groups } = nodes;
  const { digest } = nodes.placement;
  const since = options.since ?? null;
  const writer = await BackupWriter.create(options.to, groups.length, since, ({ kind, placement }) => {
    return kind === "cluster" && placement === digest;
  });
  if (since !== null && writer.earlier === null) {
    output.line("the nodes of the cluster have changed since the earlier backup, so this one reads all keys");
  }
  try {
    return await new ClusterBackup(nodes, writer, options, output).run();
  } finally {
    await writer.close();
    await nodes.close();
  }
}

class ClusterBackup {
  readonly #nodes: Nodes;
  readonly #writer: BackupWriter;
  readonly #output: Output;
  readonly #rate: Rate;
  readonly #progress: Progress;
  readonly #startedAt = new Date();
  #unreadable = 0;

  constructor(nodes: Nodes, writer: BackupWriter, options: BackupOptions, output: Output) {
    this.#nodes = nodes;
    this.#writer = writer;
    this.#output = output;
    this.#rate = new Rate(options.rate);
    this.#progress = new Progress(output);
  }

  async run(): Promise<ExitCode> {
    const { groups, entries } = this.#nodes;
    const writer = this.#writer;
    const all = groups.length * DIGEST_BUCKETS;
    const done = () => ({ share: writer.buckets / all, keys: writer.items, bytes: writer.bytes });
    const workers = workerCount(entries.length);
    const read = this.#readRange.bind(this);
    await this.#progress.during("backup", done, () =>
      this.#nodes.whileSlotsStay(() => shareWork(bucketRanges(groups.length, workers), workers, read)),
    );
    const manifest = await writer.finish({
      kind: "cluster",
      id: randomBytes(16).toString("hex"),
      cluster: this.#nodes.clusterId,
      placement: this.#nodes.placement.digest,
      startedAt: this.#startedAt.toISOString(),
      finishedAt: new Date().toISOString(),
      unreadable: this.#unreadable,
      storageId: "",
      watermark: 0,
    });
    return this.#report(manifest.keys, manifest.startedAt);
  }

  #report(keys: number, startedAt: string): ExitCode {
    const { directory: to, items: keysRead, bytes: bytesRead, earlier } = this.#writer;
    const seconds = Number(this.#progress.seconds.toFixed(1));
    const unreadable = this.#unreadable;
    this.#output.event("backup", { to, keys, keysRead, bytesRead, unreadable, seconds, startedAt });
    const what = earlier === null ? "" : `, ${keysRead} of them read again`;
    this.#output.line(`${counted(keys, "key")}${what} (${shownBytes(bytesRead)}) in ${seconds} s`);
    this.#output.line(`The backup contains every write that was acknowledged before ${startedAt}.`);
    if (unreadable === 0) return EXIT.ok;
    this.#output.line(`Missing: ${counted(unreadable, "key")} with records that are damaged at every node`);
    return EXIT.failed;
  }

  async #readRange(
    { group: groupNumber, first, end }: BucketRange,
    worker: number,
    hasFailed: () => boolean,
  ): Promise<void> {
    const group = this.#nodes.groups[groupNumber];
    if (group === undefined) throw new Error("ranges belong to groups");
    const writer = this.#writer;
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
        this.#progress.onProblem(error.message);
        reader.retries.onFailure(error.message);
        await sleep(RETRY_MS);
        continue;
      }
      this.#unreadable += read.damaged;
      damagedTurns = 0;
      step.adapt(writer.keep(file, from, read));
      reader.retries.onSuccess();
      this.#progress.onProblem("");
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
        await this.#rate.took(await file.flush());
      },
    };
  }
}
