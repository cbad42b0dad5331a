/**
 * REPLICA DIGESTS and REPLICA EXPORT, with which `plogdb backup` reads a group of nodes (cli/backup). If a majority has
 * equal digests for a bucket, each of these nodes has all keys of the bucket, and its values are at least as new as
 * they were at the comparison. With the option CURRENT, REPLICA EXPORT returns the values that the node has. Without
 * the option, it makes a strong read of each key.
 */
import { ByteWriter } from "../../base/cursor.js";
import { clientBytes, databaseOf } from "../../base/key.js";
import { writeKeyValue } from "../../codec/key-value.js";
import type { ListedKey } from "../../node/group-keys.js";
import type { Entry } from "../../paxos/entry.js";
import type { ReadOutcome } from "../../paxos/operation.js";
import { DIGEST_BUCKETS } from "../../storage/store.js";
import type { Arguments } from "../resp/stored-arguments.js";
import { cursorAt, digitsAt, NOT_INTEGER, SYNTAX_ERROR } from "./arguments.js";
import { type Entry as CommandEntry, VARYING } from "./command-entry.js";
import type { ManyKeys } from "./many-keys.js";
import { type ErrorPlan, error, type Handler, reply } from "./plan.js";
import { writeData } from "./reply-data.js";
import { readRefused } from "./replies.js";

const NO_MEMBER = error("LOADING this node does not serve the group");
const BAD_BUCKETS = error("ERR there are 65536 buckets, and the first one must lie before the end");

interface Buckets {
  readonly group: number;
  readonly first: number;
  readonly end: number;
}

function bucketsAt(args: Arguments): Buckets | ErrorPlan {
  const [group, first, end] = [2, 3, 4].map((at) => Number(digitsAt(args, at) ?? Number.NaN));
  if (group === undefined || first === undefined || end === undefined || Number.isNaN(group + first + end)) {
    return NOT_INTEGER;
  }
  return first < 0 || first >= end || end > DIGEST_BUCKETS ? BAD_BUCKETS : { group, first, end };
}

const digests: Handler = (args, _client, { service }) => {
  const buckets = bucketsAt(args);
  if ("kind" in buckets) return buckets;
  const { group, first, end } = buckets;
  const keys = service?.groupKeys(group) ?? null;
  if (keys === null) return NO_MEMBER;
  return reply((out) => writeData(out, [keys.isComplete ? 1 : 0, keys.digests(first, end - first)]));
};

const exportKeys: Handler = (args, _client, server) => {
  const { service } = server;
  const buckets = bucketsAt(args);
  if ("kind" in buckets) return buckets;
  const { group, first, end } = buckets;
  const cursor = cursorAt(args, 5);
  if (typeof cursor !== "bigint") return cursor;
  const isCurrent = args.argc === 7 && args.is(6, "current");
  if (args.argc > 6 && !isCurrent) return SYNTAX_ERROR;
  const page = service?.groupKeys(group)?.page(first, end, cursor, isCurrent);
  if (page === undefined) return NO_MEMBER;
  // After slots have moved, their old group still stores their keys for a while. These keys are left out.
  const keys = page.keys.filter(({ key }) => server.cluster?.layout.groupOf(key) === group);
  const { wallMs } = server.now();
  return {
    kind: "read-many",
    keys: keys.filter(({ entry }) => entry === null).map(({ key }) => key),
    keeping: "values",
    render: (out, many) => {
      if (readRefused(out, many)) return;
      const { count, bytes } = itemsOf(keys, many, wallMs);
      writeData(out, [String(page.next), count, page.damaged, bytes]);
    },
  };
};

function itemsOf(
  keys: readonly ListedKey[],
  { reads }: ManyKeys,
  wallMs: number,
): { count: number; bytes: Uint8Array } {
  const out = new ByteWriter(64 * 1024);
  let [count, read] = [0, 0];
  for (const { key, bucket, entry } of keys) {
    const found = entry === null ? foundBy(reads[read++]) : isLive(entry, wallMs) ? entry : null;
    if (found === null) continue;
    const { version, expiryMs, value } = found;
    writeKeyValue(out, { bucket, database: databaseOf(key), key: clientBytes(key), version, expiryMs, value });
    count++;
  }
  return { count, bytes: out.view() };
}

type Valued = Pick<Entry, "version" | "expiryMs" | "value">;

function foundBy(read: ReadOutcome | null | undefined): Valued | null {
  return read?.status === "ok" && read.found ? read : null;
}

function isLive({ tombstone, expiryMs }: Entry, wallMs: number): boolean {
  return !tombstone && (expiryMs === 0 || expiryMs > wallMs);
}

export const BACKUP_ENTRIES: readonly CommandEntry[] = [
  ["replica|digests", 5, "0.1.0", "Returns the digests of a group's hash buckets, for backups.", digests, VARYING],
  ["replica|export", -6, "0.1.0", "Returns keys of a group with their values, for backups.", exportKeys, VARYING],
];
