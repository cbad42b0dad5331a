/**
 * SCAN, KEYS and DBSIZE over the keys of all nodes (services/keys/cluster-keys.ts), for clients that know a single address in a
 * cluster of several groups. RANDOMKEY covers all nodes for every client.
 */
import { setImmediate } from "node:timers/promises";
import { clientBytes, DATABASES, type Key } from "../../base/key.js";
import { error } from "../../redis/plans/data-plan.js";
import type { ClusterKeys, KeyPage, WantedKeys } from "../../services/keys/cluster-keys.js";
import type { ClientFacts } from "../state/client.js";
import type { ReplyWriter } from "../../redis/resp/reply-writer.js";
import { type AskPlan, LOADING, type Plan, type ServerFacts } from "../calls/plan.js";
import { cursorText } from "./scan-cursor.js";

export const ALL_DATABASES = Array.from({ length: DATABASES }, (_, database) => database);

/**
 * True if SCAN, KEYS and DBSIZE of this client cover the keys of all nodes, and not only the keys that this node lists
 * itself (listedSlots).
 */
export function coversCluster({ audience }: ClientFacts, { cluster }: ServerFacts): boolean {
  const { layout, config } = cluster;
  // A node without a group has no keys of its own, so it lists the whole cluster for every client.
  return (audience === "single" && layout.groups.length > 1) || !layout.isMember(config.nodeId);
}

/** `find` resolves with a result or the text of an error. */
function ask<Result>(
  find: (keys: ClusterKeys) => Promise<Result | string>,
  render: (out: ReplyWriter, result: Result) => void,
): AskPlan {
  let result: Result | string = LOADING.text;
  return {
    kind: "ask",
    begin: (answer, { clusterKeys }) => {
      void find(clusterKeys).then((found) => {
        result = found;
        answer("");
      });
    },
    render: (out) => {
      if (typeof result === "string") out.error(result);
      else render(out, result);
    },
  };
}

export function writeKeys(out: ReplyWriter, keys: readonly Key[]): void {
  out.array(keys.length);
  for (const key of keys) out.bulk(Buffer.from(clientBytes(key), "latin1"));
}

export function scanCluster(cursor: bigint, wanted: WantedKeys, server: ServerFacts): Plan {
  return ask<KeyPage>(
    async (keys) => (keys.isCursor(cursor) ? keys.page(cursor, wanted) : "ERR invalid cursor"),
    (out, { keys, next }) => {
      out.array(2);
      out.text(cursorText(next, server));
      writeKeys(out, keys);
    },
  );
}

export function sizeOfCluster(database: number): Plan {
  return ask<number>(
    (keys) => keys.count([database]),
    (out, count) => out.integer(count),
  );
}

/** RANDOMKEY examines pages of growing size. Most index entries can be deleted keys, or keys of other databases. */
const RANDOM_PAGES = { first: 4, largest: 1000, beforeCounting: 20, most: 1000 };

/** Some keys behind a random place, or else the first ones. */
async function keysAtRandom(keys: ClusterKeys, database: number): Promise<readonly Key[] | string> {
  const { first, largest, beforeCounting, most } = RANDOM_PAGES;
  let cursor = keys.randomCursor();
  let isFromStart = false;
  for (let pages = 0; pages < most; pages++) {
    isFromStart ||= cursor === 0n;
    const page = await keys.page(cursor, { database, pattern: null, count: Math.min(largest, first * 2 ** pages) });
    if (typeof page === "string") return page;
    if (page.keys.length > 0 || (isFromStart && page.next === 0n)) return page.keys;
    if (pages === beforeCounting && (await keys.count([database])) === 0) return [];
    cursor = page.next;
    await setImmediate();
  }
  return `ERR no key of this database is among ${most * largest} examined ones; use SCAN`;
}

export function randomKey(database: number): Plan {
  return ask<readonly Key[]>(
    (keys) => keysAtRandom(keys, database),
    (out, found) => {
      const key = found[Math.floor(Math.random() * found.length)];
      if (key === undefined) out.null();
      else out.latin1(clientBytes(key));
    },
  );
}

/** Limits for a command that has to examine all keys. */
export interface SearchLimits {
  readonly keys: number;
  readonly pages: number;
  readonly keysPerPage: number;
}

/** All keys that match; an error where the search would take too long. */
export function findInCluster(database: number, pattern: string, limits: SearchLimits): Plan {
  const tooMany = error(
    `ERR this cluster holds too many keys to search all of them (at most ${limits.keys}); use SCAN`,
  ).text;
  const wanted = { database, pattern, count: limits.keysPerPage };
  return ask<readonly Key[]>(async (keys) => {
    const count = await keys.count(ALL_DATABASES);
    if (typeof count === "string") return count;
    const found: Key[] = [];
    let cursor = 0n;
    for (let pages = 0; found.length <= limits.keys && pages <= limits.pages; pages++) {
      const page = await keys.page(cursor, wanted);
      if (typeof page === "string") return page;
      found.push(...page.keys);
      if (page.next === 0n) return found;
      // Among many keys, the search continues only while ordered indexes answer for whole groups.
      if (count > limits.keys && !keys.isBetweenGroups(page.next)) break;
      cursor = page.next;
    }
    return tooMany;
  }, writeKeys);
}
