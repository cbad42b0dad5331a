/**
 * Writes the keys of a running cluster into a directory (docs/internals/backup-format.md). Several workers read
 * different hash buckets at the same time, each in steps of some megabytes. A step that fails is repeated, so nodes may
 * stop and return.
 */
import { randomBytes } from "node:crypto";
import { ByteWriter } from "../../base/cursor.ts";
import { databaseKey } from "../../base/key.ts";
import { isStringItem, isStructure, type KeyValue, readKeyValue, writeKeyValue } from "../../codec/key-value.ts";
import type { Manifest } from "../manifest.ts";
import type { RotatedSource } from "../rotation.ts";
import { Spool } from "../spool.ts";
import { isLastPart, partsOf } from "../structure-parts.ts";
import { timeText } from "../times.ts";
import { BackupWriter, type ItemFile } from "../writer.ts";
import { type BucketRange, StepSize } from "./bucket-ranges.ts";
import type { AskGroup } from "./calls.ts";
import { Corrections, TooManyFlushed } from "./corrections.ts";
import { GroupReader, type GroupRead, type ItemSink } from "./group-reader.ts";
import { ReportsLost } from "./change-reports.ts";
import { KeyCopies } from "./key-copies.ts";
import { askerOf, type MemberGroup, type Members, NotNow, unexpected } from "./members.ts";
import { Rate } from "./rate.ts";
import { planReading } from "./read-plan.ts";
import { NotServed, Outpaced } from "./retry-limit.ts";
import { shareWork } from "./share-work.ts";
import { type SharedParts, sharedPartsOf } from "./shared-parts.ts";
import { sleep } from "../../storage/real-timers.ts";

const STEP_BYTES = 8 << 20;
const RETRY_MS = 500;
const FLUSH_BYTES = 256 << 10;
const MOST_COPIES = 3;
const MOST_MOMENTS = 10;

export interface BackupSource extends Members {
  readonly clusterId: string;
  /** The groups that hold slots, each once. */
  readonly groups: readonly MemberGroup[];
  readonly placement: { readonly digest: number };
  /** The time of the cluster, once `readTime` has resolved. */
  nowMs(): number;
  /** Asks the cluster for its time. */
  readTime(): Promise<number>;
  /** Runs `read`. Rejects if a key can have changed its group meanwhile. */
  whileSlotsStay(read: () => Promise<void>): Promise<void>;
}

