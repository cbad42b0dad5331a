/**
 * SCAN, KEYS and DBSIZE in the client's database. They cover the keys that this node holds, but only in the slots that
 * this node lists (cluster-view.ts). For some clients they cover the keys of all nodes (cluster-scan.ts).
 *
 * Each call does a bounded amount of work. A key is returned only if a strong read finds it, so deleted and expired
 * keys are never returned. A key that this node holds, and that exists from the first call to the last, is returned
 * exactly once.
 */
import { slotOfName } from "../../base/hash-slot.js";
import { clientBytes, databaseOf, type Key } from "../../base/key.js";
import { type ErrorPlan, failure } from "../../redis/plans/data-plan.js";
import type { ClientFacts } from "../state/client.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import { countKeys } from "../state/key-counts.js";
import { cursorAt, digitsAt, NOT_INTEGER, SYNTAX_ERROR } from "../../redis/plans/arguments.js";
import { coversCluster, findInCluster, randomKey, scanCluster, sizeOfCluster, writeKeys } from "./cluster-scan.js";
import { listedSlots } from "../state/cluster-view.js";
import { DANGEROUS, flags, ORDERED, tips } from "../../redis/plans/command-entry.js";
import { globMatches } from "../../base/glob.js";
import { refusalOfList } from "./incomplete-lists.js";
import type { ManyKeys } from "../../redis/plans/many-keys.js";
import { type Handler, reply, type ServerFacts, serverEntries } from "../calls/plan.js";
import { readRefused } from "../../redis/plans/replies.js";
import { cursorText, longCursor } from "./scan-cursor.js";
import { prefixOfPattern } from "../../services/keys/key-prefix.js";

const USUAL_COUNT = 10;
/** A larger COUNT is reduced to this. */
const MAX_COUNT = 1000;
/** A command that has to examine all keys is refused at a node with more keys. */
const MAX_KEYS = 10_000;
/**
 * Such a command is also refused after this many steps of MAX_COUNT index entries each, because the index can be full
 * of deleted keys.
 */
const MAX_STEPS = (2 * MAX_KEYS) / MAX_COUNT;
/**
 * The limit of steps for a search of the whole cluster. It is higher, because the last page of each group is shorter.
 */
const MAX_PAGES = 2 * MAX_STEPS;

const dbsize: Handler = (_args, client, facts) => {
  const { database } = client;
  if (coversCluster(client, facts)) return sizeOfCluster(database);
  return reply((out, server) => out.integer(countKeys(server, database)));
};

/** Selects the keys that SCAN of this node lists. */
function listedKeys(server: ServerFacts, { database }: ClientFacts): (key: Key) => boolean {
  const listed = listedSlots(server.cluster);
  return (key) => databaseOf(key) === database && (listed === null || listed[slotOfName(key)] === true);
}

/** Returns an error if this node may lack keys in the slots that it lists, else null. */
function refusalOfOwnList({ cluster }: ServerFacts): ErrorPlan | null {
  const listed = listedSlots(cluster);
  return refusalOfList(cluster, (slot) => listed === null || listed[slot] === true);
}

interface ScanOptions {
  pattern: string | null;
  count: number;
  type: string | null;
}

const scan: Handler = (args, client, server) => {
  const given = cursorAt(args, 1);
  if (typeof given !== "bigint") return given;
  const cursor = longCursor(given);
  const options = scanOptions(args);
  if ("kind" in options) return options;
  const { pattern, count, type } = options;
  if (coversCluster(client, server)) {
    return scanCluster(cursor, { database: client.database, pattern, type, count: Math.min(count, MAX_COUNT) }, server);
  }
  const refusal = refusalOfOwnList(server);
  if (refusal !== null) return refusal;
  const keys: Key[] = [];
  const isListed = listedKeys(server, client);
  const visit = (key: Key): void => {
    if (isListed(key) && matches(key, pattern)) keys.push(key);
  };
  const prefix = prefixOfPattern(client.database, pattern);
  const next = server.service?.scanKeys(cursor, Math.min(count, MAX_COUNT), visit, prefix);
  return {
    kind: "read-many",
    keys,
    keeping: "existence",
    render: (out: ReplyWriter, many: ManyKeys) => {
      if (readRefused(out, many)) return;
      out.array(2);
      out.text(cursorText(next ?? 0n, server));
      writeFound(out, many, type);
    },
  };
};

