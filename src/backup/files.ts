/**
 * The files of a backup, written so that a crash leaves either a complete backup or one without a manifest: each file is
 * synced inside the claim (directory-claim.ts) and then renamed, the manifest last.
 */
import { createHash, type Hash } from "node:crypto";
import { constants } from "node:fs";
import { chmod, type FileHandle, link, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncFile } from "../storage/file-sync.ts";
import { makeDirectory } from "../storage/make-directory.ts";
import { BackupError } from "./backup-error.ts";
import { CLAIM_NAME, DirectoryClaim } from "./directory-claim.ts";
import { type BackupFile, damaged, MANIFEST } from "./manifest.ts";

const OWNER_ONLY = 0o600;
/** An interrupted backup of an earlier release leaves files that end in ".partial". */
const OWN_FILE = /^(\d{4,}-\d{6,}\.data|[\da-f-]{36}\.spool|buckets\.gz|manifest\.json)(\.partial)?$/;
const CHUNK_BYTES = 1 << 20;
const UNSUPPORTED: ReadonlySet<unknown> = new Set([
  "EINVAL",
  "ENOTSUP",
  "ENOSYS",
  "EPERM",
  "EACCES",
  "EROFS",
  "EXDEV",
  "EMLINK",
]);

/**
 * Creates the directory, or empties one that an interrupted backup has left. Throws a BackupError if the directory
 * holds a complete backup, a running one, or other files. The caller releases the claim.
 */
export async function prepareDirectory(directory: string): Promise<DirectoryClaim> {
  makeDirectory(directory);
  await leftoversIn(directory); // a directory that is refused gets no file, not even for a moment
  const claim = await DirectoryClaim.take(directory);
  try {
    for (const name of await leftoversIn(directory)) await claim.remove(name);
    return claim;
  } catch (error) {
    claim.release();
    throw error;
  }
}

/** Deletes a backup of the claimed folder, also an unfinished one. False: it holds other files too, and stays as it is. */
export async function removeBackup(claim: DirectoryClaim, name: string): Promise<boolean> {
  const entries = await readdir(join(claim.directory, name), { withFileTypes: true });
  if (!entries.every((one) => (one.isFile() && OWN_FILE.test(one.name)) || CLAIM_NAME.test(one.name))) return false;
  await claim.remove(name);
  return true;
}

async function leftoversIn(directory: string): Promise<readonly string[]> {
  const names = (await readdir(directory)).filter((name) => !CLAIM_NAME.test(name));
  if (names.includes(MANIFEST)) {
    throw new BackupError("usage", `${directory} already holds a backup: name a new directory`);
  }
  const other = names.find((name) => !OWN_FILE.test(name));
  if (other !== undefined) {
    throw new BackupError("usage", `${directory} holds other files, such as ${JSON.stringify(other)}: name a new one`);
  }
  return names;
}

/** The errors of an open file do not name it. */
async function named<T>(path: string, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof Error && !("path" in error)) error.message += ` '${path}'`;
    throw error;
  }
}

/** For a call that network shares can lack. Resolves with false then. */
async function ifSupported(call: Promise<void>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof Error && "code" in error && UNSUPPORTED.has(error.code)) return false;
    throw error;
  }
}

/** Makes new names in the directory durable. A share without that call keeps them by itself. */
export async function flushDirectory(directory: string): Promise<void> {
  if (process.platform === "win32") return; // it has no flush for directories
  const handle = await open(directory, constants.O_RDONLY);
  try {
    await ifSupported(named(directory, syncFile(handle)));
  } finally {
    await handle.close();
  }
}

/** Creates or replaces a file, at once and durably. */
export async function writeWhole(claim: DirectoryClaim, name: string, content: Uint8Array | string): Promise<void> {
  const path = join(claim.directory, name);
  const handle = await claim.withDraft(name, (draft) => open(draft, "w", OWNER_ONLY));
  try {
    await named(path, handle.writeFile(content));
    await named(path, syncFile(handle));
  } finally {
    await handle.close();
  }
  await claim.publish(name);
  await flushDirectory(claim.directory);
}

/** A new data file. It appears in the directory when `finish` ends. */
export class DataFile {
  readonly name: string;
  readonly #claim: DirectoryClaim;
  readonly #path: string;
  readonly #handle: FileHandle;
  #hash: Hash = createHash("sha256");
  /** What `rewind` returns to. */
  #kept = { bytes: 0, hash: this.#hash.copy() };
  bytes = 0;

