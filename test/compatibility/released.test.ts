// Goal: the data of all releases open completely, and programs of the previous one keep working. The folder released/
// contains volumes written by each release (closed, and killed during writes), and the names that users of the previous
// one rely on. write-volumes.mjs created them.
import { createHash } from "node:crypto";
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "ioredis";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { openStore } from "../../src/api/storage.ts";
import { PROTOCOL_VERSION, RELEASES } from "../../src/base/levels.ts";
import { openNode } from "../../src/index.ts";
import { COMMAND } from "../support/built.mjs";
import { Cluster as Nodes, LONG, runCommand, startCommand } from "../support/cluster.mjs";
import {
  elementOf,
  logNodeOptions,
  PATIENT,
  readCounts,
  readLogs,
  repliesTo,
  storageFor,
  unfinishedAt,
} from "./contents.mjs";
import { PREVIOUS, RELEASED, releasesWith, ROOT, unpack } from "./recorded.ts";
import { surfaceOf } from "./surface.mjs";
import { freePort, killAll, until } from "../support/processes.mjs";
import { directoryOfFile } from "../support/temporary-directory.ts";

type Surface = Readonly<Record<string, readonly string[]>>;

interface Release {
  /** Key in base64, hash of the value. */
  readonly closed: readonly (readonly [string, string])[];
  readonly killed: readonly (readonly [string, string])[];
  readonly clusters: readonly {
    readonly nodes: number;
    /** Key, version, hash of the value (null: absent), expiry in ms since 1970 (-1: none, -2: absent). */
    readonly keys: readonly (readonly [string, number, string | null, number])[];
  }[];
  /** Version 0.3.0 and later; see contents.mjs. */
  readonly structures?: readonly {
    readonly workers: number;
    readonly replies: object;
    readonly acknowledged: readonly number[];
  }[];
  readonly logs?: object;
  /** Only in the previous release. */
  readonly surface?: Surface;
}

const releases = releasesWith("store-closed");

const work = directoryOfFile();
afterAll(killAll); // processes of a test that timed out

function hashOf(value: Uint8Array | null): string {
  return value === null ? "absent" : createHash("sha256").update(value).digest("hex").slice(0, 16);
}

/** Names of the previous release that the changelog tells users to give up. */
const REMOVED: Readonly<Record<string, RegExp>> = { scripts: /^(sim:versions|bench:(import|moves|start))$/ };

/** That of this checkout. It takes a process for each command, so all kinds share it. */
let surface: Promise<Surface> | undefined;

it("the list of releases ends with this program, and all earlier ones are recorded", async () => {
  const versions = RELEASES.map(({ version }) => version);
  expect((await runCommand(["--version"], work)).stdout.trim()).toBe(versions.at(-1));
  expect(RELEASES.at(-1)?.protocol).toBeGreaterThanOrEqual(PROTOCOL_VERSION);
  expect(releases.slice(0, 9)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9].map((minor) => `0.${minor}.0`));
  expect(releases).toContain(PREVIOUS);
});

