/**
 * Writes the keys of a backup into a running cluster of any size, for `plogdb restore` and `node.restore`. The backup is
 * checked completely before anything changes, and compared with the cluster at the end. A repetition continues an
 * interrupted restore: keys that are there are only compared.
 */
import { BackupError } from "../backup-error.ts";
import { Rate } from "../cluster/rate.ts";
import type { RestoreAnswer } from "../cluster/restore-calls.ts";
import { openBackup, type OpenedBackup, verifyBackup } from "../directory.ts";
import { chooseBackup } from "../rotation.ts";
import { isLock } from "../saved-keys.ts";
import type { SavedVersions } from "../saved-versions.ts";
import { type AccessOptions, type AccessTarget, OldVersions, RestoreAccess } from "./access.ts";
import { compareKey, type Item, type KeyAccess, KeyRefused, type Place, writeStructure } from "./key-writer.ts";
import { Selection, type SelectionOptions } from "./selection.ts";
import { SlotSums, summedOf } from "./slot-sums.ts";
import { itemOf, SavedState } from "./source.ts";
import { Witnesses } from "./witnesses.ts";

export interface RestoreOptions extends AccessOptions, SelectionOptions {
  /** A backup, or with `before` a folder of backups. */
  readonly from: string;
  /** In ms since 1970. */
  readonly before?: number | undefined;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
  /** The backup may lack keys that were damaged. */
  readonly allowMissing?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Done {
  keys: number;
  bytes: number;
}

export interface RestoreTarget extends AccessTarget {
  readonly keys: KeyAccess;
  readonly clusterId: string;
  /** By which keys have expired. */
  nowMs(): number;
  /** False if in doubt. */
  isEmpty(): Promise<boolean>;
  /** Adds all keys of the cluster to `sums`, if that is quicker than comparing so many one by one. False: it is not. */
  addAll?(sums: SlotSums, keys: number, onRead: (keys: number, share: number) => void): Promise<boolean>;
  /** False: the cluster lacks one of them. */
  loadLibraries?(codes: readonly string[]): Promise<boolean>;
}

/** What a dry run would do with a key, or what a restore finds at its end. */
export type Finding = "create" | "replace" | "keep" | "different" | "missing";

export interface RestoreObserver {
  during(phase: string, done: () => Done & { readonly share: number }, run: () => Promise<void>): Promise<void>;
  onKey(finding: Finding, place: Place): void;
  /** The checks have passed, and the writes begin. */
  onBegun(access: Pick<RestoreAccess, "isHeld" | "mayRelease">): void;
}

export interface DryOutcome extends Record<"create" | "replace" | "keep" | "equal", number> {
  readonly expired: number;
}

export interface RestoreOutcome {
  /** The selected keys of the backup. Those that have expired since, and locks, are left out. */
  readonly keys: number;
  readonly expired: number;
  readonly written: number;
  /** Keys that the cluster has with another value at the end, and those that it lacks. */
  readonly different: number;
  readonly missing: number;
  /** About the users. */
  readonly answer: RestoreAnswer | null;
  /** The cluster has all that was asked for. */
  readonly isComplete: boolean;
}

export class Restore {
  readonly backup: OpenedBackup;
  readonly selection: Selection;
  readonly access: RestoreAccess;
  readonly libraries: readonly string[];
  readonly #target: RestoreTarget;
  readonly #options: RestoreOptions;
  readonly #observer: RestoreObserver;
  readonly #saved: SavedState;
  readonly #rate: Rate;
  readonly #sums = new SlotSums();
  readonly #witnesses = new Witnesses();
  #hasUnsummed = false;
  #done: Done = { keys: 0, bytes: 0 };
  #expired = 0;

