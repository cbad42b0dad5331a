// Goal: what the previous release leaves after long use is whole in this version, and beside it: stores that merge has
// turned over, strings that renewals have moved into pages, and the states of verifying jobs. Method: the recorded program writes them.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { COMMAND } from "../support/built.mjs";
import { type Cluster, type ClusterNode, LONG, runCommand, startCommand, withCluster } from "../support/cluster.mjs";
import { PATIENT } from "../support/patience.mjs";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.js";
import { hasProgram, PREVIOUS, unpackProgram } from "./programs.js";

const KEYS = Array.from({ length: 40 }, (_, at) => `key:${at}`);
const YEAR_2200_MS = 7_258_118_400_000;

/** What a cluster has acknowledged. */
class Contents {
  readonly #values = new Map<string, string | null>();
  readonly #expiries = new Map<string, number>();
  #round = 0;

  /** Rewrites keys until the node has merged extents. Each round also leaves a key at rest, which merge must copy. */
  async age(node: ClusterNode): Promise<void> {
    const client = await node.connect();
    await client.must("CLIENT", "ORDER", "KEY");
    const write = (key: string, at: number): Promise<unknown> => {
      const value = (at + this.#round) % 7 === 0 ? null : `${key} ${this.#round};`.repeat(at % 2 === 0 ? 5 : 1500);
      this.#values.set(key, value);
      return value === null ? client.must("DEL", key) : client.must("SET", key, value);
    };
    const before = await countOf(node, "merge_bytes_copied");
    await until("merge has copied records", async () => {
      await Promise.all([`resting:${++this.#round}`, ...KEYS].map(write));
      return (await countOf(node, "merge_bytes_copied")) > before;
    });
    client.close();
  }

  /** Adds a long string, and renews all until the new one has moved into pages (C40). */
  async renew(node: ClusterNode): Promise<void> {
    const name = `session:${++this.#round}`;
    this.#values.set(name, name.repeat(5000));
    this.#expiries.set(name, -1);
    await node.ask(["SET", name, name.repeat(5000)]);
    const before = await countOf(node, "pages_written");
    await until("the string is in pages", async () => {
      const atMs = YEAR_2200_MS + ++this.#round;
      for (const key of this.#expiries.keys()) {
        expect(await node.ask(["PEXPIREAT", key, String(atMs)])).toBe(1);
        this.#expiries.set(key, atMs);
      }
      return (await countOf(node, "pages_written")) > before;
    });
  }

  async append(node: ClusterNode): Promise<void> {
    for (const key of this.#expiries.keys()) {
      await node.ask(["APPEND", key, "!"]);
      this.#values.set(key, `${this.#values.get(key)}!`);
    }
  }

  async expectAt(node: ClusterNode): Promise<void> {
    expect(await node.insist(["MGET", ...this.#values.keys()])).toEqual([...this.#values.values()]);
    for (const [key, atMs] of this.#expiries) {
      expect(await node.insist(["GET", key])).toBe(this.#values.get(key));
      expect(await node.insist(["PEXPIRETIME", key])).toBe(atMs);
    }
  }
}

async function countOf(node: ClusterNode, field: string): Promise<number> {
  return Number((await node.info()).get(field));
}

async function crashInto(node: ClusterNode, command: string): Promise<void> {
  await node.kill();
  node.command = command;
  await node.start();
}

function withOldCluster(nodes: number, body: (cluster: Cluster) => Promise<void>): Promise<void> {
  const command = unpackProgram();
  return withCluster({ nodes, command, storage: "{ size: 16MiB }", extra: PATIENT }, body);
}

describe.runIf(hasProgram)(`after long use of ${PREVIOUS}`, { tags: "slow" }, () => {
  // A single node, because peers would repair what it has lost.
  it("an aged store with renewed strings opens whole, and again after further use", () =>
    withOldCluster(1, async (cluster) => {
      const [node, contents] = [cluster.node(0), new Contents()];
      for (let starts = 0; starts < 2; starts++) {
        await contents.renew(node);
        await contents.age(node);
        await crashInto(node, COMMAND);
        await contents.expectAt(node);
      }
    }));

  it("a half-upgraded cluster renews and changes strings through both releases, and its copies agree", () =>
    withOldCluster(3, async (cluster) => {
      const [newer, older, contents] = [cluster.node(0), cluster.node(1), new Contents()];
      await contents.renew(older);
      await crashInto(newer, COMMAND);
      await cluster.node(2).kill(); // so each majority has both releases
      if (LONG) await contents.age(newer);
      for (const node of [newer, older]) {
        await contents.append(node);
        await contents.renew(node);
      }
      await cluster.node(2).start();
      for (const node of cluster.nodes) await contents.expectAt(node);
      const verify = await runCommand(["verify", "--now", "--config", "n1.yaml"], cluster.dir);
      expect(verify.exitCode, verify.stdout + verify.stderr).toBe(0);
    }));

  it.each([
    "rw=randwrite fsync=8 verify=crc32c",
    "rw=write verify_pattern=0xfeed",
    "rw=randwrite bsrange=4k-16k loops=2 verify=md5",
  ])("the state of a job with %s passes an intact file, and finds a damaged one", async (job) => {
    const dir = temporaryDirectory();
    const run = async (command: string, more: string): Promise<string> => {
      const options = `name=a filename=data size=256k ${job} ${more}`.split(" ").map((word) => `--${word}`);
      const tool = startCommand(["bench", "disk", "--tools=plain", ...options], dir, undefined, [], command);
      return `${await tool.exited} ${tool.stdout}${tool.stderr}`;
    };
    const check = "verify_only verify_state_load=1";
    expect(await run(unpackProgram(), "do_verify=0")).toMatch(/^0 /);
    expect(await run(COMMAND, check)).toMatch(/^0 .*PASSED/s);
    writeFileSync(join(dir, "data"), readFileSync(join(dir, "data")).fill(7, 0, 128 << 10));
    expect(await run(COMMAND, check)).toMatch(/^[1-9] .*FAILED/s);
  });
});