describe.each(releases)("data and programs of %s", (name) => {
  const release = JSON.parse(readFileSync(join(RELEASED, `${name}.json`), "utf8")) as Release;

  it.each([
    ["closed", "16MiB"],
    ["killed", "16MiB"],
    ["killed", "100MiB"], // the store grows
  ] as const)("a store that was %s opens with every key and value in %s", async (end, size) => {
    const folder = unpack(`${name}-store-${end}`);
    const store = await openStore({ path: [join(folder, "a"), join(folder, "b")], size });
    try {
      expect(store.stats().space.limitBytes).toBe(parseInt(size) * 2 ** 20);
      const found: [string, string][] = [];
      for await (const { key, value } of store.entries()) {
        // The process was killed during this write, so both outcomes are correct.
        if (Buffer.from(key).toString() === "late") continue;
        found.push([Buffer.from(key).toString("base64"), hashOf(value)]);
      }
      expect(found.sort()).toEqual(release[end]);
      await store.put("after", "the upgrade");
      expect(await store.get("after")).not.toBeNull();
    } finally {
      await store.close();
    }
  });

  for (const { nodes, keys } of release.clusters) {
    if (nodes > 3 && name !== releases[0] && !LONG) continue; // the workers of the last release form groups too
    it(`a killed cluster of ${nodes} nodes starts with larger stores and serves every key`, {
      tags: nodes > 3 || name !== releases.at(-1) ? "slow" : [],
    }, async () => {
      const folder = unpack(`${name}-cluster-${String(nodes)}`);
      const basePort = await freePort();
      const words = `cluster up --nodes ${nodes} --dir ${folder} --base-port ${basePort} --size 64MiB`;
      const cluster = startCommand(words.split(" "), work);
      const client = new Cluster([{ host: "127.0.0.1", port: basePort + 1 }], {
        clusterRetryStrategy: () => 100,
      });
      client.on("error", () => undefined); // the nodes are still starting
      try {
        const isServing = (): Promise<boolean> =>
          client
            .exists("-")
            .then(() => Promise.all(keys.map(([key]) => client.exists(key))))
            .then(
              () => true,
              () => false,
            );
        await until("the cluster serves", isServing, 240_000, () => cluster.stdout + cluster.stderr);
        const found = [];
        for (const [key] of keys) {
          const [version, value] = ((await client.callBuffer("vget", key)) as [number, Buffer] | null) ?? [0, null];
          found.push([key, version, value === null ? null : hashOf(value), await client.pexpiretime(key)]);
        }
        expect(found).toEqual(keys);
      } finally {
        client.disconnect();
        await cluster.end("SIGTERM");
      }
    });
  }

  for (const { workers, replies, acknowledged } of release.structures ?? []) {
    if (workers > 1 && name !== releases.at(-1) && !LONG) continue;
    it(`structures, users, functions and unfinished transactions of ${workers} workers per machine are whole`, {
      tags: "slow",
    }, async () => {
      const folder = unpack(`${name}-structures-${workers}`);
      const cluster = await Nodes.plan({ workers, storage: storageFor(workers), extra: PATIENT });
      onTestFinished(() => cluster.destroy());
      for (const { plan } of cluster.nodes) renameSync(join(folder, plan.id), plan.dataDir);
      // A node without a majority cannot end its commits.
      cluster.node(0).spawn();
      await until("the node finds its unfinished commits", async () => (await unfinishedAt(cluster.node(0))) > 0);
      await cluster.startAll();
      await cluster.allServing();
      for (const node of cluster.nodes) expect(await repliesTo(node, Object.keys(replies))).toEqual(replies);
      for (const [writer, least] of acknowledged.entries()) {
        const counts = await readCounts(cluster.node(writer % 3), writer);
        expect([least, least + 1].map((count) => [count, count, count])).toContainEqual(counts);
      }
      for (const node of cluster.nodes) await until("all commits end", async () => (await unfinishedAt(node)) === 0);

      expect(await cluster.node(1).ask(["HSET", "hash:large", "new", "field"])).toBe(1);
      expect(await cluster.node(2).ask(["DEL", "list:large", "stream:large"])).toBe(2);
      await cluster.node(2).ask(["DEL", "shop:bits"]);
      await cluster.node(2).ask(["FUNCTION", "FLUSH"]);
      const restore = await runCommand(
        ["restore", "--config", "n1.yaml", "--from", join(folder, "backup"), "--replace", "--keep-extra"],
        cluster.dir,
      );
      expect(restore.exitCode, restore.stderr).toBe(0);
      expect(await repliesTo(cluster.node(0), Object.keys(replies))).toEqual(replies);
    });
  }

  if (release.logs !== undefined) {
    it("logs keep their entries, snapshots and request ids", async () => {
      const node = await openNode(await logNodeOptions(unpack(`${name}-logs`)));
      onTestFinished(() => node.close());
      expect(await readLogs(node)).toEqual(release.logs);
      expect(await node.logs.append("long", elementOf(150), { requestId: "request-150" })).toBe(150);
      expect(await node.logs.append("long", "new")).toBe(201);
    });
  }

  it.each(Object.keys(release.surface ?? {}))("all names of its %s exist", { tags: "slow" }, async (kind) => {
    const present = new Set((await (surface ??= surfaceOf(ROOT, COMMAND)))[kind]);
    // A command of arity N may have gained optional arguments, which makes its arity -N.
    const exists = (one: string): boolean => present.has(one) || present.has(one.replace(/ (?=\d+$)/, " -"));
    const missing = release.surface?.[kind]?.filter((one) => !exists(one) && REMOVED[kind]?.test(one) !== true);
    expect(missing).toEqual([]);
  });
});
