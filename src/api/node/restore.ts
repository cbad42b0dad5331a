/** Writes a backup into the cluster, as `plogdb restore` does through the Redis ports. Each write may be repeated. */
import { randomUUID } from "node:crypto";
import { answerShape, decodeCall } from "../../backup/cluster/calls.js";
import { shareWork } from "../../backup/cluster/share-work.js";
import { openBackup, type OpenedBackup, verifyBackup } from "../../backup/directory.js";
import type { Manifest } from "../../backup/manifest.js";
import { isLock, type SavedKey, savedKeys } from "../../backup/saved-keys.js";
import { readVersions } from "../../backup/saved-versions.js";
import { databaseKey, DATABASES, type Key } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import { runTask } from "../../base/task.js";
import { isStructure } from "../../codec/key-value.js";
import type { ListProblem } from "../../executor/lists/list-loads.js";
import { writeKey } from "../../node/promises.js";
import { raiseVersions } from "../../services/backup/raise-versions.js";
import { sleep } from "../../services/common/timers.js";
import type { Services } from "../../services/services.js";
import type { StructureKind } from "../../values/content.js";
import { NO_EXPIRY } from "../../values/operation.js";
import { backupError, problemError, writeError } from "../errors.js";
import { invalid } from "./arguments.js";

export interface NodeRestoreOptions {
  /** Overwrites the keys of the backup, and leaves all others. Without it, a cluster with keys is refused. */
  readonly replace?: boolean | undefined;
  /** Ends the restore, and rejects with the signal's reason. What it has written stays. */
  readonly signal?: AbortSignal | undefined;
}

interface Target {
  readonly services: Services;
  readonly signal: AbortSignal;
  readonly maxValueBytes: number;
}

const OLD_VERSIONS =
  "If it is from another cluster, old versions and tokens can match again. " +
  "To avoid that, restore into an empty cluster";
const KEYS_AT_ONCE = 256;
const MOST_ATTEMPTS = 8;
const RETRY_MS = 100;

export async function restore(
  target: Target,
  directory: string,
  { replace }: { readonly replace: boolean },
): Promise<number> {
  const { services, signal } = target;
  try {
    const backup = openBackup(directory);
    checkFit(backup.manifest, target, directory);
    if (!replace) await checkEmpty(services);
    await verifyBackup(backup, () => signal.throwIfAborted());
    warnOfOmissions(backup.manifest, directory);
    const low = await raiseVersions(
      services,
      await readVersions(directory, backup.manifest, () => signal.throwIfAborted()),
    );
    if (typeof low === "string") throw problemError(low);
    if (low.length > 0) {
      const text = `goes into database ${low.join(", ")}, whose versions were not raised. ${OLD_VERSIONS}`;
      warn(directory, text, "PLOGDB_OLD_VERSIONS");
    }
    let count = 0;
    for await (const all of validKeys(backup, directory)) {
      const { wallMs, refusal } = services.service.now();
      const live = all.filter(({ expiryMs }) => expiryMs === NO_EXPIRY || refusal !== null || expiryMs > wallMs);
      const keys = live.filter((key) => !isLock(key));
      count += keys.length;
      await shareWork(keys, KEYS_AT_ONCE, (key) => write(target, key));
    }
    return count;
  } catch (error) {
    throw backupError(error);
  }
}

function checkFit({ kind, largestValue }: Manifest, { maxValueBytes }: Target, directory: string): void {
  if (kind !== "cluster") throw invalid(`${directory} is a backup of a store: restore it with store.restore()`);
  if (largestValue <= maxValueBytes) return;
  const text = `the backup has a value of ${largestValue} bytes, and storage.maxValue is ${maxValueBytes}`;
  throw new PlogError("TOO_LARGE", text, "not-applied");
}

async function checkEmpty({ clock, clusterKeys }: Services): Promise<void> {
  for (let database = 0; database < DATABASES; database++) {
    const count = await new Promise<number | ListProblem>((done) =>
      runTask(clock, clusterKeys.count({ database }), done),
    );
    if (typeof count !== "number") throw problemError(`${count.code} ${count.message}`);
    if (count > 0) throw invalid("the cluster has keys: `replace: true` overwrites those of the backup");
  }
}

function warn(directory: string, text: string, code = "PLOGDB_INCOMPLETE_BACKUP"): void {
  process.emitWarning(`restore: ${directory} ${text}`, { type: "PlogdbWarning", code });
}

function warnOfOmissions({ unreadable, users = [], libraries = [] }: Manifest, directory: string): void {
  if (unreadable > 0) warn(directory, `lacks keys that were damaged when it was made: ${unreadable}`);
  if (users.length + libraries.length > 0)
    warn(directory, "has users or functions of Redis, which only `plogdb restore` brings back");
}

/** Without the keys that a later file or a correction has replaced. */
async function* validKeys({ manifest, table }: OpenedBackup, directory: string): AsyncGenerator<readonly SavedKey[]> {
  const corrected = new Set<Key>();
  for await (const keys of manifest.corrections === undefined ? [] : savedKeys(directory, manifest.corrections.name)) {
    for (const { database, key } of keys) corrected.add(databaseKey(database, key));
    yield keys.filter(({ kind }) => kind !== "absent");
  }
  for (const [at, { name, group }] of manifest.files.entries()) {
    const isValid = ({ bucket, database, key }: SavedKey): boolean =>
      table.files[table.at(group, bucket)] === at + 1 && !corrected.has(databaseKey(database, key));
    for await (const keys of savedKeys(directory, name)) yield keys.filter(isValid);
  }
}

async function write(target: Target, saved: SavedKey): Promise<void> {
  const key = databaseKey(saved.database, saved.key);
  for (let attempt = 1; ; attempt++) {
    target.signal.throwIfAborted();
    const error = await (isStructure(saved) ? writeStructure(target, key, saved) : writeString(target, key, saved));
    if (error === null) return;
    if (attempt === MOST_ATTEMPTS || !(error.retryable || error.code === "UNKNOWN")) {
      const text = `the restore has stopped at the key ${JSON.stringify(saved.key.slice(0, 60))}: ${error.message}`;
      throw new PlogError(error.code, text, undefined, error);
    }
    await sleep(target.services.clock, attempt * RETRY_MS);
  }
}

async function writeString({ services }: Target, key: Key, { value, expiryMs }: SavedKey): Promise<PlogError | null> {
  const operation = { kind: "set", value, expiryMs, condition: { kind: "none" }, returnOld: false } as const;
  const outcome = await writeKey(services.service, key, operation);
  if (outcome.status === "ok") return null;
  return outcome.status === "failed"
    ? new PlogError("BUSY", `its write failed (${outcome.reason})`)
    : writeError(outcome);
}

async function writeStructure(
  { services, signal }: Target,
  key: Key,
  { kind, expiryMs, parts }: SavedKey & { readonly kind: StructureKind },
): Promise<PlogError | null> {
  const request = { call: "write", session: randomUUID(), key, kind, expiryMs, replaces: true } as const;
  let part = 0;
  for await (const bytes of parts()) {
    signal.throwIfAborted();
    const answer = decodeCall(answerShape, await services.backups.serve({ ...request, part: part++ }, bytes));
    if (typeof answer?.problem === "string") return problemError(answer.problem);
    if (answer?.status !== "ok") return new PlogError("BUSY", "clients or failing nodes have interrupted its writing");
  }
  return null;
}
