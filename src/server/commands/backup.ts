/**
 * REPLICA BACKUP carries the requests of `plogdb backup`, `restore`, `import` and `export` (backup/cluster/calls.ts).
 * Their releases with backup format 1 send REPLICA DIGESTS and REPLICA EXPORT instead.
 */
import { decodeCall, requestShape } from "../../backup/cluster/calls.js";
import { type ErrorPlan, error } from "../../redis/plans/data-plan.js";
import type { ManyKeys } from "../../redis/plans/many-keys.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import { DIGEST_BUCKETS } from "../../storage/store.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import { cursorAt, digitsAt, NOT_INTEGER, SYNTAX_ERROR } from "../../redis/plans/arguments.js";
import { type Entry as CommandEntry, VARYING } from "../../redis/plans/command-entry.js";
import { itemsOf, OLDER_BACKUP } from "../../services/backup/items.js";
import { type Handler, reply } from "../calls/plan.js";
import { logAction } from "../state/client-lines.js";
import { writeData } from "../../redis/plans/reply-data.js";
import { readRefused } from "../../redis/plans/replies.js";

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
  const write = (out: ReplyWriter, isStored: boolean): void => {
    const keys = isStored ? (service?.groupKeys(group) ?? null) : null;
    if (keys === null || service?.groupNames(group)?.mayHaveFlushedKeys === true) out.error(NO_MEMBER.text);
    else writeData(out, [keys.isComplete ? 1 : 0, keys.digests(first, end - first)]);
  };
  const whenStored = service?.groupNames(group)?.source.whenStored;
  if (whenStored === undefined) return reply((out) => write(out, true));
  return {
    kind: "ask",
    begin: (answer) => whenStored((isStored) => answer(String(isStored))),
    render: (out, answer) => write(out, answer === "true"),
  };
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
  const keys = page.keys.filter(({ key }) => server.cluster.layout.groupOf(key) === group);
  const { wallMs } = server.now();
  return {
    kind: "read-many",
    keys: keys.filter(({ entry }) => entry === null).map(({ key }) => key),
    keeping: "values",
    render: (out: ReplyWriter, many: ManyKeys) => {
      if (readRefused(out, many)) return;
      const { count, bytes, hasStructures } = itemsOf(keys, many.reads, wallMs);
      if (hasStructures) out.error(OLDER_BACKUP);
      else writeData(out, [String(page.next), count, page.damaged, bytes]);
    },
  };
};

/** The request comes in pieces, because it can be longer than an argument. */
const backup: Handler = (args, client, { users }) => {
  const { user } = client;
  const pieces = Array.from({ length: args.argc - 2 }, (_, at) => args.bytes(at + 2));
  const request = decodeCall(requestShape, Buffer.concat(pieces));
  if (request === null) return SYNTAX_ERROR;
  if ((request.call === "write" || request.call === "write-all") && user?.rights.mayWriteAll !== true)
    return error("NOPERM No permissions to access a key");
  const asksForUsers = request.call === "buckets" && request.withUsers === true;
  if (asksForUsers) request.withUsers = users.mayRun(user, "acl|list"); // they include the hashes of passwords
  const known = asksForUsers ? { needsLogin: users.initial === null } : {};
  return {
    kind: "ask",
    overlaps: true,
    begin: (answer, { backups }, { log }) => {
      if (request.call === "done") logAction(log, client, "has completed a backup", "info");
      void backups.serve(request, request.bytes, known).then((bytes) => answer(bytes.toString("latin1")));
    },
    render: (out, answer) => writeData(out, Buffer.from(answer, "latin1")),
  };
};

const ALL_KEYS = { ...VARYING, reach: "databases" } as const;

export const BACKUP_ENTRIES: readonly CommandEntry<Handler>[] = [
  ["replica|backup", -3, "0.3.0", "Serves a request of a backup, restore, import or export.", backup, ALL_KEYS],
  ["replica|digests", 5, "0.2.0", "Returns the digests of a group's hash buckets, for backups.", digests, ALL_KEYS],
  ["replica|export", -6, "0.2.0", "Returns keys of a group with their values, for backups.", exportKeys, ALL_KEYS],
];
