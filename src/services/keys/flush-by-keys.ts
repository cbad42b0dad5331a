/**
 * A flush beside nodes before version 0.8.0: the client's node lists the keys of the cluster, and removes them (L5). No other node helps: one
 * that was given up for silent could go on, and remove keys that were written after the reply.
 */
import { z } from "zod";
import { DATABASES } from "../../base/key.js";
import { type Task, waitFor } from "../../base/task.js";
import { CUT_OFF } from "../../replica/loop/requests.js";
import { RANKS } from "../../values/key-lists.js";
import type { ClusterKeys } from "./cluster-keys.js";
import { KeyRemoval, type RemovalHost } from "./key-removal.js";

const PAGE_KEYS = 2000;
/** A node stores the removals of other nodes a few milliseconds late (P13). A flush waits about 40 ms at most. */
const COUNT_EVERY_MS = 2;
const MOST_COUNTS = 20;

/** A release before 0.4.0 sends each node two orders. */
const orderShape = z.object({
  databases: z.array(z.int().nonnegative().lt(DATABASES)).readonly(),
  /** Null in the second one: remove everything that is left. The first one may be ignored. */
  among: z.array(z.string()).readonly().nullable(),
});
type Order = z.infer<typeof orderShape>;

/** With the node's groups that are empty now, and the version of its map. */
interface Report {
  readonly problem: string | null;
  readonly groups: readonly number[];
  readonly map: number;
}

export class FlushByKeys {
  readonly #host: RemovalHost;
  readonly #keys: ClusterKeys;
  readonly #closing = new AbortController();

  constructor(host: RemovalHost, keys: ClusterKeys) {
    this.#host = host;
    this.#keys = keys;
    host.calls.serveTask("flush", orderShape, (order) => this.#serve(order));
  }

  close(): void {
    this.#closing.abort();
  }

  /** Keys that are created meanwhile may stay. Returns null, or the error for the client. */
  *run(databases: readonly number[]): Task<string | null> {
    const { nodeId, service, clock } = this.#host;
    const problem = service.isCutOff ? `${CUT_OFF.code} ${CUT_OFF.message}` : yield* this.#removeListed(databases);
    if (problem !== null) return `UNKNOWN some keys may not be removed; repeat the command (${nodeId}: ${problem})`;
    // INFO shows the keys that this node stores.
    const hasKeys = (database: number): boolean =>
      service.countKeys() > 0 && service.countBySlot(database).some((keys) => keys > 0);
    for (let counts = 0; counts < MOST_COUNTS && !this.#closing.signal.aborted && databases.some(hasKeys); counts++) {
      yield (resume) => clock.after(COUNT_EVERY_MS, resume);
    }
    return null;
  }

  *#serve({ databases, among }: Order): Task<Report> {
    const { layout, nodeId } = this.#host;
    const problem = among === null ? yield* this.#removeListed(databases) : null;
    const groups = among === null && problem === null ? layout.groupsWith(nodeId).map(({ number }) => number) : [];
    return { problem, groups, map: layout.routesVersion };
  }

  *#removeListed(databases: readonly number[]): Task<string | null> {
    const removal = new KeyRemoval(this.#host, this.#closing.signal);
    for (const database of databases) {
      for (let from = 0; from < RANKS; ) {
        const page = yield* this.#keys.page({ database }, from, PAGE_KEYS);
        if ("code" in page) return `${page.code} ${page.message}`;
        const problem = yield* waitFor<string | null>((done) => removal.removeAll(page.keys, done));
        if (problem !== null) return problem;
        from = page.next;
      }
    }
    return null;
  }
}
