/** The backup of a cluster as the source of a restore or an export: which of its keys count, and in what form. */
import { randomInt } from "node:crypto";
import { tmpdir } from "node:os";
import { ByteReader } from "../../base/cursor.ts";
import { databaseKey } from "../../base/key.ts";
import { isStructure } from "../../codec/key-value.ts";
import { uint48 } from "../../values/structures/big-endian.ts";
import { LOG_ID_BYTES } from "../../values/structures/log.ts";
import { shareWork } from "../cluster/share-work.ts";
import type { OpenedBackup } from "../directory.ts";
import type { BackupFile } from "../manifest.ts";
import { type SavedKey, savedKeys } from "../saved-keys.ts";
import { SpooledMap } from "../spooled-map.ts";
import { digestOfParts, type Parts, partsOf } from "../structure-parts.ts";
import type { Item, StructureItem } from "./key-writer.ts";

const WORKERS = 4;
/** Keys in progress in each worker. */
const KEYS_AT_ONCE = 1000;

/** `bytes`: how much of the files was read for these keys. */
type Step = (keys: readonly SavedKey[], bytes: number) => Promise<void> | void;

export class SavedState {
  /** The size of all data files. */
  readonly bytes: number;
  readonly #backup: OpenedBackup;
  /** With that of the corrections as the last one. */
  readonly #files: readonly BackupFile[];
  readonly #corrected = new SpooledMap(tmpdir());

  constructor(backup: OpenedBackup) {
    this.#backup = backup;
    this.#files = backup.manifest.files.concat(backup.manifest.corrections ?? []);
    this.bytes = this.#files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Comes before `each`, and after the files were verified. */
  async load(): Promise<void> {
    const { directory, manifest } = this.#backup;
    for await (const keys of manifest.corrections === undefined ? [] : savedKeys(directory, manifest.corrections.name))
      for (const { database, key } of keys) this.#corrected.add(databaseKey(database, key));
  }

  /** Passes on each key once, without those that a later file or a correction has replaced. Steps overlap. */
  async each(step: Step): Promise<void> {
    await shareWork(this.#files.entries(), WORKERS, async ([at, file], _worker, hasFailed) => {
      for await (const all of savedKeys(this.#backup.directory, file.name)) {
        for (let from = 0; from < all.length && !hasFailed(); from += KEYS_AT_ONCE) {
          const some = all.slice(from, from + KEYS_AT_ONCE);
          const bytes = some.reduce((sum, one) => sum + one.bytes, 0);
          await step(
            some.filter((one) => this.#isValid(one, file, at + 1)),
            bytes,
          );
        }
        if (hasFailed()) return;
      }
    });
  }

  close(): void {
    this.#corrected.close();
  }

  #isValid({ bucket, database, key, kind }: SavedKey, file: BackupFile, number: number): boolean {
    const { table, manifest } = this.#backup;
    if (file === manifest.corrections) return kind !== "absent";
    if (table.files[table.at(file.group, bucket)] !== number) return false;
    return this.#corrected.size === 0 || !this.#corrected.has(databaseKey(database, key));
  }
}

/**
 * What a restore writes. A log gets a new id, because its followers may have applied later entries, whose indexes now
 * go to other ones. A log that differs only by its id counts as equal.
 */
export function itemOf(saved: SavedKey): Item {
  const { database, key, expiryMs, value } = saved;
  if (!isStructure(saved)) return { database, key, expiryMs, kind: "string", value };
  const id = saved.kind === "log" ? uint48(randomInt(1, 2 ** 48)) : null;
  const renamed = (parts: Parts): Parts => (id === null ? parts : withLogId(parts, id));
  const parts = (): Parts => renamed(saved.parts());
  const equals: StructureItem["equals"] = async (tree) =>
    (await digestOfParts(renamed(partsOf(tree)))) === (await digestOfParts(parts()));
  return { database, key, expiryMs, kind: saved.kind, parts, equals };
}

async function* withLogId(parts: Parts, id: string): AsyncGenerator<Uint8Array> {
  for await (const part of parts) {
    const [copy, reader] = [Buffer.from(part), new ByteReader(part)];
    reader.u8();
    if (reader.varint() >= LOG_ID_BYTES) copy.write(id, reader.position, "latin1");
    yield copy;
  }
}
