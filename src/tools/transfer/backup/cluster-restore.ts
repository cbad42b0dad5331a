/**
 * `plogdb restore`: writes the keys of a backup into a running cluster of any size. The backup is checked completely
 * before anything changes. Repeating the command continues an interrupted restore: keys that are there are only compared.
 */
import { databaseKey, type Key } from "../../../base/key.js";
import { isStructure, type KeyValue } from "../../../codec/key-value.js";
import { openBackup, type OpenedBackup, verifyBackup } from "../../../backup/directory.js";
import { backupsIn } from "../../../backup/rotation.js";
import { isLock, type SavedKey, savedKeys } from "../../../backup/saved-keys.js";
import { readVersions } from "../../../backup/saved-versions.js";
import { digestOfParts, type Parts, partsOf } from "../../../backup/structure-parts.js";
import type { BackupFile } from "../../../backup/manifest.js";
import { unlessDamaged } from "../../../values/structures/byte-string.js";
import { garbageOf, Tree } from "../../../values/structures/tree.js";
import type { AdminOptions } from "../../common/access.js";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.js";
import { counted, type Output } from "../../common/output.js";
import { ReplyError } from "../../common/reply-parser.js";
import { readAllKeys } from "./all-keys.js";
import { KeyClient, KeyRefused } from "./key-client.js";
import {
  compareKey,
  isExpired,
  type Item,
  setCommand,
  smallPartOf,
  type StructureItem,
  writeStructure,
} from "./key-writer.js";
import { Nodes } from "./nodes.js";
import { Progress } from "./progress.js";
import { Rate } from "../../../backup/cluster/rate.js";
import { shareWork } from "../../../backup/cluster/share-work.js";
import { RESTORE_CLIENT } from "../../../backup/cluster/restore-calls.js";
import { type AccessOptions, RestoreAccess } from "./restore-access.js";
import { DryRun, MOST_NAMED } from "./dry-run.js";
import { Selection, textOf } from "./selection.js";
import { SlotSums } from "./slot-sums.js";
import { copyLibraries, functionCallOf, librariesOf } from "./libraries.js";

const WORKERS = 4;
/** Keys in progress in each worker. */
const KEYS_AT_ONCE = 1000;
/**
 * Verification normally reads all keys of the cluster. If the cluster has more than this many times as many keys as the
 * backup, verification reads only the keys of the backup.
 */
const MOST_OTHERS = 4;
/** A structure of up to this size usually has no pages, so a read of all keys brings it whole. */
const SUMMED_PART_BYTES = 2048;

export interface RestoreOptions extends AdminOptions, AccessOptions {
  readonly from: string;
  readonly dryRun?: boolean;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
}

export async function restoreCluster(options: RestoreOptions, output: Output): Promise<ExitCode> {
  // After an accident, the newest backup can be the wrong one. So the operator chooses.
  const newest = backupsIn(options.from).at(-1);
  if (newest !== undefined)
    throw new CommandError(
      EXIT.usage,
      `${options.from} is a folder of backups: name one, such as the newest, ${newest}`,
    );
  const backup = openBackup(options.from);
  if (backup.manifest.kind !== "cluster") {
    throw new CommandError(EXIT.usage, `${options.from} is a backup of a store: restore it with store.restore()`);
  }
  const nodes = await Nodes.of(options);
  nodes.clientName = RESTORE_CLIENT;
  const { largestValue } = backup.manifest;
  if (largestValue > nodes.maxValueBytes) {
    const limit = `storage.maxValue is ${nodes.maxValueBytes} bytes`;
    throw new CommandError(EXIT.usage, `the backup has a value of ${largestValue} bytes, and ${limit}`);
  }
  try {
    return await new ClusterRestore(nodes, options, backup, output).run();
  } finally {
    await nodes.close();
  }
}

/** Handles some keys that passed the filters. */
type Step = (items: readonly Item[]) => Promise<unknown>;

function itemOf(saved: SavedKey): Item {
  const { database, key, expiryMs, value, parts } = saved;
  if (!isStructure(saved)) return { database, key, expiryMs, kind: "string", value };
  const equals: StructureItem["equals"] = async (tree) =>
    (await digestOfParts(partsOf(tree))) === (await digestOfParts(parts()));
  return { database, key, expiryMs, kind: saved.kind, parts, equals };
}

