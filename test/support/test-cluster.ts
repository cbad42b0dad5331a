// A cluster in this process: real servers, sockets and configuration files, with stores in memory or in files. A node can
// be closed and opened again on its old disk. All close when the test ends. cluster.mjs has clusters of processes.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { loadConfig, type ServerConfig } from "../../src/config/index.ts";
import { limitsFrom, type ServerLimits } from "../../src/redis/limits.ts";
import { openRunningNode, type RunningNode } from "../../src/services/replica.ts";
import { startServer } from "../../src/server/server.ts";
import type { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import { openClient, silent } from "../server/harness.ts";
import { freshDisk, memoryOpener } from "../server/memory-replica.ts";
import { freePorts, until } from "./processes.mjs";
import { RespClient } from "./resp-client.mjs";
import { temporaryDirectory } from "./temporary-directory.ts";
import { PATIENT_MS } from "./patience.mjs";

type RunningServer = Awaited<ReturnType<typeof startServer>>;

export interface TestClusterOptions {
  /** The zones of further nodes, which know the cluster only by `join`. */
  readonly spares?: readonly string[];
  readonly store?: "memory" | "mechanical" | "files";
  readonly clusterClientPorts?: readonly number[];
  /** Sections of the configuration files. */
  readonly settings?: object;
  /** Further sections for one node. */
  readonly settingsOf?: (id: string) => object;
  /** Changes to the loaded configuration, which need not be valid in a file. */
  readonly change?: Partial<ServerConfig>;
  readonly limits?: Partial<ServerLimits>;
  /** Called before the server uses the node. */
  readonly onOpened?: (node: RunningNode) => void;
}

interface Member {
  readonly id: string;
  entry: { readonly peer: string; readonly client: string; readonly zone: string };
  readonly http: string;
  disk: MemoryDisk;
  /** The flushes that wait during a stall. */
  stalled?: (() => void)[] | undefined;
  node: RunningNode | null;
  server: RunningServer | null;
}

const FILL_BATCH = 500;
const SETTINGS = {
  storage: { size: "64MiB", maxValue: "100KiB", durability: "none" },
  timeouts: { requestMs: PATIENT_MS },
};

/** Nodes are counted from 0, and named n1, n2, ... */
/** For a cluster whose stored users will demand a login. One with configured users gets it anyway. */
export const WITH_SECRET = { settings: { secret: "the secret of a test cluster" } };

export class TestCluster {
  readonly directory = temporaryDirectory();
  /** The configuration file of the first node, for commands. */
  readonly config = join(this.directory, "n1.yaml");
  readonly #options: TestClusterOptions;
  readonly #members: readonly Member[];
  readonly #founders: readonly Member[];
  #disks = 0;

  private constructor(count: number, ports: readonly number[], options: TestClusterOptions) {
    const at = (index: number): string => `127.0.0.1:${ports[index]}`;
    this.#options = options;
    this.#members = Array.from({ length: ports.length / 3 }, (_, i) => ({
      id: `n${i + 1}`,
      entry: {
        peer: at(3 * i),
        client: at(3 * i + 1),
        zone: options.spares?.[i - count] ?? "abc".charAt(i % 3),
        clusterClientPort: options.clusterClientPorts?.[i],
      },
      http: at(3 * i + 2),
      disk: freshDisk(++this.#disks),
      node: null,
      server: null,
    }));
    this.#founders = this.#members.slice(0, count);
    for (const [i, member] of this.#members.entries())
      this.#configure(member, member.id, i < count ? "founds" : "joins");
    onTestFinished(() => this.stopAll());
  }

  /** Writes the configurations, and opens no node. */
  static async plan(count: number, options: TestClusterOptions = {}): Promise<TestCluster> {
    return new TestCluster(count, await freePorts(3 * (count + (options.spares?.length ?? 0))), options);
  }

  static async start(count: number, options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = await TestCluster.plan(count, options);
    await Promise.all(cluster.#members.map((_, node) => cluster.open(node)));
    for (let node = 0; node < count; node++) await cluster.serving(node);
    return cluster;
  }

  /** The servers that run. */
  get servers(): RunningServer[] {
    return this.#members.flatMap(({ server }) => server ?? []);
  }

  get peers(): string[] {
    return this.#founders.map(({ entry }) => entry.peer);
  }

  node(index: number): RunningNode {
    const { node, id } = this.#member(index);
    if (node === null) throw new Error(`${id} does not run`);
    return node;
  }

  async open(node: number): ReturnType<typeof startServer> {
    const member = this.#member(node);
    const { store, change, limits, onOpened } = this.#options;
    const config = { ...loadConfig(join(this.directory, `${member.id}.yaml`), {}, {}), ...change };
    const open = async (): Promise<RunningNode> => {
      member.node = await (store === "files"
        ? openRunningNode(config, silent)
        : memoryOpener(
            member.disk,
            store === "mechanical",
            (flush) => member.stalled?.push(flush) ?? setImmediate(flush),
          )(config));
      onOpened?.(member.node);
      return member.node;
    };
    const server = await startServer(config, silent, open, { ...limitsFrom(config), ...limits });
    member.server = server;
    return server;
  }

  /** Opens the node on an empty disk, with a configuration that lists no other nodes, only addresses to join. */
  async openAnew(node: number): Promise<void> {
    const member = this.#member(node);
    member.disk = freshDisk(++this.#disks);
    this.#configure(member, `disk-${this.#disks}`, "joins");
    await this.open(node);
  }

  /** Opens the node on an empty disk, with its old configuration. */
  openEmptied(node: number): Promise<RunningServer> {
    this.#member(node).disk = freshDisk(++this.#disks);
    return this.open(node);
  }

  /** Gives a stopped node other ports, writes them into the files that list it, and reloads those. Returns the port for clients. */
  async readdress(node: number): Promise<number> {
    const [member, [peer, client = 0]] = [this.#member(node), await freePorts(2)];
    member.entry = { ...member.entry, peer: `127.0.0.1:${peer}`, client: `127.0.0.1:${client}` };
    for (const one of this.#members) {
      this.#configure(one, one.id, this.#founders.includes(one) ? "founds" : "joins");
      one.server?.reload(loadConfig(join(this.directory, `${one.id}.yaml`), {}, {}));
    }
    return client;
  }

  async stop(node: number): Promise<void> {
    const member = this.#member(node);
    const { server } = member;
    member.server = member.node = null;
    await server?.close();
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.#members.map((_, node) => this.stop(node)));
  }

  /** Waits until the node has a majority, and knows that its peers have databases. */
  async serving(node: number): Promise<void> {
    await until("the node serves", async () => (await this.ask(node, "GET", "-")) === null);
    await until("the node has databases", async () => isOk(await this.ask(node, "SELECT", "1")));
  }

  readonly connect = (node: number): RespClient => openClient(this.#member(node).server?.client.port);

  /** Asks a node on a connection of its own. */
  async ask(node: number, ...words: readonly (string | Uint8Array)[]): Promise<unknown> {
    const client = new RespClient(this.#member(node).server?.client.port ?? 0);
    return client.ask(...words).finally(() => client.close());
  }

  /**
   * Sets the keys, each until that is acknowledged. On a busy machine a write can miss its time. The node then refuses the
   * writes behind it, and may close the connection. So batches are short, and each has a connection of its own.
   */
  async fill(node: number, pairs: readonly (readonly [key: string, value: string])[]): Promise<void> {
    for (let from = 0; from < pairs.length; from += FILL_BATCH) {
      let left = pairs.slice(from, from + FILL_BATCH);
      let refusal: unknown;
      const setRest = async (): Promise<boolean> => {
        this.node(node); // throws after the end of the test
        const client = this.connect(node);
        client.send(...left.map(([key, value]) => ["SET", key, value]));
        const replies = await client.receiveMany(left.length);
        client.close();
        refusal = replies.find((reply) => !isOk(reply)) ?? "the connection has ended";
        left = left.filter((_, i) => !isOk(replies[i]));
        return left.length === 0;
      };
      await until("the keys are set", setRest, undefined, () => JSON.stringify(refusal));
    }
  }

  /** Damages the newest record of a key of database 0, in a store in memory. Returns what repairs it. */
  damage(node: number, key: string): () => void {
    const newest = this.#member(node).disk.keys.get(userKey(key))?.at(-1);
    if (newest === undefined) throw new Error("no such key");
    newest.corrupt = true;
    return () => {
      newest.corrupt = false;
    };
  }

  /** A store in memory completes no flush until the returned function is called. */
  stall(node: number): () => void {
    const member = this.#member(node);
    const end = (): void => {
      for (const flush of member.stalled ?? []) setImmediate(flush);
      member.stalled = undefined;
    };
    member.stalled = [];
    onTestFinished(end);
    return end;
  }

  /** Asks the HTTP port of a node. After a stall of this process, the server would close a kept connection just as it is used. */
  fetch(node: number, path: string): Promise<Response> {
    return fetch(`http://${this.#member(node).http}${path}`, { headers: { connection: "close" } });
  }

  #member(node: number): Member {
    const member = this.#members[node];
    if (member === undefined) throw new Error(`there is no node ${node}`);
    return member;
  }

  #configure({ id, entry, http }: Member, data: string, how: "founds" | "joins"): void {
    const others =
      how === "founds"
        ? { nodes: Object.fromEntries(this.#founders.map((one) => [one.id, one.entry])) }
        : { nodes: { [id]: entry }, join: this.peers.filter((peer) => peer !== entry.peer).slice(0, 2) };
    const own = { cluster: "test", node: id, data: [data], listen: entry.client, peer: entry.peer, http };
    const settings = { ...SETTINGS, ...this.#options.settings, ...this.#options.settingsOf?.(id) };
    const protection = "users" in settings && !("peerTls" in settings) ? WITH_SECRET.settings : {};
    writeFileSync(
      join(this.directory, `${id}.yaml`),
      JSON.stringify({ ...own, ...others, ...protection, ...settings }),
    );
  }
}

function isOk(reply: unknown): boolean {
  return JSON.stringify(reply) === JSON.stringify({ simple: "OK" });
}
