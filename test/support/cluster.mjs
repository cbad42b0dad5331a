// @ts-check
// Clusters of real node processes for tests, benchmarks and scripts. They run in a temporary directory, and can be
// killed, restarted and removed.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { COMMAND } from "./built.mjs";
import { Certificates } from "./certificates.mjs";
import { freePorts, pause, ServerProcess, until } from "./processes.mjs";
import { RespClient, valueOf } from "./resp-client.mjs";
import { RespFailure } from "./resp.mjs";
import { V8_FLAGS } from "./v8-flags.mjs";

/** Enables the long variants of tests. `npm run nightly` sets the variable. */
export const LONG = process.env["PLOGDB_LONG"] === "1";
/** Long variants limit pauses and rates, unless the nightly run has found other work on the machine. */
export const TIMED = LONG && process.env["PLOGDB_BUSY"] !== "1";
/** Seed of the clients' random choices. Long tests take another one in each run, and print it. */
export const SEED = Number(process.env["PLOGDB_SEED"] ?? (LONG ? Math.floor(Math.random() * 1e6) : 1));
/** In a short test, V8's optimizing compiler costs more than it gains. */
const SHORT_FLAGS = process.env["VITEST"] !== undefined && !LONG ? [...V8_FLAGS, "--no-opt"] : [];
const START_TIMEOUT_MS = 100_000;
const RETRY_MS = 50;
export const CLUSTER_ID = "test";

export function tempDir(parent = tmpdir()) {
  return mkdtempSync(join(parent, "plogdb-cluster-"));
}

/**
 * The address of a node, and the command that runs other commands on its host.
 * @typedef {{ readonly address: string, readonly enter: readonly string[] }} Host
 */

/** @type {Host} */
const LOOPBACK = { address: "127.0.0.1", enter: [] };

/**
 * Starts a process of the plogdb command.
 * @param {readonly string[]} args
 * @param {string} cwd
 * @param {readonly string[]} nodeFlags
 */
export function startCommand(args, cwd, host = LOOPBACK, nodeFlags = [], plogdb = COMMAND) {
  const [command = "", ...words] = [...host.enter, process.execPath, ...SHORT_FLAGS, ...nodeFlags, plogdb, ...args];
  return new ServerProcess(command, words, cwd);
}

/**
 * Runs the command to its end. One that runs for longer than `timeoutMs` is killed and has no exit code.
 * @param {readonly string[]} args
 * @param {string} cwd
 */
export async function runCommand(args, cwd, timeoutMs = 60_000) {
  const run = startCommand(args, cwd);
  const timer = setTimeout(() => void run.end("SIGKILL"), timeoutMs);
  await run.exited;
  clearTimeout(timer);
  return run;
}

/**
 * @typedef {object} NodePlan
 * @property {string} id
 * @property {string} zone
 * @property {Host} host
 * @property {number} clientPort
 * @property {number | null} clusterClientPort
 * @property {number} peerPort
 * @property {number} httpPort
 * @property {string} dataDir
 * @property {string} configFile
 */

/**
 * A node with an empty data directory.
 * @param {string} dir
 * @param {string} id
 * @param {string} zone
 * @param {readonly number[]} ports
 * @returns {NodePlan}
 */
export function newPlan(dir, id, zone, ports, host = LOOPBACK) {
  const [clientPort = 0, peerPort = 0, httpPort = 0, clusterClientPort = null] = ports;
  const dataDir = join(dir, id);
  mkdirSync(dataDir);
  const configFile = join(dir, `${id}.yaml`);
  return { id, zone, host, clientPort, clusterClientPort, peerPort, httpPort, dataDir, configFile };
}

/**
 * Free ports, each followed by enough free ones for the workers.
 * @param {number} count
 */
export async function firstPorts(count, workers = 1) {
  const step = workers === 1 ? 1 : workers + 1;
  return (await freePorts(count * step)).filter((_, at) => at % step === 0);
}

/**
 * @typedef {object} ClusterOptions
 * @property {number} [nodes] default 3
 * @property {number} [workers] of each node; default 1
 * @property {string} [storage] YAML of the storage section's value
 * @property {string} [extra] more lines for the configuration of every node
 * @property {readonly Host[]} [hosts] default: all on the loopback
 * @property {boolean} [clusterClientPorts] nodes have a second port, for cluster clients
 * @property {boolean} [tls] for clients and between nodes; needs openssl
 * @property {readonly string[]} [nodeFlags] options of Node.js for all nodes
 * @property {string} [parent] directory in which the cluster gets its own
 * @property {string} [command] the plogdb command of another release
 */

/** One node of a cluster. `process` is its newest process. */
export class ClusterNode {
  plan;
  /** @type {ServerProcess | null} */
  process = null;
  /** The plogdb command that `spawn` runs. Can be that of another release. */
  command = COMMAND;
  #cwd;
  #flags;
  #tls;

