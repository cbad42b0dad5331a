// Goal: each recovery of docs/operate/repair.md works on three nodes, after a replacement, and in a cluster that has
// grown. A client with one address is never redirected meanwhile, and reads no old or missing value (P29, M14). Method:
// real processes with the configuration files of their first start. The tests of a cluster run one after the other, and
// each leaves it healthy.
// @module-tag slow
import { execFileSync } from "node:child_process";
import { closeSync, fstatSync, openSync, readSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFailed } from "vitest";
import { Random } from "../../src/base/random.ts";
import { Cluster, type ClusterNode, LONG, runCommand } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { RespFailure } from "../support/resp.mjs";
import { scatteredOffsets } from "../support/scattered.ts";
import { startSpare } from "../support/spare.mjs";
import { order } from "./loads/orders.ts";

const STORAGE = "{ size: 64MiB }";
const NAMES = Array.from({ length: 60 }, (_, i) => `key:${String(i)}`);
const WAIT_MS = 90_000;
const PASSING = ["LOADING", "NOQUORUM", "BUSY", "FAILED", "UNKNOWN"];

/** The replies to one command for each name, without errors that pass. */
async function repliesOf(node: ClusterNode, wordsOf: (name: string) => string[]): Promise<unknown[]> {
  const client = await node.tryConnect();
  const answers = await Promise.all(NAMES.map(async (name) => client?.call(wordsOf(name), WAIT_MS)));
  client?.close();
  const replies = answers.flatMap((answer) => (answer?.status === "reply" ? [answer.value] : []));
  return replies.filter((reply) => !(reply instanceof RespFailure && PASSING.includes(reply.prefix)));
}

async function statusOf(node: ClusterNode): ReturnType<ClusterNode["report"]> {
  return node.report(["REPLICA", "STATUS"]).catch(() => null);
}

async function stop(...nodes: readonly ClusterNode[]): Promise<void> {
  await Promise.all(nodes.map(async (node) => node.process?.end("SIGTERM")));
}

function copyDirectory(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  execFileSync("cp", ["-a", "--sparse=always", from, to]);
}

function putOldCopyBack({ plan }: ClusterNode): void {
  copyDirectory(`${plan.dataDir}.old`, plan.dataDir);
}

function scatterDamage({ plan }: ClusterNode, seed: number): void {
  const file = openSync(join(plan.dataDir, "volume.plog"), "r+");
  const byte = Buffer.alloc(1);
  for (const offset of scatteredOffsets(fstatSync(file).size, new Random(seed))) {
    readSync(file, byte, 0, 1, offset);
    writeSync(file, Buffer.of(byte.readUInt8() ^ 4), 0, 1, offset);
  }
  closeSync(file);
}

