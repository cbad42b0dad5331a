/** The cluster as the target of an import: which keys it can hold, and what has become of the keys written to it. */
import { readKey } from "../../../backup/cluster/key-copies.ts";
import { isUnfinished } from "../../../values/structures/page.ts";
import { databaseKey, DATABASES } from "../../../base/key.ts";
import type { AdminOptions } from "../../common/access.ts";
import type { KeyClient } from "../backup/key-client.ts";
import { deleteKey, KeyRefused, writeItem } from "../../../backup/restore/key-writer.ts";
import type { Output } from "../../common/output.ts";
import type { RedisFlags } from "./address.ts";
import { KeySet } from "../backup/key-set.ts";
import { sizeOf, type SourceKey, structureItemOf, type StructureKey } from "./source-key.ts";
import { type KeyPlace, Tally } from "./tally.ts";
import { LimitError } from "../../../values/errors.ts";
import { STRUCTURE_TOO_LARGE } from "../../../redis/rdb/source-structure.ts";

export interface ImportOptions extends AdminOptions, RedisFlags {
  readonly from: string;
  /** Does not follow changes. */
  readonly isOnce: boolean;
  /** Compares both sides. */
  readonly isVerified: boolean;
  /** The cluster may have keys. */
  readonly replace?: boolean;
  /** Succeeds although something is left out or simplified. */
  readonly allowMissing?: boolean;
  /** When the run was started, by `elapsedMs`. Default: when it first asks the cluster. */
  readonly startedMs?: number;
}

const MAX_KEY_BYTES = 16 * 1024;
/** Redis counts expiry times in 64 bits, and a cluster in 53. */
const LAST_EXPIRY_MS = Number.MAX_SAFE_INTEGER;
/** Larger structures are built one at a time. */
const LARGE_BYTES = 64 << 10;
/** For each reason of a refusal. */
const NAMED_KEYS = 100;

export const TOO_LARGE = "string above 512 MiB";

/** Why a cluster cannot hold this key. Null: it can. */
export function whyNoPlace({ database, key }: KeyPlace): string | null {
  if (database >= DATABASES) return `database above ${DATABASES - 1}`;
  return key.length > MAX_KEY_BYTES ? "key above 16 KiB" : null;
}

/** The nearest expiry time that a cluster can hold. It is never 0, which means no expiry time. */
export function expiryTimeOf(ms: number): number {
  return Math.min(LAST_EXPIRY_MS, Math.max(1, ms));
}

/** Returns false if that makes the import fail. */
export function acceptsOmissions({ allowMissing = false }: ImportOptions, output: Output): boolean {
  if (!allowMissing)
    output.line("The cluster lacks what is named above. To accept that, repeat the command with --allow-missing.");
  return allowMissing;
}

export class ImportTarget {
  readonly #client: KeyClient;
  readonly #shortened = new Tally();
  readonly #simplified = new Tally();
  readonly #simplifiedKeys = new KeySet();
  #lastLarge: Promise<unknown> = Promise.resolve();
  /** Keys that should have been copied, and were refused by one of the two sides. */
  readonly #refused = new Tally(NAMED_KEYS);
  /** Those, and the keys that a cluster cannot hold. */
  readonly omitted = new KeySet();
  /** The keys that this import has written. All others belong to someone else. */
  readonly written = new KeySet();
  keys = 0;
  bytes = 0;

  constructor(client: KeyClient) {
    this.#client = client;
  }

  /** True if all keys so far were copied as they are. */
  get isExact(): boolean {
    return this.omitted.size + this.#shortened.total + this.#simplified.total === 0;
  }

  refuse(why: string, place: KeyPlace): void {
    this.#refused.add(why, place);
    this.omitted.add(place.database, place.key);
  }

  /** The keys must be different. */
  async write(items: readonly SourceKey[]): Promise<void> {
    await Promise.all(items.map((item) => this.#tryKey(item)));
  }

  async #tryKey(item: SourceKey): Promise<void> {
    const write = (): Promise<unknown> =>
      item.kind === "string" ? writeItem(this.#client, item, "replace") : this.#writeStructure(item);
    const isLarge = sizeOf(item) > (item.kind === "string" ? this.#client.maxValueBytes : LARGE_BYTES);
    try {
      await (isLarge ? (this.#lastLarge = this.#lastLarge.then(write, write)) : write());
      this.#onWritten(item);
    } catch (error) {
      if (!(error instanceof KeyRefused || error instanceof LimitError)) throw error;
      this.refuse(error.message, item);
      const left = await readKey((request) => this.#client.ask(item, request), databaseKey(item.database, item.key));
      if (isUnfinished(left.value)) await this.remove(item);
    }
  }

  #onWritten(item: SourceKey): void {
    if (item.expiryMs === LAST_EXPIRY_MS) this.#shortened.add("to the latest possible, in the year 287396", item);
    this.written.add(item.database, item.key);
    this.keys++;
    this.bytes += sizeOf(item);
  }

  async #writeStructure(item: StructureKey): Promise<void> {
    const structure = item.load();
    if (structure.flaw !== null) throw new KeyRefused(structure.flaw);
    if (structure.isTooLarge) throw new KeyRefused(STRUCTURE_TOO_LARGE);
    await writeItem(
      this.#client,
      structureItemOf(item, () => structure),
      "replace",
    );
    const losses = structure.fieldExpiries.size > 0 ? ["single fields no longer expire"] : [...structure.losses];
    if (losses.length === 0 || this.#simplifiedKeys.has(item.database, item.key)) return;
    this.#simplifiedKeys.add(item.database, item.key);
    this.#simplified.add(losses.join("; "), item);
  }

  async remove(place: KeyPlace): Promise<void> {
    if (whyNoPlace(place) === null) await deleteKey(this.#client, place);
  }

  report(output: Output): void {
    this.#shortened.report(output, "shortened", "deadline");
    this.#simplified.report(output, "simplified");
    this.#refused.report(output, "refused");
  }
}
