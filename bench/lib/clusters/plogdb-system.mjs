// A new plogdb cluster of real nodes, with the interface that the benchmarks use.
import { holdersBySlot } from "../../../test/support/slot-holders.mjs";
import { Cluster } from "../../../test/support/cluster.mjs";
import { cpuSecondsOf } from "../../../test/support/processes.mjs";

/** With `tls`, clients and nodes use TLS. `command`: the plogdb command of another checkout. `hosts`: of a Network. */
export async function startPlogdb(
  dir,
  { size, cache, nodes = 3, workers = 1, nodeFlags = [], tls = false, command, hosts, groups = "separate", extra = "" },
) {
  const storage = `{ size: ${size}, durability: flush${cache === undefined ? "" : `, cache: ${cache}`} }`;
  const cluster = await Cluster.start({
    parent: dir,
    nodes,
    workers,
    storage,
    extra: ["logLevel: warn", extra, hosts === undefined ? "" : "protectedMode: false", `groups: ${groups}`].join("\n"),
    hosts,
    nodeFlags,
    tls,
    command,
  });
  const all = await cluster.allServing();
  const children = workers === 1 ? [] : all.map(({ pid }) => ({ pid, cpuSeconds: () => cpuSecondsOf(pid) }));
  return {
    name: command !== undefined ? "other" : tls ? "plogdb-tls" : "plogdb",
    protocol: "resp",
    ca: cluster.ca,
    ports: cluster.nodes.map(({ plan }) => plan.clientPort),
    peerPorts: cluster.nodes.map(({ plan }) => plan.peerPort),
    httpPorts: cluster.nodes.map(({ plan }) => plan.httpPort),
    /** Machine by machine, and worker by worker. */
    workerPorts: all.map(({ node }) => node.plan.clientPort),
    get processes() {
      return [...cluster.nodes.map((node) => node.process), ...children];
    },
    /** Stops one node and starts it on an empty disk. */
    async replace(index) {
      const node = cluster.node(index);
      await node.process.end("SIGTERM");
      node.eraseData();
      node.spawn();
    },
    async kill(index) {
      await cluster.node(index).kill();
    },
    restart(index) {
      cluster.node(index).spawn();
    },
    async end(index) {
      await cluster.node(index).process.end("SIGTERM");
    },
    /** The ports of the nodes that hold each slot. */
    async portsBySlot() {
      const ports = cluster.nodes.map(({ plan }) => plan.clusterClientPort ?? plan.clientPort);
      return (await holdersBySlot(cluster, 0)).map((holders) => holders.map((node) => ports[node]));
    },
    /** Null: the node does not reply. */
    statusOf: (index) =>
      cluster
        .node(index)
        .report(["REPLICA", "STATUS"], 2_000)
        .catch(() => null),
    /** Sums over all nodes. */
    async counters() {
      const sums = { entries: 0, flushes: 0, messages: 0, frames: 0, diskBytes: 0 };
      for (const { node } of all) {
        const info = await node.info();
        sums.entries += Number(info.get("writes"));
        sums.flushes += Number(info.get("flushes"));
        sums.messages += Number(info.get("messages_sent"));
        sums.diskBytes += Number(info.get("bytes_written"));
        sums.frames += Number(info.get("frames_sent"));
      }
      return sums;
    },
  };
}
