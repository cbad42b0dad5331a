/** The way of `getMany`, listings, ranges and watches of prefixes to the services of their node, real or simulated. */
import { clientBytes, type Key, rawKey } from "../../base/key.ts";
import { ownCopy } from "../../buffers/kept-buffers.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { Found, Loaded } from "../../executor/transactions/commits.ts";
import { ALL_SLOTS } from "../../replica/group-names.ts";
import { sleep } from "../../services/common/timers.ts";
import { type PageQuery, type RangePage, readExpiring, readRange, spanOfPrefix } from "../../services/keys/ranges.ts";
import { type KeyPage, patternOfPrefix } from "../../values/key-lists.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { problemError } from "../errors.ts";
import type { ExecutorCalls } from "./calls.ts";
import { CUT_OFF } from "../../replica/loop/requests.ts";
import { RESTORING } from "./lifetime.ts";
import { runListing, type Work } from "./ranges/run-listing.ts";
import type { ServingNode } from "./serving.ts";
import { READY_POLL_MS, type StartGate } from "./start-gate.ts";
import { type Versioned, versionedIn, versionedOf } from "../calls/versioned.ts";

const KEYS_PER_PAGE = 1000;
const DOWN = { status: "refused", code: "LOADING", message: "the node does not serve" } as const;
const HELD = { ...DOWN, message: RESTORING } as const;
const UNCONFIRMED = { ...DOWN, code: "NOQUORUM", message: CUT_OFF.message } as const;

export class ManyKeys {
  readonly #closed: AbortSignal;
  readonly #node: ServingNode;
  readonly #calls: ExecutorCalls;
  readonly #gate: StartGate;

  constructor(node: ServingNode, calls: ExecutorCalls, gate: StartGate) {
    this.#closed = calls.host.closed;
    this.#node = node;
    this.#calls = calls;
    this.#gate = gate;
  }

  /** The strings of the keys, at one moment. */
  async values(keys: readonly Key[], withVersions: boolean): Promise<(Versioned | Buffer | null)[]> {
    const read = withVersions ? versionedIn : (all: Keyspace, key: Key) => all.string(key);
    const show = (one: Found): Versioned | Uint8Array => (withVersions ? versionedOf(one, one.version) : one.value);
    const found = await this.#calls.read(
      { keys, access: "read", run: (all) => keys.map((key) => read(all, key)) },
      (all) => all.map((one) => (one.found ? show(one) : null)),
    );
    return found.map((one) => (one instanceof Uint8Array ? ownCopy(one) : one));
  }

  /** A page of a listing without an order. */
  keys(prefix: Key, cursor: number): Promise<KeyPage> {
    const filter = { database: 0, pattern: patternOfPrefix(clientBytes(prefix)) };
    return this.#call(spanOfPrefix(prefix), ({ clusterKeys }) =>
      clusterKeys.page(filter, cursor, KEYS_PER_PAGE, ALL_SLOTS, "skip"),
    );
  }

  page(query: PageQuery): Promise<RangePage> {
    return this.#call(query.span, (services) => readRange(services, query));
  }

  /** Unlike a call, it waits for the start of the node without a limit, and `close` does not wait for it. */
  async listForWatch(query: PageQuery): Promise<RangePage> {
    while (!this.#closed.aborted && !this.#gate.isOpen) await sleep(this.#node.clock, READY_POLL_MS);
    if (this.#node.restoreHold.stops({ keys: [], span: query.span })) return this.#unlessRefused<RangePage>(HELD);
    if (this.#node.restoreHold.isUnconfirmed) return this.#unlessRefused<RangePage>(UNCONFIRMED);
    return this.#unlessRefused(
      this.#closed.aborted ? DOWN : await runListing(this.#node, (services) => readRange(services, query)),
    );
  }

  /** The watch asks again for the keys that a restore holds. */
  async readForWatch(keys: readonly Key[], mayHaveExpired: boolean): Promise<readonly Loaded[]> {
    const { restoreHold } = this.#node;
    const first = await this.#load(keys, mayHaveExpired);
    if (restoreHold.isAsking) await restoreHold.confirm();
    if (restoreHold.isUnconfirmed) return first.map(() => UNCONFIRMED);
    return first.map((loaded, at) => (restoreHold.stops({ keys: keys.slice(at, at + 1) }) ? HELD : loaded));
  }

  async #load(keys: readonly Key[], mayHaveExpired: boolean): Promise<readonly Loaded[]> {
    if (mayHaveExpired) {
      const first = await runListing(this.#node, (services) => readExpiring(services, keys));
      return "code" in first ? [DOWN] : first;
    }
    return new Promise((resolve) =>
      this.#node.reach<readonly Loaded[]>(
        ({ commits }, answer) => commits.load(keys, "strong", answer),
        (first) => resolve(typeof first === "string" ? [DOWN] : first),
      ),
    );
  }

  /** Among the hot keys, it counts for the start of `span`. */
  #call<Page extends object>(span: PageQuery["span"], work: Work<Page>): Promise<Page> {
    const { admit, enqueue } = this.#calls.host;
    const run = async (): Promise<Page> => {
      this.#closed.throwIfAborted();
      this.#node.entrance.noteKey(rawKey(span.low));
      return this.#unlessRefused(await runListing(this.#node, work));
    };
    return admit("read", () => enqueue({ access: "read", keys: [], span }, run));
  }

  #unlessRefused<Page extends object>(page: Page | ListProblem): Page {
    if (!("code" in page)) return page;
    this.#closed.throwIfAborted();
    throw problemError(`${page.code} ${page.message}`);
  }
}