  private constructor(claim: DirectoryClaim, name: string, handle: FileHandle) {
    this.name = name;
    this.#claim = claim;
    this.#path = join(claim.directory, name);
    this.#handle = handle;
  }

  static async create(claim: DirectoryClaim, name: string): Promise<DataFile> {
    return new DataFile(claim, name, await claim.withDraft(name, (draft) => open(draft, "wx", OWNER_ONLY)));
  }

  async append(content: Uint8Array): Promise<void> {
    const from = this.bytes;
    this.#hash.update(content);
    this.bytes += content.length;
    for (let at = 0; at < content.length;) {
      at += (await named(this.#path, this.#handle.write(content, at, content.length - at, from + at))).bytesWritten;
    }
  }

  /** Marks the present end of the file. `rewind` does not remove anything before that point. */
  keep(): void {
    this.#kept = { bytes: this.bytes, hash: this.#hash.copy() };
  }

  /** Removes what was appended since `keep`. */
  async rewind(): Promise<void> {
    const { bytes, hash } = this.#kept;
    await this.#handle.truncate(bytes);
    this.bytes = bytes;
    this.#hash = hash.copy();
  }

  /** Returns the SHA-256 of the content. */
  async finish(): Promise<string> {
    await named(this.#path, syncFile(this.#handle));
    await this.#handle.close();
    await this.#claim.publish(this.name);
    return this.#hash.digest("hex");
  }

  async discard(): Promise<void> {
    await this.#handle.close();
    await this.#claim.withDraft(this.name, (draft) => rm(draft, { force: true }));
  }
}

/** Puts an unchanged file of an earlier backup into this one: as a hard link if possible, otherwise as a copy. */
export async function adoptFile(from: string, claim: DirectoryClaim, name: string): Promise<void> {
  const source = join(from, name);
  const isPrivate = await ifSupported(chmod(source, (await stat(source)).mode & OWNER_ONLY)); // earlier releases let others read
  // Where modes are fixed, a copy would have the same one.
  const mayLink = isPrivate || dirname(from) === dirname(claim.directory);
  if (mayLink && (await claim.withDraft(name, (draft) => ifSupported(link(source, draft))))) await claim.publish(name);
  else await writeDataFile(claim, name, chunksOf(from, name));
}

/** Resolves when the file is durable under its name. */
export async function writeDataFile(
  claim: DirectoryClaim,
  name: string,
  content: AsyncIterable<Uint8Array>,
): Promise<Pick<BackupFile, "name" | "bytes" | "sha256">> {
  const file = await DataFile.create(claim, name);
  try {
    for await (const bytes of content) await file.append(bytes);
    return { name, bytes: file.bytes, sha256: await file.finish() };
  } catch (error) {
    await file.discard();
    throw error;
  }
}

/** Throws a BackupError if the content of a file is not what the manifest says. */
export async function verifyFile(
  directory: string,
  { name, bytes, sha256 }: Pick<BackupFile, "name" | "bytes" | "sha256">,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const hash = createHash("sha256");
  let size = 0;
  for await (const chunk of chunksOf(directory, name)) {
    hash.update(chunk);
    size += chunk.length;
    onBytes(chunk.length);
  }
  if (size !== bytes || hash.digest("hex") !== sha256) throw damaged(join(directory, name));
}

/** The content in pieces. Each is valid until the next one is requested. Throws a BackupError if the file is missing. */
export async function* chunksOf(directory: string, name: string, from = 0): AsyncGenerator<Buffer> {
  const path = join(directory, name);
  let handle: FileHandle;
  try {
    handle = await open(path, "r");
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "ENOENT") throw error;
    throw new BackupError("data", `${path} is missing: use another copy of the backup`);
  }
  try {
    const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    for (let at = from; ;) {
      const { bytesRead } = await named(path, handle.read(buffer, 0, CHUNK_BYTES, at));
      at += bytesRead;
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await handle.close();
  }
}

/** `generation` counts the backups of a series, and `number` the files of one. */
export function dataFileName(generation: number, number: number): string {
  return `${String(generation).padStart(4, "0")}-${String(number).padStart(6, "0")}.data`;
}