/** The cluster as a folder of backups knows it. Throws like `sharedPartsOf`. */
export async function identify(nodes: BackupSource): Promise<RotatedSource> {
  const { parts } = await sharedPartsOf(nodes);
  await nodes.readTime();
  return { name: nodes.clusterId, identity: parts.lineage, nowMs: () => nodes.nowMs() };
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
  /** Replaced if the backup begins again. */
  writer: BackupWriter;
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
    return new ClusterBackup(nodes, await createWriter(nodes, options), options);
  }

  async run(): Promise<Manifest> {
    for (let copies = 1; ; copies++) {
      try {
        return await this.#copy();
      } catch (error) {
        if (!(error instanceof ReportsLost || error instanceof TooManyFlushed)) throw error;
        const event =
          error instanceof TooManyFlushed ? "a large database was flushed" : "a majority of a group has restarted";
        const problem = `${event} during the backup`;
        if (copies === MOST_COPIES) throw new NotServed(`${problem}, ${copies} times`);
        this.#options.onProblem(`${problem}, so it begins again`);
        this.writer = await createWriter(this.#nodes, this.#options);
      }
    }
  }

  async #copy(): Promise<Manifest> {
    const startedAt = timeText(await this.#nodes.readTime());
    const { groups, clusterId, placement } = this.#nodes;
    const { workers, to } = this.#options;
    const corrections = new Corrections(this.#nodes, groups, to);
    let shared: SharedParts = {};
    let finishedAt = startedAt;
    const read = async (): Promise<void> => {
      await corrections.begin();
      const plan = await planReading(this.#nodes, groups, workers);
      await shareWork(plan.ranges, plan.workers, this.#readRange.bind(this, corrections));
      shared = await this.#settle(corrections);
      finishedAt = timeText(await this.#nodes.readTime());
    };
    this.#unreadable = 0;
    try {
      await this.#nodes.whileSlotsStay(() => read().finally(() => corrections.release()));
      await corrections.applyFlushes(this.writer);
      if (corrections.size > 0) await this.#saveCorrections(corrections);
      return await this.writer.finish({
        ...shared,
        kind: "cluster",
        id: randomBytes(16).toString("hex"),
        cluster: clusterId,
        hasExactDigests: true,
        placement: placement.digest,
        startedAt,
        finishedAt,
        unreadable: this.#unreadable + corrections.damaged.size,
        storageId: "",
        watermark: 0,
      });
    } finally {
      corrections.close();
      await this.writer.close();
    }
  }

  /** Users and libraries belong to the moment if they are the same before and after it. No restore may lie between either. */
  async #settle(corrections: Corrections): Promise<SharedParts> {
    let before = await sharedPartsOf(this.#nodes);
    for (let moments = 0; moments < MOST_MOMENTS; moments++) {
      await corrections.settle();
      const after = await sharedPartsOf(this.#nodes);
      if (JSON.stringify(after) === JSON.stringify(before)) return after.parts;
      before = after;
    }
    throw new Outpaced("users, functions or restores change");
  }

  async #saveCorrections(corrections: Corrections): Promise<void> {
    const file = await this.writer.newFile(0);
    for (const [item, copies] of corrections.items()) await this.#save(file, item, copies);
    await this.#flush(file);
    await this.writer.finishCorrections(file, (bytes) => {
      const item = readKeyValue(bytes);
      if (item === null || (isStructure(item) && !isLastPart(item.value))) return false;
      return corrections.has(databaseKey(item.database, item.key));
    });
  }

  async #readRange(
    corrections: Corrections,
    { group: groupNumber, first, end, followsDisk = false }: BucketRange,
    worker: number,
    hasFailed: () => boolean,
  ): Promise<void> {
    const group = this.#nodes.groups[groupNumber];
    if (group === undefined) throw new Error("ranges belong to groups");
    const writer = this.writer;
    const reader = new GroupReader(this.#nodes, group, String(worker), followsDisk);
    const ask = askerOf(this.#nodes, group, String(worker), worker);
    const isKnown = writer.isKnown.bind(writer, groupNumber);
    let file = await writer.newFile(groupNumber);
    let turn = worker;
    let damagedTurns = 0;
    const step = new StepSize(STEP_BYTES);
    for (let from = first; from < end && !hasFailed();) {
      const until = followsDisk ? end : Math.min(end, from + step.buckets);
      let read: GroupRead;
      try {
        read = await reader.read(from, until, turn, isKnown, this.#sinkOf(file, ask, corrections, until - from));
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

  #sinkOf(file: ItemFile, ask: AskGroup, corrections: Corrections, buckets: number): ItemSink {
    const structures: Uint8Array[] = [];
    const sink = {
      damaged: 0,
      add: (bucket: number, item: Uint8Array): void => {
        corrections.onCopied(file.group, item);
        if (!isStringItem(item)) structures.push(item);
        else file.add(bucket, item, item.length > file.largest ? (readKeyValue(item)?.value.length ?? 0) : 0);
      },
      flush: async (progress: number): Promise<void> => {
        file.step.buckets = Math.max(file.step.buckets, progress * buckets);
        for (const item of structures.splice(0)) if (!(await this.#saveStructure(file, item, ask))) sink.damaged++;
        await this.#flush(file);
      },
    };
    return sink;
  }

  /** False: the structure is damaged. */
  async #saveStructure(file: ItemFile, bytes: Uint8Array, ask: AskGroup): Promise<boolean> {
    const listed = readKeyValue(bytes);
    if (listed === null) throw unexpected();
    const spool = new Spool(this.#options.to);
    try {
      const copies = new KeyCopies(ask, spool);
      const item = await copies.complete(listed);
      if (item !== null && item.kind !== "absent") await this.#save(file, item, copies);
      return item !== null;
    } finally {
      spool.close();
    }
  }

  async #save(file: ItemFile, item: KeyValue, copies: KeyCopies): Promise<void> {
    let largest = isStructure(item) ? 0 : item.value.length;
    const onValue = (bytes: number): void => {
      largest = Math.max(largest, bytes);
    };
    for (const value of isStructure(item) ? partsOf(copies.treeOf(item.value), onValue) : [item.value]) {
      const out = new ByteWriter();
      writeKeyValue(out, { ...item, value });
      if (item.kind === "string" || isLastPart(value)) file.add(item.bucket, out.view(), largest);
      else file.addUncounted(out.view());
      if (file.waitingBytes >= FLUSH_BYTES) await this.#flush(file);
    }
  }

  async #flush(file: ItemFile): Promise<void> {
    this.#options.signal?.throwIfAborted();
    await this.#rate.took(await file.flush(), this.#options.signal);
  }
}

/** Equal digests stand for equal values only within one cluster. */
async function createWriter(nodes: BackupSource, { to, since }: Options): Promise<BackupWriter> {
  const own = since === undefined ? undefined : (await sharedPartsOf(nodes)).parts.lineage;
  const isComparable = ({ hasExactDigests, placement, lineage }: Manifest): boolean =>
    hasExactDigests === true && placement === nodes.placement.digest && own !== undefined && lineage === own;
  return BackupWriter.create(to, nodes.groups.length, since ?? null, isComparable);
}
