// Goal: a node of a release before the previous one is refused, and the operator reads what to do (P34). Method: a real
// node, and the bytes that a process of version 0.8.0 has sent as n3 of such a cluster.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { Cluster, type ClusterNode, runCommand } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";

/** Its first frame on a connection of its group. */
const HELLO_IN_GROUP =
  "6f000000227a4f1301706c6f676462000a07000000047465737401000000000000000000000000000000026e33020100000000000000206361" +
  "633134353965373737616632306466303537326637326166333363316338694bfc9f0000000000000000000000000000000000000000010000" +
  "0000100000";
/** The same on a connection without a group, as a spare opens it too. */
const HELLO_WITHOUT_GROUP =
  "6f000000662aab9d01706c6f676462000a0700000004746573740000000000000000ffffffff00000000026e33000000000000000000203030" +
  "303030303030303030303030303030303030303030303030303030303030308af6b70000000000000000000000000000000000000000010000" +
  "0000100000";
const REMEDY =
  'node "n3" has protocol version 16, but the cluster needs version 19: start plogdb 0.11.0 or later there';

/** Returns all that the node sends before it closes the connection. */
async function greet({ plan }: ClusterNode, hello: string): Promise<string> {
  const socket = connect(plan.peerPort, "127.0.0.1");
  let received = "";
  socket.on("data", (bytes) => (received += bytes.toString("latin1")));
  socket.write(Buffer.from(hello, "hex"));
  await once(socket, "close");
  return received;
}

/** Answers each command as that version begins its REPLICA STATUS. */
async function answerAsOldNode({ plan }: ClusterNode): Promise<void> {
  const status = JSON.stringify({ node: "n3", replica: 2, state: "waiting", version: "0.8.0" });
  const server = createServer((socket) => {
    socket.on("error", () => undefined).on("data", () => socket.write(`$${status.length}\r\n${status}\r\n`));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(plan.clientPort, "127.0.0.1"), "listening");
}

it("a node of 0.8.0 is refused, and the log and cluster status say what to do", { tags: "slow" }, async () => {
  const cluster = await Cluster.plan({ storage: "{ size: 64MiB }" });
  onTestFinished(() => cluster.destroy());
  const node = cluster.node(0);
  node.spawn();
  await node.workers();
  expect(await greet(node, HELLO_IN_GROUP)).toContain(REMEDY);
  expect(await greet(node, HELLO_WITHOUT_GROUP)).toContain(REMEDY);
  await until("the log has the remedy", () => node.describe().replaceAll("\\", "").includes(REMEDY));

  await answerAsOldNode(cluster.node(2));
  const { exitCode, stdout } = await runCommand(["cluster", "status", "--config", "n1.yaml"], cluster.dir);
  expect(stdout).toContain(`n1 has no working connection to n3 (${REMEDY})`);
  expect(stdout).toMatch(/the state of n3 was not shown: a plogdb before 0\.11\.0 .* see docs\/operate\/upgrade\.md/);
  expect(exitCode).toBe(1);
});
