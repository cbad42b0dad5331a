/**
 * The profile "filling" of `npm run sim`: Redis clients fill the stores of healthy nodes, whose disks are slow and whose merge
 * begins late. A write gets OK or DISKFULL, and a read at another node agrees with that. Lists and deletions work, WAIT
 * counts only stored copies, and FLUSHALL brings the space back. Other seeds run backlog.ts.
 */
import { Majority } from "../../../src/replica/peers/majority.ts";
import { SteadyCopies } from "../../../src/services/monitoring/steady-copies.ts";
import { REQUEST_MS } from "../../../src/sim/nodes.ts";
import { NativeStore } from "../../../src/storage/native/native-store.ts";
import { DEFAULT_MERGE } from "../../../src/storage/store.ts";
import type { RespValue } from "../../support/reply.ts";
import { oneOf } from "../draw.ts";
import { around } from "../swarm/mutants/replaced.ts";
import { SimulatedServer, type Words } from "./connections/server.ts";
import { type Client, HEALTHY, type Profile, type Workload, type World } from "./profile.ts";
import { BACKLOG_COUNTS, BacklogWorkload, BROKEN_LINK_COUNT } from "./backlog.ts";

/** SMALL is the least size that the manual gives for a node with peers. In a smaller store, merge can take all the headroom. */
const [ALONE, SMALL, LARGE] = [16 << 20, 64 << 20, 80 << 20];
const EXTENT_BYTES = 1 << 20;
/** It fills a store quickly, until only so much headroom is left. */
const [BULK_VALUE, LAST_BYTES] = ["v".repeat(32_000), 4 << 20];
/** Each writer goes on until so many of its pipelines were refused. */
const REFUSALS = 2;
/** WAIT trusts only links that were steady before its connection began. */
const STEADY_US = 1_500_000;
/** Long names, so that a connection soon forgets which keys it has written. */
const PADDING = "k".repeat(600);

const isFull = (reply: RespValue | undefined): boolean => JSON.stringify(reply).includes("DISKFULL");

class FillingWorkload implements Workload {
  readonly #world: World;
  readonly #servers: SimulatedServer[] = [];
  /** The keys that were acknowledged, and that nobody has begun to delete. */
  readonly #stored = new Set<string>();
  readonly #value: string;
  #names = 0;
  #writers: number;
  #waitsFor: string | null = "the stores do not fill up";

  constructor(world: World) {
    this.#world = world;
    this.#value = "v".repeat(oneOf(world.random, [3500, 16_000, 32_000]));
    this.#writers = oneOf(world.random, [3, 12]);
  }

