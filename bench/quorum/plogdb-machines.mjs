// Six machines with plogdb: the real nodes of two groups of three, on the simulator's network and mechanical disks. The two
// groups stand for the six machines of one cluster, in which each key has three of them, one in each site.
import { userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { HARDWARE, SimulatedNodes } from "../../src/sim/nodes.ts";
import { memoryMedium } from "../../src/sim/memory-medium.ts";
import { DiskHead } from "./disk-head.mjs";

const SITES = 3;
const VALUE = new Uint8Array(120).fill(0x76);
const SET = { kind: "set", value: VALUE, expiryMs: 0, condition: { kind: "none" }, returnOld: false };

/** Caches a result for a virtual second. Without it, the store's statistics take half of the benchmark's time. */
function oncePerSecond(compute, nowUs) {
  let [result, dueUs] = [null, 0];
  return () => {
    if (nowUs() >= dueUs) [result, dueUs] = [compute(), nowUs() + 1_000_000];
    return result;
  };
}

/**
 * The store in memory, which waits for a mechanical disk. It reports the time of a flush, because a node decides by that
 * time how many peers get Accept (P8).
 */
function mechanicalMedium(seed) {
  const memory = memoryMedium();
  return {
    newDisk: memory.newDisk,
    openStore: (disk, host, sink) => {
      const head = new DiskHead(host.after, new Random(seed + host.replica));
      const store = memory.openStore(disk, { ...host, schedule: (run) => head.flush(run) }, sink);
      const stats = oncePerSecond(store.stats.bind(store), host.nowUs);
      store.stats = () => ({ ...stats(), flushUs: head.flushUs });
      return store;
    },
  };
}

export class PlogdbMachines {
  /** The machines that serve a key, one in each site. */
  replicas = SITES;
  #cluster;
  #group;

  /** `group`: 0 has the even keys, and 1 the odd ones. */
  constructor({ seed, networkUs, group }) {
    this.#group = group;
    const [leastDelayUs, mostDelayUs] = networkUs;
    this.#cluster = new SimulatedNodes({
      seed,
      nodes: SITES,
      network: { ...HARDWARE.network, leastDelayUs, mostDelayUs },
      cacheBytes: 1 << 30,
      tuning: { repair: { verifySeconds: 3600 }, collection: { collects: false } },
      medium: mechanicalMedium(seed),
    });
    if (!this.#cluster.runUntil(() => this.#cluster.isServing, 60_000)) throw new Error("the nodes do not serve");
  }

  get time() {
    return this.#cluster.time;
  }

  holds(key) {
    return key % 2 === this.#group;
  }

  machineOf(replica) {
    return replica;
  }

  /** A site without power. Nobody is told. */
  stopSite(site) {
    this.#cluster.kill(this.#cluster.hosts[site], "silent");
  }

  /** Returns when the machines serve. */
  startSite(site) {
    this.#cluster.start(this.#cluster.hosts[site]);
    if (!this.#cluster.runUntil(() => this.#cluster.isServing, 60_000))
      throw new Error("the node does not serve again");
  }

  /** `done` gets the status of a request that has reached the machine; a dead one never answers. */
  request(replica, key, isWrite, done) {
    const name = userKey(`k${key}`);
    const end = (_tag, outcome) => done(outcome.status);
    const sink = { onRead: end, onWrite: end };
    const host = this.#cluster.hosts[replica];
    const isOpen = this.#cluster.enter(host, (node) =>
      isWrite ? node.write(name, SET, sink, 0) : node.read(name, sink, 0),
    );
    if (!isOpen && host.process !== null) done("refused");
  }

  end() {
    this.#cluster.end();
  }
}
