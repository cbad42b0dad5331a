/** Lists keys by prefix, from a majority of each group. Between two pages, a listing holds nothing in any node. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { clientBytes, type Key, userKey } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import type { ReplicaService } from "../../replica/service.js";
import { hasMajority } from "../../replica/stats/peer-view.js";
import type { KeyPage } from "../../services/keys/cluster-keys.js";
import { selectExisting } from "../../services/keys/existing-keys.js";
import { patternOfPrefix } from "../../services/keys/key-prefix.js";
import type { Timers } from "../../services/notifications/key-waits.js";
import { PageUnion } from "../../services/keys/page-union.js";
import type { ServerContext } from "../../server/state/server-context.js";
import type { Bytes } from "../../kv/bytes.js";
import { problemError } from "../errors.js";

export interface KeysOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Most keys. Default: all. */
  readonly limit?: number | undefined;
}

/** The keys of a listing. It need not be finished or closed. */
export interface KeyList extends AsyncIterableIterator<Uint8Array> {
  /**
   * All remaining keys.
   *
   * @example
   * ```js
   * const some = await node.keys({ prefix: "user:", limit: 100 }).toArray();
   * ```
   */
  toArray(): Promise<Uint8Array[]>;
}

/** Reads the pages of one listing. The first cursor is 0n. Rejects with a PlogError. */
export type Pages = (cursor: bigint) => Promise<KeyPage>;

const KEYS_PER_PAGE = 1000;
const RETRY_MS = 50;
/** How long a simulated listing waits for a majority. */
const CATCH_UP_MS = 3000;

export function nameOf(key: Key): Uint8Array {
  return Buffer.from(clientBytes(key), "latin1");
}

/** `checkOpen` throws if the node is closed. */
export function keyList(pages: Pages, limit: number, checkOpen: () => void): KeyList {
  const keys = keysOf(pages, limit, checkOpen);
  const toArray = async (): Promise<Uint8Array[]> => {
    const all: Uint8Array[] = [];
    for await (const key of keys) all.push(key);
    return all;
  };
  return Object.assign(keys, { toArray });
}

async function* keysOf(pages: Pages, limit: number, checkOpen: () => void): AsyncGenerator<Uint8Array> {
  for (let [cursor, left] = [0n, limit]; left > 0; ) {
    const { keys, next } = await pages(cursor);
    for (const key of keys.slice(0, left)) {
      checkOpen();
      yield nameOf(key);
    }
    if (next === 0n) return;
    left -= keys.length;
    cursor = next;
  }
}

export function pagesOfCluster({ node, layout, config }: ServerContext, prefix: string): Pages {
  const wanted = { database: 0, pattern: patternOfPrefix(prefix), count: KEYS_PER_PAGE, union: new PageUnion() };
  let first: typeof layout.bySlot | undefined;
  return async (cursor) => {
    await nextTurn(); // pages without a match need no I/O, and would keep the node from serving
    if (node === null || layout.ranges.length === 0 || !layout.nodeIds.includes(config.nodeId)) {
      throw new PlogError("LOADING", "this node has not been added to its cluster yet");
    }
    first ??= layout.bySlot;
    const page = await node.clusterKeys.page(cursor, wanted);
    if (typeof page === "string") throw problemError(page);
    const { bySlot } = layout;
    if (bySlot === first || first.every(({ number }, slot) => bySlot[slot]?.number === number)) return page;
    throw new PlogError("BUSY", "keys have moved to other nodes during the listing: begin it again");
  };
}

/** For a simulated node. `replicas`: all nodes of its cluster. Their few keys make one page. */
export function pagesOfReplicas(
  service: ReplicaService,
  replicas: readonly ReplicaService[],
  timers: Timers,
  prefix: string,
): Pages {
  const wanted = userKey(prefix);
  const attempt = async (): Promise<KeyPage | string> => {
    if (service.groupKeys(0) === null) return "LOADING the node does not serve";
    if (!hasMajority(service.stats().peers)) return "NOQUORUM the node reaches no majority";
    const complete = replicas.flatMap((one) => one.groupKeys(0) ?? []).filter(({ isComplete }) => isComplete);
    if (complete.length * 2 <= replicas.length) return "NOQUORUM no majority has all data";
    const found = new Set<Key>();
    const visit = (key: Key): void => {
      if (key.startsWith(wanted)) found.add(key);
    };
    for (const held of complete) {
      for (let place: bigint | null = 0n; place !== null; ) place = held.list(place, KEYS_PER_PAGE, visit).next;
    }
    const existing = await selectExisting(service, null, [...found]);
    return "problem" in existing ? existing.problem : { keys: existing.keys, next: 0n };
  };
  return async () => {
    for (const untilMs = timers.nowMs() + CATCH_UP_MS; ; ) {
      const page = await attempt();
      if (typeof page !== "string") return page;
      if (timers.nowMs() >= untilMs) throw problemError(page);
      await new Promise<void>((resolve) => timers.after(RETRY_MS, resolve));
    }
  };
}
