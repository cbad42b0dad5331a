/**
 * FLUSHDB and FLUSHALL: the client's node lists the keys of the cluster, and removes them (L5). No other node helps: one
 * that was given up for silent could go on, and remove keys that were written after the reply.
 */
import { z } from "zod";
import { DATABASES } from "../../base/key.js";
import { runTask, type Task, waitFor } from "../../base/task.js";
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

/** Gets null, or why some keys may be left. */
type Done = (problem: string | null) => void;

export class Flush {
  readonly #host: RemovalHost;
  readonly #keys: ClusterKeys;
  readonly #closing = new AbortController();
  /** For the databases of each running flush: the clients that came later. One further flush serves them all. */
  readonly #waiting = new Map<string, Done[]>();

  constructor(host: RemovalHost, keys: ClusterKeys) {
    this.#host = host;
    this.#keys = keys;
    host.service.budget.account("flush").debt.add(() => ({ waiting: this.#countLeft() }));
    host.calls.serveTask("flush", orderShape, (order) => this.#serve(order));
  }

  /** Keys that are created meanwhile may stay. */
  begin(databases: readonly number[], done: Done): void {
    if (this.#waiting.get(databases.join())?.push(done) === undefined) this.#runFor(databases, [done]);
  }

  close(): void {
    this.#closing.abort();
  }

  /** The keys at this node that its running flushes have yet to remove. */
  #countLeft(): number {
    const databases = new Set([...this.#waiting.keys()].flatMap((names) => names.split(",").map(Number)));
    if (databases.size === DATABASES) return this.#host.service.countKeys();
    let left = 0;
    for (const database of databases) for (const keys of this.#host.service.countBySlot(database)) left += keys;
    return left;
  }

  #runFor(databases: readonly number[], clients: readonly Done[]): void {
    const later: Done[] = [];
    this.#waiting.set(databases.join(), later);
    runTask(this.#host.clock, this.#run(databases), (problem) => {
      if (later.length > 0) this.#runFor(databases, later);
      else this.#waiting.delete(databases.join());
      for (const done of clients) done(problem);
    });
  }

  *#run(databases: readonly number[]): Task<string | null> {
    const { nodeId, service, clock } = this.#host;
    if (service.isCutOff) return `${nodeId}: ${CUT_OFF.code} ${CUT_OFF.message}`;
    const problem = yield* this.#removeListed(databases);
    if (problem !== null) return `${nodeId}: ${problem}`;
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