/** What stands for a key in the sums; null if it is compared alone. */
function summedOf(item: Item): Uint8Array | null {
  return item.kind === "string" ? item.value : summedPartOf(item.parts());
}

/** The same for a key that was read from the cluster. */
function summedOfRead({ kind, value }: KeyValue): Uint8Array | null {
  if (kind === "string") return value;
  if (kind === "absent" || garbageOf(value).length > 0) return null;
  return unlessDamaged(() => summedPartOf(partsOf(Tree.open(value, new Map()))));
}

function summedPartOf(parts: Parts): Uint8Array | null {
  const part = smallPartOf(parts);
  return part !== null && part.length <= SUMMED_PART_BYTES ? part : null;
}

function notRestored({ key }: Item, { message }: Error): CommandError {
  return new CommandError(EXIT.failed, `the key ${JSON.stringify(key.slice(0, 60))} was not restored: ${message}`);
}

class ClusterRestore {
  readonly #nodes: Nodes;
  readonly #options: RestoreOptions;
  readonly #backup: OpenedBackup;
  readonly #output: Output;
  readonly #client: KeyClient;
  readonly #rate: Rate;
  /** With that of the corrections as the last one. */
  readonly #files: readonly BackupFile[];
  readonly #corrected = new Set<Key>();
  readonly #allBytes: number;
  readonly #selection: Selection;
  readonly #progress: Progress;
  #done = { keys: 0, bytes: 0 };
  /** The cluster had no keys, so none needs to be compared before it is written. */
  #isEmpty = false;
  #hasUnsummed = false;
  #expired = 0;
  #written = 0;
  /** Keys of the backup that the cluster has with another value, or not at all. */
  #different = 0;
  /** Those of them that the cluster does not have. */
  #missing = 0;
  readonly #named: string[] = [];
  readonly #sums = new SlotSums();

  constructor(nodes: Nodes, options: RestoreOptions, backup: OpenedBackup, output: Output) {
    this.#nodes = nodes;
    this.#options = options;
    this.#backup = backup;
    this.#output = output;
    this.#rate = new Rate(options.rate);
    this.#selection = new Selection(options);
    this.#files = backup.manifest.files.concat(backup.manifest.corrections ?? []);
    this.#allBytes = this.#files.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#progress = new Progress(output);
    this.#client = new KeyClient(nodes, this.#progress.onProblem);
  }

