/** Sets strings and deletes keys for a restore or import, usually with one commit for each request, while the job has its right (W2). */
import { MOST_NAMES, type RequestOf, type ShortAnswer, type Written, WRITTEN } from "../../backup/cluster/calls.ts";
import { databaseKey, type Key } from "../../base/key.ts";
import { isStructure, type KeyValue, readKeyValues } from "../../codec/key-value.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import type { Commits, Loaded, LoadKind } from "../../executor/transactions/commits.ts";
import { JOBS_KEY, jobsIn, RIGHT_ENDED, stageOf } from "../../values/job-rights.ts";
import type { Keys } from "../../values/keys.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { checkJob, runCall } from "./job-checks.ts";

export interface StringHost {
  readonly service: Keys & Pick<ReachedParts, "executor">;
  readonly commits: Commits;
}

/** The stamps of all keys, or an error. */
async function stampsOf(commits: Commits, keys: readonly Key[], how: LoadKind): Promise<readonly number[] | string> {
  const stamps: number[] = [];
  while (stamps.length < keys.length) {
    const rest = keys.slice(stamps.length);
    for (const loaded of await new Promise<readonly Loaded[]>((resolve) => commits.load(rest, how, resolve))) {
      if (loaded.status === "refused") return `${loaded.code} ${loaded.message}`;
      stamps.push(loaded.stamp);
    }
  }
  return stamps;
}

function write(keyspace: Keyspace, key: Key, { kind, value, expiryMs }: KeyValue): Written {
  if (kind === "absent") {
    if (keyspace.delete(key)) keyspace.notify(key, "g", "del");
    return "ok";
  }
  if (value.length > keyspace.maxValueBytes) return "too-large";
  const answer = keyspace.apply(key, { kind: "set", value, expiryMs, condition: { kind: "none" }, returnOld: false });
  return answer.kind === "write" && answer.refusal !== null ? "too-large" : "ok";
}

interface Change {
  readonly key: Key;
  readonly item: KeyValue;
  /** Null: the commit reads the right instead. */
  readonly stamp: number | null;
}

/** Returns what has become of each key, or an error. */
async function commit(
  service: StringHost["service"],
  request: RequestOf<"set-all">,
  changes: readonly Change[],
): Promise<readonly Written[] | string> {
  const { job, replaces, guard } = request;
  const keys = changes.map(({ key }) => key).concat(guard === "right" ? [JOBS_KEY] : []);
  const bytes = changes.reduce((sum, { key, item }) => sum + key.length + item.value.length, 0);
  const run = (keyspace: Keyspace): Written[] | null => {
    if (guard === "right" && stageOf(jobsIn(keyspace), job) !== "writing") return null;
    return changes.map(({ key, item, stamp }) => {
      if (!replaces && keyspace.kindOf(key) !== null) return "exists";
      return stamp === null || keyspace.isUnchanged(key, stamp) ? write(keyspace, key, item) : "again";
    });
  };
  const results = (await runCall(service, { keys, hasDistinctKeys: true, access: "write", bytes, run })) ?? RIGHT_ENDED;
  if (typeof results !== "string" || !results.startsWith("ERR ") || changes.length === 1) return results;
  // The old values together can exceed a limit of one call.
  const half = changes.length >> 1;
  const first = await commit(service, request, changes.slice(0, half));
  if (typeof first === "string") return first;
  const second = await commit(service, request, changes.slice(half));
  return typeof second === "string" ? second : [...first, ...second];
}

export async function setAll(
  { service, commits }: StringHost,
  request: RequestOf<"set-all">,
  bytes: Uint8Array,
): Promise<ShortAnswer> {
  const { job, guard } = request;
  const items = readKeyValues(bytes) ?? [];
  const named = items.map((item) => ({ key: databaseKey(item.database, item.key), item }));
  const keys = named.map(({ key }) => key);
  if (keys.length === 0 || keys.length > MOST_NAMES || new Set(keys).size < keys.length || items.some(isStructure))
    return { problem: `ERR these bytes are not up to ${MOST_NAMES} strings of different keys` };
  // The node's own copies are usually current. An outdated one only causes a repetition.
  const stamps = guard === "right" ? null : await stampsOf(commits, keys, guard);
  if (typeof stamps === "string") return { problem: stamps };
  const problem = stamps === null ? null : await checkJob(service, job);
  if (problem !== null) return { problem };
  const changes = named.map(({ key, item }, at) => ({ key, item, stamp: stamps === null ? null : (stamps[at] ?? -1) }));
  const results = await commit(service, request, changes);
  if (typeof results === "string") return { problem: results };
  return { bytes: Uint8Array.from(results, (result) => WRITTEN.indexOf(result)) };
}