function scanOptions(args: Arguments): ScanOptions | ErrorPlan {
  const options: ScanOptions = { pattern: null, count: USUAL_COUNT, type: null };
  for (let at = 2; at < args.argc; at += 2) {
    if (at + 1 >= args.argc) return SYNTAX_ERROR;
    if (args.is(at, "match")) options.pattern = args.latin1(at + 1);
    else if (args.is(at, "type")) options.type = args.latin1(at + 1).toLowerCase();
    else if (args.is(at, "count")) {
      const digits = digitsAt(args, at + 1);
      if (digits === null) return NOT_INTEGER;
      options.count = Number(digits);
      if (options.count < 1) return SYNTAX_ERROR;
    } else return SYNTAX_ERROR;
  }
  return options;
}

function matches(key: Key, pattern: string | null): boolean {
  return pattern === null || pattern === "*" || globMatches(pattern, clientBytes(key));
}

function writeFound(out: ReplyWriter, many: ManyKeys, type: string | null = null): void {
  const found = many.keys.filter((_key, at) => {
    const read = many.reads[at];
    return read?.status === "ok" && read.found && (type === null || type === read.kind);
  });
  writeKeys(out, found);
}

/** The first `most` wanted keys of this node; an error where the search would take too long. */
export function findKeys(
  service: ServerFacts["service"],
  isWanted: (key: Key) => boolean,
  most = Number.POSITIVE_INFINITY,
  prefix = "",
): readonly Key[] | ErrorPlan {
  const found: Key[] = [];
  let cursor = 0n;
  let steps = 0;
  // An ordered index finds the keys of a prefix in one step, however many other keys there are.
  const stepsAmongMany = prefix === "" ? 0 : 1;
  const mostSteps = (service?.countKeys() ?? 0) > MAX_KEYS ? stepsAmongMany : MAX_STEPS;
  const visit = (key: Key): void => {
    if (found.length < most && isWanted(key)) found.push(key);
  };
  do {
    if (steps++ === mostSteps) {
      return failure(`ERR this node holds too many keys to search all of them (at most ${MAX_KEYS}); use SCAN`);
    }
    cursor = service?.scanKeys(cursor, MAX_COUNT, visit, prefix) ?? 0n;
  } while (cursor !== 0n && found.length < most);
  return found;
}

const keys: Handler = (args, client, server) => {
  const pattern = args.latin1(1);
  if (coversCluster(client, server)) {
    return findInCluster(client.database, pattern, { keys: MAX_KEYS, pages: MAX_PAGES, keysPerPage: MAX_COUNT });
  }
  const isListed = listedKeys(server, client);
  const isWanted = (key: Key): boolean => isListed(key) && matches(key, pattern);
  const prefix = prefixOfPattern(client.database, pattern);
  const found = refusalOfOwnList(server) ?? findKeys(server.service, isWanted, Number.POSITIVE_INFINITY, prefix);
  if ("kind" in found) return found;
  return {
    kind: "read-many",
    keys: found,
    keeping: "existence",
    render: (out: ReplyWriter, many: ManyKeys) => {
      if (!readRefused(out, many)) writeFound(out, many);
    },
  };
};

const randomkey: Handler = (_args, { database }) => randomKey(database);

const ANY_SHARD = {
  ...tips("request_policy:all_shards", "response_policy:special", "nondeterministic_output"),
  ...ORDERED,
};
const EACH_SHARD = tips("request_policy:all_shards", "nondeterministic_output_order");
const SUM_OF_SHARDS = tips("request_policy:all_shards", "response_policy:agg_sum");
const OF_SHARDS = { ...DANGEROUS, ...EACH_SHARD, ...ORDERED };
const SCANNED = { ...tips("nondeterministic_output", "request_policy:special"), ...ORDERED };
const COUNTED = { categories: ["@keyspace"], ...SUM_OF_SHARDS, ...ORDERED };

export const SCAN_COMMANDS = [
  ...serverEntries("generic", flags("readonly", "no_multi"), [
    ["keys", 2, "1.0.0", "Returns the keys that match a pattern; refused at a node with many keys.", keys, OF_SHARDS],
    ["randomkey", 1, "1.0.0", "Returns a random key of the database.", randomkey, ANY_SHARD],
    ["scan", -2, "2.8.0", "Iterates over the keys of the database.", scan, SCANNED],
  ]),
  ...serverEntries("server", flags("readonly", "fast"), [
    ["dbsize", 1, "1.0.0", "Returns the number of keys in the database.", dbsize, COUNTED],
  ]),
];