describe.each(LONG ? ["three nodes", "a replacement", "growth"] : ["growth"])("recovery with %s", (shape) => {
  let cluster: Cluster;
  let members: readonly ClusterNode[] = [];
  let n1: ClusterNode;
  let n2: ClusterNode;
  let round = 0;

  async function writeAll(node: ClusterNode): Promise<void> {
    round++;
    await until(
      "all keys are written",
      async () => {
        const replies = await repliesOf(node, (name) => ["SET", name, String(round)]);
        expect(replies.filter((reply) => reply !== "OK")).toEqual([]);
        return replies.length === NAMES.length;
      },
      WAIT_MS,
    );
  }

  async function readsAll(node: ClusterNode): Promise<boolean> {
    const replies = await repliesOf(node, (name) => ["GET", name]);
    expect(replies.filter((reply) => reply !== String(round))).toEqual([]);
    return replies.length === NAMES.length;
  }

  async function startAndRecover(): Promise<void> {
    for (const node of members) if (!node.alive) node.spawn();
    const recovered = async (node: ClusterNode): Promise<boolean> => {
      const status = (await readsAll(node)) ? await statusOf(node) : null;
      return status?.mode === "voter" && status.loss.restoring === false;
    };
    await until(
      "all nodes vote for all keys",
      async () => (await Promise.all(members.map(recovered))).every(Boolean),
      WAIT_MS,
    );
  }

  /** n1 and n2 run, and have both lost their data. */
  async function acceptLoss(): Promise<void> {
    for (const node of members) if (!node.alive) node.spawn();
    const needsDecision = async (): Promise<boolean> => {
      const status = await statusOf(n1);
      return status?.state === "serving" && status.verification.found.lostDisks > 0;
    };
    await until("n1 reports the second loss", needsDecision, WAIT_MS);
    expect(await readsAll(n1)).toBe(false);
    await order(cluster, "accept-loss", "n1");
    await startAndRecover();
  }

  function recovers(claim: string, body: () => Promise<void>): void {
    it(claim, async () => {
      onTestFailed(() => console.error(members.map((node) => node.describe()).join("\n")));
      await body();
    });
  }

  beforeAll(async () => {
    cluster = await Cluster.start({ storage: STORAGE, extra: "timeouts: { requestMs: 1000 }" });
    members = cluster.nodes;
    [n1, n2] = [cluster.node(0), cluster.node(1)];
    await writeAll(n1);
    await stop(n1, n2);
    for (const { plan } of [n1, n2]) copyDirectory(plan.dataDir, `${plan.dataDir}.old`);
    await startAndRecover();
    if (shape !== "three nodes") {
      members = [...members, await startSpare(cluster, "n4", "c", STORAGE)];
      await order(cluster, ...(shape === "growth" ? ["add"] : ["replace", "n3"]), "n4", "--wait");
    }
    if (shape === "a replacement") {
      await stop(cluster.node(2));
      members = members.filter(({ alive }) => alive);
    }
  });

  afterAll(async () => {
    await cluster.destroy();
  });

  recovers("a node that was stopped", async () => {
    await stop(n1);
    await writeAll(n2);
    await startAndRecover();
  });

  recovers("the first node on an empty disk", async () => {
    await stop(n1);
    n1.eraseData();
    await startAndRecover();
  });

  recovers("a node on a copy of its first disk", async () => {
    await stop(n2);
    putOldCopyBack(n2);
    await startAndRecover();
  });

  recovers("a node with scattered damage", async () => {
    await stop(n1);
    scatterDamage(n1, 1);
    await startAndRecover();
  });

  recovers("two empty disks, by accept-loss", async () => {
    await stop(n1, n2);
    for (const node of [n1, n2]) node.eraseData();
    await acceptLoss();
  });

  if (!LONG) return;

  recovers("an empty disk and an old copy, by accept-loss", async () => {
    await stop(n1, n2);
    n1.eraseData();
    putOldCopyBack(n2);
    await acceptLoss();
  });

  if (shape !== "growth") return;

  recovers("an old copy stops voting in all groups when a member of one has noticed it", async () => {
    await stop(n2);
    copyDirectory(n2.plan.dataDir, `${n2.plan.dataDir}.grown`);
    await startAndRecover();
    await stop(n1, n2, cluster.node(2));
    copyDirectory(`${n2.plan.dataDir}.grown`, n2.plan.dataDir);
    const process = n2.spawn();
    const groups = (): number => new Set(process.stderr.match(/group \d+: this disk lost state/g)).size;
    await until("both groups of n2 have lost state", () => groups() === 2, WAIT_MS);
    await startAndRecover();
  });

  recovers("two copies from before the growth stop serving when only the added node reaches them", async () => {
    await stop(n1, n2, cluster.node(2));
    for (const node of [n1, n2]) {
      putOldCopyBack(node);
      const process = node.spawn();
      await until("the node doubts its disk", () => process.stderr.includes("n4 has a newer cluster map"), WAIT_MS);
      expect(await statusOf(node)).toMatchObject({ mode: "learner" });
    }
    expect(await repliesOf(n1, (name) => ["GET", name])).toEqual([]);
    await acceptLoss();
  });

  // The last test: it ends the grown cluster.
  recovers("a cluster that was created again ignores a member's disk from the earlier one", async () => {
    await stop(...members);
    members = members.slice(0, 3);
    copyDirectory(n2.plan.dataDir, `${n2.plan.dataDir}.old`);
    for (const node of members) node.eraseData();
    const [first] = members.map((node) => node.spawn());
    for (const node of members) await writeAll(node);
    await stop(n2);
    putOldCopyBack(n2);
    n2.spawn();
    await until("n1 reports the map", () => first?.stderr.includes("n2 has a newer cluster map") === true, WAIT_MS);
    await until("n1 reads all keys", () => readsAll(n1), WAIT_MS);
  });
});

it("a smaller store joins only if all values fit, and then limits the values of all nodes", {
  tags: "long",
}, async () => {
  const cluster = await Cluster.start({ storage: "{ size: 256MiB }" });
  const n1 = cluster.node(0);
  await startSpare(cluster, "n4", "c", STORAGE);
  const large = ["SET", "large", "v".repeat(300_000)];
  try {
    await n1.ask(large);
    for (const words of [["add"], ["replace", "n3"]]) {
      await until(
        "n4 is refused for its size",
        async () => {
          const run = await runCommand(["cluster", ...words, "n4", "--config", n1.plan.configFile], cluster.dir);
          expect(run.exitCode).not.toBe(0);
          return /store of n4 is too small .* at least 75MiB/.test(run.stderr);
        },
        WAIT_MS,
      );
    }
    await n1.ask(["DEL", "large"]);
    await order(cluster, "replace", "n3", "n4", "--wait");
    await expect(n1.ask(large)).rejects.toThrow(/131072/);
  } finally {
    await cluster.destroy();
  }
});