  /** The writers keep their own pace. The run's clients only start them. */
  next(client: Client): void {
    if (this.#servers.length === 0) this.#start();
    client.done(true);
  }

  #start(): void {
    const { cluster, random } = this.#world;
    let starting = cluster.hosts.length;
    const write = (): void => {
      for (let writer = 0; writer < this.#writers; writer++) this.#write(REFUSALS);
    };
    const onAttached = (): void => {
      if (--starting === 0) cluster.time.after(STEADY_US, () => this.#waitForCopies(write));
    };
    for (const host of cluster.hosts) {
      const { process } = host;
      if (!process?.opened) throw new Error("healthy nodes are open");
      host.slowness = 1 + random.below(3);
      process.store?.setMerge({ ...DEFAULT_MERGE, paused: random.chance(0.5) });
      this.#servers.push(new SimulatedServer(this.#world, host, process, process.opened, onAttached, "usual"));
    }
  }

  #ask(commands: readonly Words[], done: (replies: readonly RespValue[]) => void): void {
    oneOf(this.#world.random, this.#servers).talk([commands], done);
  }

  #expect(holds: boolean, what: string, reply: RespValue | undefined): void {
    this.#world.count(what);
    if (!holds) this.#world.report("filling", `${what}: ${JSON.stringify(reply).slice(0, 200)}`);
  }

  #write(refusalsLeft: number): void {
    const { cluster, random } = this.#world;
    if (refusalsLeft === 0) {
      if (--this.#writers === 0) this.#flush();
      return;
    }
    const keys = Array.from({ length: oneOf(random, [1, 16, 32]) }, () => `key:${this.#names++}`);
    const isList = random.chance(0.2);
    const roomy = cluster.hosts.filter(({ process }) => (process?.store?.headroomBytes() ?? 0) > LAST_BYTES);
    const value = 2 * roomy.length > cluster.hosts.length ? BULK_VALUE : this.#value;
    const writes = keys.map((key) => [isList ? "RPUSH" : "SET", key, value]);
    this.#ask([["CLIENT", "ORDER", oneOf(random, ["KEY", "CONNECTION"])], ...writes], ([, ...replies]) => {
      for (const reply of replies) this.#expect(reply === (isList ? 1 : "OK") || isFull(reply), "write", reply);
      this.#read(keys, replies, () => {
        if (replies.some(isFull)) this.#listAndDelete(() => this.#write(refusalsLeft - 1));
        else this.#write(refusalsLeft);
      });
    });
  }

  #read(keys: readonly string[], written: readonly RespValue[], done: () => void): void {
    const reads = keys.map((key) => ["EXISTS", key]);
    this.#ask(reads, (replies) => {
      for (const [at, key] of keys.entries()) {
        const isStored = !isFull(written[at]);
        this.#expect(replies[at] === Number(isStored), isStored ? "read after OK" : "read after DISKFULL", replies[at]);
        if (isStored) this.#stored.add(key);
      }
      done();
    });
  }

  #listAndDelete(done: () => void): void {
    const before = [...this.#stored];
    this.#ask([["DBSIZE"], ["KEYS", "*"]], ([size, names]) => {
      const kept = before.filter((key) => this.#stored.has(key));
      const listed = new Set([names].flat());
      this.#expect(typeof size === "number" && size >= kept.length, "DBSIZE", size);
      this.#expect(Array.isArray(names) && kept.every((key) => listed.has(key)), "KEYS", names);
      const keys = kept.slice(-oneOf(this.#world.random, [1, 3]));
      for (const key of keys) this.#stored.delete(key);
      this.#ask([["DEL", ...(keys.length > 0 ? keys : ["absent"])]], ([deleted]) => {
        this.#expect(deleted === keys.length, "DEL", deleted);
        done();
      });
    });
  }

  #flush(): void {
    this.#waitsFor = "the space does not come back";
    const write = (): void => {
      this.#ask([["SET", "last", this.#value]], ([reply]) => {
        this.#expect(reply === "OK" || isFull(reply), "write", reply);
        if (reply === "OK") this.#waitsFor = null;
        else write();
      });
    };
    this.#ask([["FLUSHALL"], ["DBSIZE"]], (replies) => {
      this.#expect(replies[0] === "OK" && replies[1] === 0, "FLUSHALL", [...replies]);
      write();
    });
  }

  /** Where a majority has larger disks, it takes more than the third one can. The last writes, deletions, reach all. */
  #waitForCopies(done: () => void): void {
    const { cluster, plan } = this.#world;
    if (plan.firstCapacities?.length !== 2) return done();
    const writes = Array.from({ length: SMALL / EXTENT_BYTES }, (_, turn) =>
      Array.from({ length: 30 }, (_, at) => ["SET", `large:${turn}:${at}`, BULK_VALUE]),
    );
    const names = Array.from({ length: 40 }, (_, at) => `${at}:${PADDING}`);
    const [sets, deletions] = [names.map((key) => ["SET", key, ""]), names.map((key) => ["DEL", key])];
    const turns = [[["CLIENT", "ORDER", "KEY"]], sets, ...writes, deletions, [["WAIT", "2", "500"]]];
    this.#servers[0]?.talk(turns, (replies) => {
      const [first = 0, , third = 0] = cluster.hosts.map(({ process }) => process?.opened?.node.countKeys());
      if (third < first && !replies.some(isFull)) this.#expect(replies.at(-1) === 1, "WAIT", replies.at(-1));
      done();
    });
  }

  waitsFor(): string | null {
    return this.#waitsFor;
  }

  check(): void {
    // Each reply was judged when it came.
  }
}

export const FILLING: Profile = {
  name: "filling",
  plan: (random) => ({
    ...HEALTHY,
    capacityBytes: SMALL,
    extentBytes: EXTENT_BYTES,
    ...oneOf(random, [
      oneOf(random, [{ nodes: 1, capacityBytes: ALONE }, { nodes: 5 }, { nodes: 6 }]),
      { firstCapacities: [LARGE] },
      { firstCapacities: [LARGE, LARGE] },
      {},
    ]),
    mostFlushUs: oneOf(random, [200, 2000, 8000]),
    hasBacklog: random.chance(0.4),
    patienceMs: 120_000,
    tuning: { requestMs: REQUEST_MS, collection: {} },
  }),
  workload: (world) => new (world.plan.hasBacklog === true ? BacklogWorkload : FillingWorkload)(world),
  cheapSeed: 731_953_889,
  mustOccur: [
    "read after OK",
    "read after DISKFULL",
    "KEYS",
    "DEL",
    "WAIT",
    "FLUSHALL",
    ...BACKLOG_COUNTS,
    BROKEN_LINK_COUNT,
  ],
  mutants: [
    {
      name: "no-margin-for-values-under-way",
      rule: "D12",
      plan: { hasBacklog: false },
      apply: around(NativeStore, "headroomBytes", (original, _all, store) => (store.isLowOnSpace() ? 0 : original())),
    },
    {
      name: "needed-by-own-view",
      rule: "D12",
      plan: { nodes: 3, capacityBytes: SMALL, firstCapacities: [LARGE, LARGE], mostFlushUs: 200, hasBacklog: true },
      apply: around(Majority, "decidesWithout", () => false),
    },
    {
      name: "wait-counts-full-store",
      rule: "D12",
      plan: { nodes: 3, capacityBytes: SMALL, firstCapacities: [LARGE, LARGE], mostFlushUs: 200, hasBacklog: false },
      apply: around(SteadyCopies, "storingMs", () => Infinity),
    },
  ],
};