  /** Throws a BackupError. */
  constructor(target: RestoreTarget, options: RestoreOptions, observer: RestoreObserver) {
    const { directory, manifest } = (this.backup = openBackup(chooseBackup(options.from, options.before)));
    if (manifest.kind !== "cluster")
      throw new BackupError("usage", `${directory} is a backup of a store: restore it with store.restore()`);
    if (manifest.largestValue > target.keys.maxValueBytes) {
      const limit = `storage.maxValue is ${target.keys.maxValueBytes} bytes`;
      throw new BackupError("too-large", `the backup has a value of ${manifest.largestValue} bytes, and ${limit}`);
    }
    this.#target = target;
    this.#options = options;
    this.#observer = observer;
    this.#saved = new SavedState(this.backup);
    this.#rate = new Rate(options.rate);
    this.selection = new Selection(options);
    const isOwn = async (): Promise<boolean> =>
      manifest.lineage === undefined && manifest.cluster === target.clusterId && this.#witnesses.agreeWith(target.keys);
    this.access = new RestoreAccess(target, manifest, this.selection, { ...options, isOwn });
    this.libraries = this.selection.isAll ? (manifest.libraries ?? []) : [];
  }

  /** Writes nothing. Throws whatever would refuse the restore. */
  async dryRun(): Promise<DryOutcome> {
    await this.access.check(await this.#check());
    return this.#plan();
  }

  /** With `isInTheWay`, it compares only those keys, and reports only different ones. */
  async #plan(isInTheWay?: (item: Item) => boolean): Promise<DryOutcome> {
    const counts = { create: 0, replace: 0, keep: 0, equal: 0 };
    const ifDifferent = this.#options.policy === "replace" ? "replace" : "keep";
    const compare = async (item: Item): Promise<void> => {
      const found = await compareKey(this.#target.keys, item);
      const action = found === "equal" ? found : found === "absent" ? "create" : ifDifferent;
      counts[action]++;
      if (action !== "equal" && (isInTheWay === undefined || found === "different")) this.#observer.onKey(action, item);
    };
    await this.#each("compare", (items) => Promise.all(items.filter(isInTheWay ?? Boolean).map(compare)));
    return { ...counts, expired: this.#expired };
  }

  /** After an error, `access` shows whether clients are still kept out. */
  async run(): Promise<RestoreOutcome> {
    const [target, { policy, allowMissing = false }] = [this.#target, this.#options];
    await this.access.begin(await this.#check()).catch(async (error: unknown) => {
      // The operator must decide about the keys that the cluster has, so those that are in the way are named.
      if (error instanceof OldVersions && this.selection.isAll)
        await this.#plan(({ database }) => error.databases.includes(database));
      throw error;
    });
    this.#observer.onBegun(this.access);
    const isEmpty = await target.isEmpty();
    let written = 0;
    await this.#each("restore", async (items) => {
      const count = await this.#write(items, isEmpty);
      written += count;
    });
    const [{ keys }, expired] = [this.#done, this.#expired];
    const { different, missing } = await this.#verify(keys);
    const hasLibraries =
      this.libraries.length === 0 || ((await target.loadLibraries?.(this.libraries)) ?? allowMissing);
    const hasKeys =
      missing + this.selection.notFound.length === 0 &&
      (different === 0 || policy === "keep") &&
      (this.backup.manifest.unreadable === 0 || allowMissing);
    const answer = await this.access.finish(hasKeys && hasLibraries);
    const hasUsers = policy === "keep" || (answer?.different.length ?? 0) === 0;
    return { keys, expired, written, different, missing, answer, isComplete: hasKeys && hasLibraries && hasUsers };
  }

  close(): void {
    this.#saved.close();
  }

  /** Reads the whole backup. */
  async #check(): Promise<SavedVersions> {
    const { startedAt, lineage } = this.backup.manifest;
    const databases = new Set<number>();
    await this.#phase("check", async () => {
      await verifyBackup(this.backup, (bytes) => this.#onRead(0, bytes / 2));
      await this.#saved.load();
      await this.#saved.each((keys, bytes) => {
        this.#onRead(0, bytes / 2);
        for (const saved of keys) {
          this.#witnesses.add(saved);
          if (this.selection.has(saved)) databases.add(saved.database);
        }
      });
    });
    return { highest: this.#witnesses.highest, startedMs: Date.parse(startedAt), databases: [...databases], lineage };
  }

  /** Without "replace", keys that exist stay as they are, and are compared at the end. Returns how many it has written. */
  async #write(all: readonly Item[], isEmpty: boolean): Promise<number> {
    const [{ keys }, { policy }] = [this.#target, this.#options];
    for (const item of all) {
      const value = summedOf(item);
      if (value !== null) this.#sums.add(item, value);
      else this.#hasUnsummed = true;
    }
    const found = policy === "replace" && !isEmpty ? await Promise.all(all.map((one) => compareKey(keys, one))) : [];
    const items = all.filter((_, at) => found[at] !== "equal");
    let written = 0;
    const strings = keys.setStrings(
      items.filter((item) => item.kind === "string"),
      policy,
      (item, result) => {
        if (result instanceof KeyRefused) throw notRestored(item, result);
        written += Number(result);
      },
    );
    const structures = items.map(async (item) => {
      try {
        if (item.kind !== "string" && (await writeStructure(keys, item, policy))) written++;
      } catch (error) {
        throw error instanceof KeyRefused ? notRestored(item, error) : error;
      }
    });
    await Promise.all([strings, ...structures]);
    return written;
  }

  /**
   * Compares the cluster with the backup: if possible by a sum of the keys' hashes for each slot, and then key by key in
   * the slots whose sums differ. Large structures are always compared one by one.
   */
  async #verify(keys: number): Promise<Pick<RestoreOutcome, "different" | "missing">> {
    const [target, found, counts] = [this.#target, new SlotSums(), { different: 0, missing: 0 }];
    let hasSums = false;
    await this.#phase("verify", async () => {
      const onRead = (count: number, share: number): void => {
        this.#done = { keys: count, bytes: share * this.#saved.bytes };
      };
      hasSums = (await target.addAll?.(found, keys, onRead)) === true;
    });
    if (hasSums && !this.#hasUnsummed && this.#sums.equals(found)) return counts;
    const compare = async (item: Item): Promise<void> => {
      if (hasSums && summedOf(item) !== null && this.#sums.isEqual(found, item)) return;
      const comparison = await compareKey(target.keys, item);
      if (comparison === "equal") return;
      const finding = comparison === "absent" ? "missing" : "different";
      counts[finding]++;
      this.#observer.onKey(finding, item);
    };
    await this.#each("compare", (items) => Promise.all(items.map(compare)));
    return counts;
  }

  #onRead(keys: number, bytes: number): void {
    this.#options.signal?.throwIfAborted();
    this.#done.keys += keys;
    this.#done.bytes += bytes;
  }

  #phase(name: string, run: () => Promise<void>): Promise<void> {
    this.#done = { keys: 0, bytes: 0 };
    const { bytes } = this.#saved;
    return this.#observer.during(
      name,
      () => ({ ...this.#done, share: bytes === 0 ? 1 : this.#done.bytes / bytes }),
      run,
    );
  }

  /** Calls `step` with all selected keys that a restore writes. */
  #each(phase: string, step: (items: readonly Item[]) => Promise<unknown>): Promise<void> {
    const take: Parameters<SavedState["each"]>[0] = async (keys, bytes) => {
      const [selected, nowMs] = [keys.filter((one) => this.selection.has(one)), this.#target.nowMs()];
      const live = selected.filter((one) => (one.expiryMs === 0 || one.expiryMs > nowMs) && !isLock(one));
      this.#expired += selected.length - live.length;
      this.selection.onFound(live);
      await step(live.map(itemOf));
      this.#onRead(selected.length, bytes);
      await this.#rate.took(bytes, this.#options.signal);
    };
    return this.#phase(phase, () => this.#saved.each(take));
  }
}

function notRestored({ key }: Place, { message }: Error): KeyRefused {
  return new KeyRefused(`the key ${JSON.stringify(key.slice(0, 60))} was not restored: ${message}`);
}
