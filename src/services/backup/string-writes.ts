/** Sets strings and deletes keys for a restore or import, with one commit for each request, while the job has its right (W2). */
import { MOST_NAMES, type RequestOf, type ShortAnswer, type Written, WRITTEN } from "../../backup/cluster/calls.ts";
import { databaseKey, type Key } from "../../base/key.ts";
import { isStructure, type KeyValue, readKeyValues } from "../../codec/key-value.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import type { Commits, Loaded, LoadKind } from "../../executor/transactions/commits.ts";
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

export async function setAll(
  { service, commits }: StringHost,
  { job, replaces, isRepeated }: RequestOf<"set-all">,
  bytes: Uint8Array,
): Promise<ShortAnswer> {
  const items = readKeyValues(bytes) ?? [];
  const keys = items.map(({ database, key }) => databaseKey(database, key));
  if (keys.length === 0 || keys.length > MOST_NAMES || new Set(keys).size < keys.length || items.some(isStructure))
    return { problem: `ERR these bytes are not up to ${MOST_NAMES} strings of different keys` };
  // The node's own copies are usually current. An outdated one only causes a repetition.
  const stamps = await stampsOf(commits, keys, isRepeated ? "strong" : "past");
  if (typeof stamps === "string") return { problem: stamps };
  const problem = await checkJob(service, job);
  if (problem !== null) return { problem };
  const run = (keyspace: Keyspace): Written[] =>
    items.map((item, at) => {
      const key = keys[at] ?? databaseKey(item.database, item.key);
      if (!replaces && keyspace.kindOf(key) !== null) return "exists";
      return keyspace.isUnchanged(key, stamps[at] ?? -1) ? write(keyspace, key, item) : "again";
    });
  const results = await runCall(service, { keys, hasDistinctKeys: true, access: "write", bytes: bytes.length, run });
  if (typeof results === "string") return { problem: results };
  return { bytes: Uint8Array.from(results, (result) => WRITTEN.indexOf(result)) };
}