  /**
   * @param {NodePlan} plan
   * @param {string} cwd
   * @param {readonly string[]} flags
   * @param {string | null} ca
   */
  constructor(plan, cwd, flags, ca) {
    this.plan = plan;
    this.#cwd = cwd;
    this.#flags = flags;
    this.#tls = ca === null ? null : { ca };
  }

  get alive() {
    return this.process?.running === true;
  }

  /** Starts the process and does not wait. */
  spawn() {
    if (this.alive) throw new Error(`${this.plan.id} is running`);
    const words = ["server", "--config", this.plan.configFile];
    this.process = startCommand(words, this.#cwd, this.plan.host, this.#flags, this.command);
    return this.process;
  }

  /** Starts the process and waits until it serves. */
  async start() {
    this.spawn();
    await this.serving();
  }

  /** Sends SIGKILL and waits until the process has ended. */
  async kill() {
    await this.process?.end("SIGKILL");
  }

  /** The workers of the running machine, from its ready line; or this node alone. They cannot be started by themselves. */
  async workers() {
    const readyLine = () => /\{"event":"ready".*\n/.exec(this.process?.stdout ?? "")?.[0];
    await until(`${this.plan.id} is ready`, () => !this.alive || readyLine() !== undefined);
    if (!this.alive) throw new Error(this.describe());
    const ready = JSON.parse(readyLine() ?? "");
    /** @type {{ node: string, pid: number, client: string }[]} */
    const lines = ready.workers ?? [ready];
    return lines.map(({ node: id, pid, client }) => {
      const plan = { ...this.plan, id, clientPort: Number(client.split(":").at(-1)) };
      return { pid, node: new ClusterNode(plan, this.#cwd, [], this.#tls?.ca ?? null) };
    });
  }

  /** Replaces the disk with an empty one. */
  eraseData() {
    rmSync(this.plan.dataDir, { recursive: true });
    mkdirSync(this.plan.dataDir);
  }

  /** Waits until this node answers a linearizable read. This needs recovery, binding and a majority. */
  async serving(timeoutMs = START_TIMEOUT_MS) {
    await until(
      `${this.plan.id} serves`,
      async () => {
        if (!this.alive)
          throw new Error(`${this.plan.id} ended with code ${this.process?.exitCode}\n${this.describe()}`);
        const client = await this.tryConnect();
        const answer = await client?.call(["GET", "ready"], 5_000);
        client?.close();
        if (answer?.status !== "reply") return false;
        if (!(answer.value instanceof RespFailure)) return true;
        // another group has the key, so use the node's own state
        return answer.value.prefix === "MOVED" && (await this.info()).get("state") === "serving";
      },
      timeoutMs,
      () => this.describe(),
    );
  }

  /** Null: the node does not accept connections. */
  tryConnect() {
    return RespClient.connect(this.plan.clientPort, { host: this.plan.host.address, tls: this.#tls });
  }

  async connect() {
    const client = await this.tryConnect();
    if (client === null) throw new Error(`cannot connect to ${this.plan.id}\n${this.describe()}`);
    return client;
  }

  /**
   * The value of one command that must succeed, on a connection of its own.
   * @param {readonly string[]} words
   */
  async ask(words, timeoutMs = 60_000) {
    const client = await this.connect();
    const answer = await client.call(words, timeoutMs);
    client.close();
    return valueOf(words, answer);
  }

  /**
   * Repeats a command until it succeeds, and returns its value. For commands that may be applied twice.
   * @param {readonly string[]} words
   */
  async insist(words) {
    const deadline = performance.now() + START_TIMEOUT_MS;
    for (;;) {
      try {
        return await this.ask(words);
      } catch (error) {
        if (performance.now() > deadline) throw error;
        await pause(RETRY_MS);
      }
    }
  }

  /**
   * What a command answers as JSON, such as REPLICA STATUS.
   * @param {readonly string[]} words
   * @returns {Promise<any>}
   */
  async report(words, timeoutMs = 60_000) {
    return JSON.parse(String(await this.ask(words, timeoutMs)));
  }

  /** The fields of INFO. */
  async info() {
    const text = String(await this.ask(["INFO", "everything"]));
    /** @type {Map<string, string>} */
    const fields = new Map();
    for (const line of text.split("\r\n")) {
      const colon = line.indexOf(":");
      if (colon > 0 && !line.startsWith("#")) fields.set(line.slice(0, colon), line.slice(colon + 1));
    }
    return fields;
  }

  describe() {
    return `--- ${this.plan.id} stderr ---\n${this.process?.stderr ?? "(never started)"}`;
  }
}

export class Cluster {
  dir;
  nodes;
  /** Nodes that were started later. They end with the cluster. @type {ClusterNode[]} */
  spares = [];
  /** Certificate of the authority if clients use TLS, else null. */
  ca;

  /**
   * @param {string} dir
   * @param {readonly ClusterNode[]} nodes
   * @param {string | null} ca
   */
  constructor(dir, nodes, ca) {
    this.dir = dir;
    this.nodes = nodes;
    this.ca = ca;
  }

  /**
   * Writes directories and configurations of a new cluster, and starts nothing.
   * @param {ClusterOptions} options
   */
  static async plan(options = {}) {
    const count = options.nodes ?? 3;
    const dir = tempDir(options.parent);
    const { workers = 1 } = options;
    const each = options.clusterClientPorts === true || workers > 1 ? 4 : 3;
    const ports = await firstPorts(each * count, workers);
    const plans = Array.from({ length: count }, (_, i) => {
      const own = ports.slice(each * i, each * (i + 1));
      return newPlan(dir, `n${i + 1}`, "abc".charAt(i % 3), own, options.hosts?.[i]);
    });
    for (const plan of plans) writeFileSync(plan.configFile, configText(plan, plans, options));
    const ca = options.tls === true ? makeCertificates(dir, plans) : null;
    // Nodes in several groups work enough to gain from the compiler.
    const flags = options.nodeFlags ?? (count > 3 ? ["--opt"] : []);
    const nodes = plans.map((plan) => new ClusterNode(plan, dir, flags, ca));
    for (const node of nodes) node.command = options.command ?? COMMAND;
    return new Cluster(dir, nodes, ca);
  }

  /**
   * Starts a new cluster and waits until all nodes serve.
   * @param {ClusterOptions} options
   */
  static async start(options = {}) {
    if (!existsSync(COMMAND)) throw new Error(`${COMMAND} is missing: npm run build`);
    const cluster = await Cluster.plan(options);
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
    return cluster;
  }

  async startAll() {
    for (const node of this.nodes) if (!node.alive) node.spawn();
    await Promise.all(this.nodes.map((node) => node.serving()));
  }

  /** Waits until all groups serve, as seen from each node or worker. Returns these. */
  async allServing() {
    const all = (await Promise.all(this.nodes.map((node) => node.workers()))).flat();
    for (const { node } of all) {
      await until(`${node.plan.id} serves`, async () =>
        String(await node.ask(["CLUSTER", "INFO"])).includes("state:ok"),
      );
    }
    return all;
  }

  /** @param {number} index */
  node(index) {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`no node ${index}`);
    return node;
  }

  /** Sends SIGKILL to all nodes at once. */
  async killAll() {
    await Promise.all([...this.nodes, ...this.spares].map((node) => node.kill()));
  }

  describe() {
    return [...this.nodes, ...this.spares].map((node) => node.describe()).join("\n");
  }

  /** Ends every process and removes the directory. */
  async destroy() {
    await this.killAll();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/**
 * Runs `body` with a new cluster. If it fails, prints the nodes' stderr.
 * @param {ClusterOptions} options
 * @param {(cluster: Cluster) => Promise<void>} body
 */
export async function withCluster(options, body) {
  const cluster = await Cluster.start(options);
  try {
    await body(cluster);
  } catch (error) {
    console.error(cluster.describe());
    throw error;
  } finally {
    await cluster.destroy();
  }
}

/**
 * Creates an authority and a certificate for each node. Returns the certificate of the authority.
 * @param {string} dir
 * @param {readonly NodePlan[]} plans
 */
function makeCertificates(dir, plans) {
  const made = new Certificates(dir);
  made.authority("ca");
  for (const { id } of plans) made.certificate(id, "ca", { subject: `/O=${CLUSTER_ID}/CN=${id}` });
  return readFileSync(made.path("ca.crt"), "latin1");
}

/**
 * @param {NodePlan} plan
 * @param {readonly NodePlan[]} all
 * @param {ClusterOptions} options
 */
export function configText(
  plan,
  all,
  { storage = "{ size: 256MiB, durability: flush }", extra = "", tls = false, workers = 1 },
) {
  const { id, host, clientPort, peerPort, httpPort } = plan;
  const nodes = all.map((one) => {
    const { address } = one.host;
    const second = one.clusterClientPort === null ? "" : `, clusterClientPort: ${one.clusterClientPort}`;
    return `  ${one.id}: { peer: ${address}:${one.peerPort}, client: ${address}:${one.clientPort}${second}, zone: ${one.zone} }`;
  });
  const needsSecret = !tls && /^users:/m.test(extra) && !/^secret:/m.test(extra) && (all.length > 1 || workers > 1);
  const secret = needsSecret ? "secret: the secret of a test cluster\n" : "";
  const certificate = `cert: ./${id}.crt, key: ./${id}.key`;
  return `cluster: ${CLUSTER_ID}
node: ${id}
data: [./${id}]
listen: ${host.address}:${clientPort}
peer: ${host.address}:${peerPort}
http: ${host.address}:${httpPort}
nodes:
${nodes.join("\n")}
storage: ${storage}${workers === 1 ? "" : `\nworkers: ${workers}`}
${tls ? `tls: { ${certificate} }\npeerTls: { ${certificate}, ca: ./ca.crt }\n` : ""}${secret}${extra}
`;
}
