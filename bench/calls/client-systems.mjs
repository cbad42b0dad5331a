// @ts-check
// Three servers of plogdb or of etcd, with TLS for clients and between the servers, and one client of each. Both clients
// have the same calls, so the loads do not know which one they use.
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { connect } from "../../src/index.ts";
import { COMMAND } from "../../test/support/built.mjs";
import { Cluster, CLUSTER_ID } from "../../test/support/cluster.mjs";
import { until } from "../../test/support/processes.mjs";
import { startEtcd } from "../lib/clusters/etcd-system.mjs";

/**
 * @typedef {object} Client
 * @property {(key: string) => Promise<Uint8Array | null>} get a linearizable read
 * @property {(key: string, value: string) => Promise<unknown>} set
 * @property {(keys: string[], change: (value: Uint8Array) => string) => Promise<unknown>} update a transaction on existing keys
 * @property {() => Promise<unknown>} close also ends the servers
 */

const PASSWORD = "the password of a benchmark";

/** @param {number} httpPort */
function isSettled(httpPort) {
  return fetch(`http://127.0.0.1:${httpPort}/readyz?settled`).then(
    ({ ok }) => ok,
    () => false,
  );
}

/**
 * The servers have the settings of docs/operate/deploy.md, and the client logs in as that page's user `app`.
 * @param {string} parent
 * @returns {Promise<Client>}
 */
export async function openPlogdb(parent) {
  const hash = execFileSync(process.execPath, [COMMAND, "hash-password"], { input: PASSWORD, encoding: "utf8" });
  const users = `users: { app: { role: write, rules: "-flushall -flushdb", password: "${hash.trim()}" } }`;
  const extra = ["logLevel: warn", "mode: standalone", "groups: separate", users].join("\n");
  const cluster = await Cluster.plan({ parent, tls: true, storage: "{ size: 4GiB }", extra });
  for (const node of cluster.nodes) node.spawn();
  for (const { plan } of cluster.nodes) {
    const describe = () => cluster.describe();
    await until(`${plan.id} has settled`, () => isSettled(plan.httpPort), undefined, describe);
  }
  const db = await connect({
    cluster: CLUSTER_ID,
    nodes: cluster.nodes.map(({ plan }) => `127.0.0.1:${plan.clientPort}`),
    user: "app",
    password: PASSWORD,
    tls: { ca: join(cluster.dir, "ca.crt") },
    requestMs: 30_000,
  });
  return {
    get: (key) => db.get(key),
    set: (key, value) => db.set(key, value),
    update: (keys, change) =>
      db.transaction(async (tx) => {
        const values = await tx.getMany(keys);
        await Promise.all(keys.map((key, at) => tx.set(key, change(values[at] ?? new Uint8Array()))));
      }),
    close: () => db.close().then(() => cluster.destroy()),
  };
}

/**
 * The cheapest serializable form that etcd has: one request reads all keys at any member, without a quorum. A second one
 * writes them if none has changed. The STM of etcd3 does the same, but with a request for each read.
 * @param {any} kv the KV service of etcd3
 * @param {Buffer[]} keys
 * @param {(value: Uint8Array) => string} change
 */
async function updateInEtcd(kv, keys, change) {
  const reads = keys.map((key) => ({ request_range: { key, serializable: true } }));
  for (;;) {
    /** @type {{ responses: { response_range: { kvs: { value: Buffer, mod_revision: string }[] } }[] }} */
    const { responses } = await kv.txn({ success: reads });
    const found = responses.map(({ response_range }) => response_range.kvs[0]);
    const { succeeded } = await kv.txn({
      compare: keys.map((key, at) => ({ key, target: "Mod", result: "Equal", mod_revision: found[at]?.mod_revision })),
      success: keys.map((key, at) => ({
        request_put: { key, value: Buffer.from(change(found[at]?.value ?? new Uint8Array())) },
      })),
    });
    if (succeeded) return;
  }
}

/**
 * etcd has no users here, which saves it the check of a token in each request.
 * @param {string} parent
 * @param {string} project a directory that has installed the package etcd3
 * @returns {Promise<Client>}
 */
export async function openEtcd(parent, project) {
  const { Etcd3 } = createRequire(join(resolve(project), "index.js"))("etcd3");
  const { ports, processes, ca } = await startEtcd(parent, { tls: true });
  const client = new Etcd3({
    hosts: ports.map((port) => `https://127.0.0.1:${port}`),
    credentials: { rootCertificate: ca },
    // Node.js refuses an IP address as the name of a TLS server.
    grpcOptions: { "grpc.ssl_target_name_override": "localhost" },
  });
  return {
    get: (key) => client.get(key).buffer(),
    set: (key, value) => client.put(key).value(value).exec(),
    update: (keys, change) =>
      updateInEtcd(
        client.kv,
        keys.map((key) => Buffer.from(key)),
        change,
      ),
    close() {
      client.close();
      return Promise.all(processes.map((one) => one.end("SIGKILL")));
    },
  };
}
