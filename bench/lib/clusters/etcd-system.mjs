// A new etcd cluster of three processes on the same machine and disk, with etcd's default settings. Debian package:
// etcd-server.
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Certificates } from "../../../test/support/certificates.mjs";
import { freePorts, ServerProcess, until } from "../../../test/support/processes.mjs";

const NODES = 3;

/** Null: etcd is not installed. */
export function etcdVersion() {
  const { status, stdout } = spawnSync("etcd", ["--version"], { encoding: "utf8" });
  return status === 0 ? (/etcd Version: (\S+)/.exec(stdout)?.[1] ?? "unknown") : null;
}

async function fetchText(url) {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
    return await response.text();
  } catch {
    return "";
  }
}

function metric(text, name) {
  return Number(new RegExp(`^${name} (\\S+)`, "m").exec(text)?.[1] ?? Number.NaN);
}

/** Writes a certificate for each node into `home`, and returns that of their authority. */
function makeCertificates(home, ids) {
  const made = new Certificates(home);
  made.authority("ca");
  for (const id of ids) made.certificate(id, "ca");
  return made.bytes("ca.crt");
}

/** As with plogdb, a peer must show a certificate, and a client need not. */
function tlsFlags({ id, monitor }) {
  return [
    ["--cert-file", `${id}.crt`],
    ["--key-file", `${id}.key`],
    ["--peer-cert-file", `${id}.crt`],
    ["--peer-key-file", `${id}.key`],
    ["--peer-trusted-ca-file", "ca.crt"],
    ["--peer-client-cert-auth"],
    ["--listen-metrics-urls", monitor],
  ];
}

/**
 * `hosts`: of a Network. `flags`: further ones for all nodes. `tls`: for clients and between nodes, on the loopback only.
 * With it, `leader` does not work.
 */
export async function startEtcd(dir, { hosts = [], flags = [], tls = false } = {}) {
  const ports = await freePorts((tls ? 3 : 2) * NODES);
  const urlOf = (node, port) => `${tls ? "https" : "http"}://${hosts[node]?.address ?? "127.0.0.1"}:${port}`;
  const nodes = Array.from({ length: NODES }, (_, i) => ({
    id: `e${i + 1}`,
    client: urlOf(i, ports[i]),
    peer: urlOf(i, ports[NODES + i]),
    monitor: tls ? `http://127.0.0.1:${ports[2 * NODES + i]}` : urlOf(i, ports[i]),
    enter: hosts[i]?.enter ?? [],
  }));
  const home = join(dir, "etcd");
  mkdirSync(home);
  const ids = nodes.map(({ id }) => id);
  const ca = tls ? makeCertificates(home, ids) : null;
  const initial = nodes.map(({ id, peer }) => `${id}=${peer}`).join(",");
  const start = ({ id, client, peer, monitor, enter }) => {
    const args = [
      ["--name", id],
      ["--data-dir", join(home, id)],
      ["--listen-client-urls", client],
      ["--advertise-client-urls", client],
      ["--listen-peer-urls", peer],
      ["--initial-advertise-peer-urls", peer],
      ["--initial-cluster", initial],
      ["--initial-cluster-state", "new"],
      ["--initial-cluster-token", `bench-${ports[0]}`],
      ["--log-level", "error"],
      ...(tls ? tlsFlags({ id, monitor }) : []),
    ];
    const [command, ...words] = [...enter, "etcd", ...args.flat(), ...flags];
    return new ServerProcess(command, words, home);
  };
  const processes = nodes.map(start);
  for (const { monitor } of nodes) {
    const url = `${monitor}/health`;
    await until("etcd serves", async () => {
      const ended = processes.find((one) => !one.running);
      if (ended !== undefined) throw new Error(`etcd ended\n${ended.stderr}`);
      return (await fetchText(url)).includes('"health":"true"');
    });
  }
  return {
    name: "etcd",
    protocol: "grpc",
    ca,
    ports: ports.slice(0, NODES),
    processes,
    async kill(index) {
      await processes[index].end("SIGKILL");
    },
    restart(index) {
      processes[index] = start(nodes[index]);
    },
    /** Index of the leader. -1: no node reports one. */
    async leader() {
      for (const [index, { client }] of nodes.entries()) {
        const options = { method: "POST", body: "{}", signal: AbortSignal.timeout(2_000) };
        const answer = await fetch(`${client}/v3/maintenance/status`, options).then((one) => one.json());
        if (answer.leader === answer.header?.member_id) return index;
      }
      return -1;
    },
    /** Flushes of the log and of the database. etcd counts bytes to peers, but not messages. */
    async counters() {
      let flushes = 0;
      for (const { monitor } of nodes) {
        const text = await fetchText(`${monitor}/metrics`);
        flushes += metric(text, "etcd_disk_wal_fsync_duration_seconds_count");
        flushes += metric(text, "etcd_disk_backend_commit_duration_seconds_count");
      }
      return { flushes, messages: Number.NaN };
    },
  };
}
