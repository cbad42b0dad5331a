// Goal: a node survives random bytes on its ports, and a server refuses data that are not its own. No data are lost.
// Method: random bytes on both ports of a real node, and foreign data directories. Each case checks exit code and message,
// and afterwards the data.
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { describe, expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { type Cluster, runCommand, SEED, withCluster } from "../support/cluster.mjs";
import { freePorts, type ServerProcess } from "../support/processes.mjs";

const SMALL = { storage: "{ size: 64MiB, durability: flush }" };

/** Sends bytes to a port. Returns what it receives until the other side closes the connection, or until a timeout. */
async function sendBytes(port: number, bytes: Buffer | string, silenceMs = 300): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = connect({ port, host: "127.0.0.1" }, () => socket.write(bytes));
    socket.setTimeout(silenceMs, () => socket.destroy());
    socket.on("data", (chunk) => {
      answer += chunk.toString("latin1");
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      resolve(answer);
    });
  });
}

function garbage(): (Buffer | string)[] {
  const random = new Random(SEED);
  const noise = (bytes: number): Buffer => Buffer.from(Array.from({ length: bytes }, () => random.below(256)));
  return [
    noise(10),
    noise(1_000),
    noise(200_000),
    Buffer.alloc(5_000),
    Buffer.alloc(5_000, 0xff),
    "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    "*1000000000\r\n",
    "*-5\r\n*3\r\n",
    "*1\r\n$99999999999\r\n",
    "*2\r\n$3\r\nGET\r\n:5\r\n",
    `*1\r\n$4\r\nPI\u0000G\r\n${"x".repeat(100_000)}`,
    "\r\n\r\n\r\n",
  ];
}

async function expectServing(cluster: Cluster, values: Readonly<Record<string, string>>): Promise<void> {
  for (const node of cluster.nodes) {
    expect(node.alive, `${node.plan.id} lives\n${node.describe()}`).toBe(true);
    const client = await node.connect();
    for (const [key, value] of Object.entries(values)) expect(await client.must("GET", key)).toBe(value);
    client.close();
  }
}

function expectEnd(run: ServerProcess, code: number, message: RegExp): void {
  const text = `${run.stdout}${run.stderr}`;
  expect(run.exitCode, text).toBe(code);
  expect(text).toMatch(message);
  expect(text).not.toMatch(/\n\s+at .*\.js:\d+/); // a message, not a stack trace
}

/** Writes the configuration of a node to a second file, with free ports in place of its own. */
async function withOtherPorts(configFile: string, change: (text: string) => string): Promise<string> {
  let text = readFileSync(configFile, "utf8");
  const used = [...new Set(text.match(/127\.0\.0\.1:\d+/g))];
  const ports = await freePorts(used.length);
  for (const [i, address] of used.entries()) text = text.replaceAll(address, `127.0.0.1:${String(ports[i])}`);
  const file = configFile.replace(".yaml", ".other.yaml");
  writeFileSync(file, change(text));
  return file;
}

describe("a running node", () => {
  it("survives random bytes on its client port and its peer port", async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster(SMALL, async (cluster) => {
      const client = await cluster.node(0).connect();
      await client.must("SET", "kept", "value");
      const { clientPort, peerPort } = cluster.node(0).plan;
      await Promise.all(garbage().flatMap((bytes) => [sendBytes(clientPort, bytes), sendBytes(peerPort, bytes)]));
      expect(await sendBytes(clientPort, "*1000000000\r\n", 100_000)).toMatch(/^-ERR /);
      await client.must("SET", "after", "garbage");
      await expectServing(cluster, { kept: "value", after: "garbage" });
    });
  });
});

describe("plogdb server", () => {
  it("exits with 3 if another server uses the directory, or if it belongs to another node", {
    tags: "slow",
  }, async () => {
    await withCluster(SMALL, async (cluster) => {
      const client = await cluster.node(0).connect();
      await client.must("SET", "kept", "value");
      const { configFile } = cluster.node(0).plan;
      const second = await withOtherPorts(configFile, (text) => text);
      expectEnd(await runCommand(["server", "--config", second], cluster.dir), 3, /in use|lock|another process/i);

      await cluster.node(1).process?.end("SIGTERM");
      const foreign = await withOtherPorts(configFile, (text) => text.replace("data: [./n1]", "data: [./n2]"));
      expectEnd(await runCommand(["server", "--config", foreign], cluster.dir), 3, /n2/);
      const renamed = await withOtherPorts(cluster.node(1).plan.configFile, (text) =>
        text.replace("cluster: test", "cluster: other"),
      );
      expectEnd(await runCommand(["server", "--config", renamed], cluster.dir), 3, /other/);
      await cluster.node(1).start();
      await expectServing(cluster, { kept: "value" });
    });
  });
});