  async run(): Promise<ExitCode> {
    const startedMs = performance.now();
    await this.#phase("check", () => verifyBackup(this.#backup, (bytes) => (this.#done.bytes += bytes)));
    const { corrections } = this.#backup.manifest;
    for await (const saved of corrections === undefined ? [] : savedKeys(this.#options.from, corrections.name)) {
      for (const { database, key } of saved) this.#corrected.add(databaseKey(database, key));
    }
    const access = new RestoreAccess(this.#nodes, this.#backup.manifest, this.#options, this.#output);
    const libraries = librariesOf(this.#selection.isAll ? (this.#backup.manifest.libraries ?? []) : []);
    if (this.#options.dryRun === true) return this.#dryRun(access, libraries.size);
    const versions = await readVersions(this.#options.from, this.#backup.manifest, () => undefined);
    await access.begin();
    await access.raiseVersions(versions);
    const before = await this.#nodes.countKeys();
    this.#isEmpty = before.keys === 0 && before.nodes === this.#nodes.entries.length;
    // An empty cluster has no clients yet, for which the verification would have to leave time.
    if (this.#isEmpty && this.#options.rate === 0) this.#nodes.sparesClients = false;
    await this.#phase("restore", () => this.#each((items) => this.#write(items)));
    const { keys } = this.#done;
    const expired = this.#expired;
    await this.#verify(keys);
    this.#expired = expired;
    const seconds = Number(((performance.now() - startedMs) / 1000).toFixed(1));
    const hasLibraries = await copyLibraries(
      functionCallOf(this.#nodes),
      libraries,
      this.#options.policy,
      this.#output,
    );
    const code = this.#report(keys, seconds);
    return access.finish(this.#hasNamedKeys() && hasLibraries ? code : EXIT.failed);
  }

  async #dryRun(access: RestoreAccess, libraries: number): Promise<ExitCode> {
    await access.check();
    const run = new DryRun(this.#client, this.#options.policy, this.#output);
    await this.#phase("compare", () => this.#each((items) => Promise.all(items.map((item) => run.add(item)))));
    run.report({ expired: this.#expired, users: access.userCount, libraries });
    return this.#hasNamedKeys() ? EXIT.ok : EXIT.failed;
  }

  /** Reports those of --key that cannot be restored. */
  #hasNamedKeys(): boolean {
    const { notFound, database = 0 } = this.#selection;
    for (const key of notFound) {
      this.#output.event("not-found", { key, database });
      this.#output.line(`Not in the backup, or expired since: ${JSON.stringify(key)} in database ${database}`);
    }
    return notFound.length === 0;
  }

  /**
   * Compares the cluster with the backup: first by a sum of the keys' hashes for each slot, then key by key in
   * the slots whose sums differ. Large structures are compared one by one, and so are all keys if `#mustReadAll` is false.
   */
  async #verify(keys: number): Promise<void> {
    const found = (await this.#mustReadAll(keys)) ? new SlotSums() : null;
    if (found !== null) {
      await this.#phase("verify", () =>
        readAllKeys(this.#nodes, {
          take: (items) => {
            for (const item of items) {
              const value = summedOfRead(item);
              if (value !== null) found.add(item, value);
            }
            this.#done.keys += items.length;
            return Promise.resolve();
          },
          onShare: (share) => {
            this.#done.bytes = share * this.#allBytes;
          },
          onProblem: this.#progress.onProblem,
          isOver: () => false,
        }),
      );
      if (!this.#hasUnsummed && this.#sums.equals(found)) return;
    }
    const isEqual = (item: Item): boolean =>
      summedOf(item) !== null && found !== null && this.#sums.isEqual(found, item);
    const compare = async (item: Item): Promise<void> => {
      const comparison = await compareKey(this.#client, item);
      if (comparison === "equal") return;
      const [{ database }, isMissing] = [item, comparison === "absent"];
      const key = textOf(item.key);
      if (isMissing) this.#missing++;
      this.#output.event("different", { key, database, isMissing });
      if (++this.#different > MOST_NAMED) return;
      this.#named.push(`${isMissing ? "missing" : "different"}: ${JSON.stringify(key)} in database ${database}`);
    };
    await this.#phase("compare", () =>
      this.#each((items) => Promise.all(items.filter((item) => !isEqual(item)).map(compare))),
    );
  }

  /** False: most keys of the cluster are not from the backup, so it is quicker to read only the backup's keys. */
  async #mustReadAll(keys: number): Promise<boolean> {
    const { entries, placement } = this.#nodes;
    const stored = await this.#nodes.countKeys();
    const copies = (stored.keys / stored.nodes) * entries.length; // assumes the average for nodes that do not answer
    return copies / (placement.groups[0]?.members.length ?? 1) < MOST_OTHERS * keys;
  }

  #report(keys: number, seconds: number): ExitCode {
    const { from } = this.#options;
    const [written, expired] = [this.#written, this.#expired];
    const [different, missing] = [this.#different, this.#missing];
    const { unreadable } = this.#backup.manifest;
    this.#output.event("restore", { from, keys, written, expired, different, missing, unreadable, seconds });
    const rest = expired === 0 ? "" : `; expired since the backup: ${expired}`;
    this.#output.line(`${counted(keys, "key")} in ${seconds} s, ${written} of them written${rest}`);
    const code = this.#reportComparison(keys);
    if (missing > 0)
      this.#output.line(`Missing: ${counted(missing, "key")}, deleted during the restore. Run it again.`);
    for (const line of this.#named.toSorted()) this.#output.line(`  ${line}`);
    if (different > MOST_NAMED) this.#output.line(`  and ${different - MOST_NAMED} more, which --json names`);
    if (unreadable > 0) this.#output.line(`Missing: ${counted(unreadable, "key")}, damaged when the backup was made.`);
    return missing + unreadable === 0 ? code : EXIT.failed;
  }

  #reportComparison(keys: number): ExitCode {
    const { policy } = this.#options;
    const different = this.#different - this.#missing;
    const which = this.#selection.text;
    if (keys === 0) this.#output.line(`Nothing was restored: the backup has no keys${which}.`);
    else if (this.#different === 0) {
      this.#output.line(`Verified: the cluster has all keys of the backup${which}, with its values and expiry times.`);
    }
    if (different === 0) return EXIT.ok;
    const count = `Different from the backup: ${counted(different, "key")}`;
    if (policy === "keep") {
      this.#output.line(`${count}. The cluster had them already, or they have changed since.`);
      return EXIT.ok;
    }
    const hint = "--replace overwrites such keys, --keep-newer leaves them as they are";
    const why =
      policy === "replace" ? "They have changed since they were written." : `The cluster had them already. ${hint}.`;
    this.#output.line(`${count}. ${why}`);
    return EXIT.failed;
  }

  async #phase(name: string, run: () => Promise<void>): Promise<void> {
    this.#done = { keys: 0, bytes: 0 };
    const shareOf = (bytes: number): number => (this.#allBytes === 0 ? 1 : bytes / this.#allBytes);
    await this.#progress.during(name, () => ({ ...this.#done, share: shareOf(this.#done.bytes) }), run);
  }

  /** Calls `step` with all keys of the backup that pass the filters. */
  async #each(step: Step): Promise<void> {
    const files = [...this.#files.entries()];
    await shareWork(files, WORKERS, ([at, file]) => this.#eachOf(file, at + 1, step));
  }

  async #eachOf(file: BackupFile, number: number, step: Step): Promise<void> {
    const { name, group } = file;
    const { table, manifest } = this.#backup;
    const isValid = ({ bucket, database, key, kind }: SavedKey): boolean => {
      if (file === manifest.corrections) return kind !== "absent";
      if (table.files[table.at(group, bucket)] !== number) return false;
      return this.#corrected.size === 0 || !this.#corrected.has(databaseKey(database, key));
    };
    for await (const items of savedKeys(this.#options.from, name)) {
      for (let at = 0; at < items.length; at += KEYS_AT_ONCE) {
        const some = items.slice(at, at + KEYS_AT_ONCE);
        const valid = some.filter((item) => this.#selection.has(item) && isValid(item));
        const present = valid.filter((item) => !isExpired(item) && !isLock(item));
        this.#expired += valid.length - present.length;
        this.#selection.onFound(present);
        await step(present.map(itemOf));
        const bytes = some.reduce((sum, item) => sum + item.bytes, 0);
        this.#done.keys += valid.length;
        this.#done.bytes += bytes;
        await this.#rate.took(bytes);
      }
    }
  }

  /** Without --replace, keys that exist stay as they are, and are compared at the end. */
  async #write(all: readonly Item[]): Promise<void> {
    const { policy } = this.#options;
    for (const item of all) {
      const value = summedOf(item);
      if (value !== null) this.#sums.add(item, value);
      else this.#hasUnsummed = true;
    }
    const items = policy === "replace" && !this.#isEmpty ? await this.#unequal(all) : all;
    const strings = this.#client.callEach(
      items.filter((item) => item.kind === "string"),
      (item) => setCommand(item, policy),
      (item, reply) => {
        if (reply instanceof ReplyError) throw notRestored(item, reply);
        if (reply !== null) this.#written++;
      },
    );
    const structures = items.filter((item) => item.kind !== "string").map((item) => this.#writeStructure(item));
    await Promise.all([strings, ...structures]);
  }

  async #unequal(items: readonly Item[]): Promise<readonly Item[]> {
    const comparisons = await Promise.all(items.map((item) => compareKey(this.#client, item)));
    return items.filter((_, at) => comparisons[at] !== "equal");
  }

  async #writeStructure(item: StructureItem): Promise<void> {
    try {
      if (await writeStructure(this.#client, item, this.#options.policy)) this.#written++;
    } catch (error) {
      throw error instanceof KeyRefused ? notRestored(item, error) : error;
    }
  }
}
