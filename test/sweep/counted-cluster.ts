/** A healthy cluster on virtual time, with the product's defaults, which counts its work. */
import { setImmediate as afterPromises } from "node:timers/promises";
import type { PlogDatabase } from "../../src/api/database.ts";
import type { SimulatedNode, SimulatedSurroundings } from "../../src/api/node/simulated.ts";
import type { NodeTuning, SimulatedNodes } from "../../src/sim/nodes.ts";
import type { RespValue } from "../support/reply.ts";
import { isError } from "../verification/nodes/connections/history.ts";
import { attachServers, type Words } from "../verification/nodes/connections/server.ts";
import { CountedMedium, type Disk, FLUSH_US } from "./counted-medium.ts";
import { before, type Counts, countsBy } from "./counts.ts";
import type { Product } from "./product.ts";

export interface Setting {
  readonly nodes: 3 | 6 | 9;
  readonly disk: Disk;
  /** Where the callers of the library are. Redis commands always come from clients. */
  readonly callers: "embedded" | "clients";
}

/** Sends the commands at once, on one connection. It rejects if one of them fails. */
export type Ask = (commands: readonly Words[]) => Promise<RespValue[]>;

const MAX_VALUE_BYTES = 1 << 20;
/** Work in the background has its own budget, and is no cost of a call. */
const QUIET = { collection: { collects: false }, repair: { verifySeconds: 1e6 } } as const;
const FIRST_REPAIR_MS = 300;
const SLICE_US = 50_000;
const LONGEST_US = 3600e6;

export class CountedCluster {
  readonly nodes: SimulatedNodes;
  readonly #product: Product;
  readonly #setting: Setting;
  readonly #counts = countsBy(() => 0);
  readonly #medium: CountedMedium;
  readonly #serving: SimulatedNode[] = [];
  #isAwaited = false;

  constructor(product: Product, setting: Setting, tuning: NodeTuning = {}) {
    this.#product = product;
    this.#setting = setting;
    this.#medium = new CountedMedium(product, setting.disk, this.#counts);
    const flushUs = FLUSH_US[setting.disk];
    this.nodes = new product.SimulatedNodes({
      seed: 1,
      nodes: setting.nodes,
      zones: 3,
      groups: "separate",
      leastFlushUs: 0.8 * flushUs,
      mostFlushUs: 1.2 * flushUs,
      capacityBytes: 2 ** 34,
      medium: this.#medium,
      tuning: { maxValueBytes: () => MAX_VALUE_BYTES, ...QUIET, ...tuning },
    });
    const { trace } = this.nodes;
    trace.note = (event, _replica, bytes) => {
      if (event !== "deliver") return;
      this.#counts.messages++;
      this.#counts.wireBytes += bytes;
    };
    if (!this.nodes.runUntil(() => this.nodes.isServing, 20_000)) throw new Error("the cluster does not start");
    this.nodes.runUntil(() => false, FIRST_REPAIR_MS);
  }

  /** One for each node. A cluster has either these or `connectRedis`. */
  async openDatabases(): Promise<PlogDatabase[]> {
    const { PlogNode, Random, REQUEST_MS, SimulatedClient, SimulatedNode } = this.#product;
    const around: SimulatedSurroundings = {
      cluster: this.nodes,
      random: new Random(2),
      requestMs: REQUEST_MS,
      maxValueBytes: () => MAX_VALUE_BYTES,
      wake: this.#wake,
    };
    const embedded = this.nodes.hosts.map((host) => {
      const serving = new SimulatedNode(around, host);
      const node = new PlogNode(serving);
      serving.onOpened();
      this.#serving.push(serving);
      return node;
    });
    if (this.#setting.callers === "embedded") return embedded;
    return Promise.all(embedded.map((_, at) => new SimulatedClient(around, `client${at}`).connect()));
  }

  /** The connections take the nodes in turn. */
  connectRedis(count: number): Ask[] {
    const own = { load: this.#product.load, maxValueBytes: MAX_VALUE_BYTES };
    const servers = attachServers(this.nodes, new this.#product.Random(2), own);
    return Array.from({ length: count }, (_, at) => {
      const waiting: ((reply: RespValue) => void)[] = [];
      const line = servers[at % servers.length]?.connect((reply) => {
        waiting.shift()?.(reply);
        if (waiting.length === 0) this.#wake();
      });
      return async (commands) => {
        const pending = commands.map(() => new Promise<RespValue>((resolve) => waiting.push(resolve)));
        line?.sendAtOnce(commands);
        const replies = await Promise.all(pending);
        const error = replies.flat().find(isError);
        if (error !== undefined) throw new Error(error.message);
        return replies;
      };
    });
  }

  readonly #wake = (): void => {
    this.#isAwaited = true;
  };

  /** From now on, the values of the keys with this prefix are only on the disks. */
  emptyCaches(prefix: string): void {
    this.#medium.emptyCaches(prefix);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) =>
      this.nodes.time.after(1000 * ms, () => {
        this.#wake();
        resolve();
      }),
    );
  }

  readonly countRun = (): void => {
    this.#counts.runs++;
  };

  /** Since the start. */
  counts(): Counts {
    return { ...this.#counts, ms: this.nodes.time.nowUs / 1000 };
  }

  /** Lets time pass until the scenario has ended, and then ends the cluster. */
  async run<Result>(scenario: () => Promise<Result>): Promise<Result> {
    const { time } = this.nodes;
    const restore = before(this.#product.Steps.prototype, "beginWork", this.countRun);
    const state = { isOver: false };
    const result = scenario().finally(() => (state.isOver = true));
    result.catch(() => undefined); // it is awaited below
    try {
      for (await afterPromises(); !state.isOver; await afterPromises()) {
        if (time.nowUs > LONGEST_US) throw new Error("the scenario does not end");
        this.#isAwaited = false;
        if (this.#serving.some(({ usesServices }) => usesServices)) time.runNext();
        else time.runUntil(time.nowUs + SLICE_US, () => this.#isAwaited);
      }
      return await result;
    } finally {
      restore();
      this.nodes.end();
    }
  }
}
