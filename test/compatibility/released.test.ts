// Goal: programs of earlier releases keep working, and their data open completely. The folder released/ contains
// volumes written by each release (closed, and killed during writes), and the names that its users rely on.
// write-volumes.mjs created them.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Cluster } from "ioredis";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openStore } from "../../src/kv/storage.js";
import { startCommand } from "../support/cluster.mjs";
import { surfaceOf } from "./surface.mjs";
import { freePort, killAll, until } from "../support/processes.mjs";
import { directoryOfFile } from "../support/temporary-directory.js";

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
  readonly surface: Surface;
}

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const RELEASED = fileURLToPath(new URL("released/", import.meta.url));
const releases = readdirSync(RELEASED)
  .filter((file) => file.endsWith(".json"))
  .map((file) => file.slice(0, -".json".length));

const work = directoryOfFile();
afterAll(killAll); // processes of a test that timed out

function unpack(archive: string): string {
  const folder = join(work, archive);
  mkdirSync(folder);
  const tar = spawnSync("tar", ["-xzf", join(RELEASED, `${archive}.tar.gz`), "-C", folder], { encoding: "utf8" });
  expect(tar.stderr).toBe("");
  return folder;
}

function hashOf(value: Uint8Array | null): string {
  return value === null ? "absent" : createHash("sha256").update(value).digest("hex").slice(0, 16);
}

/** npm runs this script itself, and users do not. The package contains the result. */
function isHook(kind: string, name: string): boolean {
  return kind === "scripts" && name === "install";
}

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
      rmSync(folder, { recursive: true });
    }
  });

  for (const { nodes, keys } of release.clusters) {
    it(`a killed cluster of ${nodes} nodes starts with larger stores and serves every key`, {
      tags: nodes > 3 ? "slow" : [],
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
          Promise.all(keys.map(([key]) => client.exists(key))).then(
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

  describe("names that users rely on", () => {
    let surface: Surface = {};
    beforeAll(async () => {
      surface = await surfaceOf(ROOT);
    }); // a process per command for its flags, and one node

    it.each(Object.keys(release.surface))("%s all exist", (kind) => {
      const present = new Set(surface[kind]);
      const missing = release.surface[kind]?.filter((one) => !present.has(one) && !isHook(kind, one));
      expect(missing).toEqual([]);
    });
  });
});
