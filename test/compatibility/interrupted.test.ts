// Goal: a move or a repair that the last release has begun ends well, whichever nodes are upgraded in its middle.
// Method: real processes of the recorded program and of this one. They fetch so slowly that the work outlasts the upgrade.
import { readFileSync, writeFileSync } from "node:fs";
import { assert, describe, expect, it } from "vitest";
import { parseMap } from "../../src/map/map-text.ts";
import { moveProgress } from "../../src/map/move-progress.ts";
import { MOVED_WITHIN_MS, order } from "../cluster/loads/orders.ts";
import { COMMAND } from "../support/built.mjs";
import { type Cluster, type ClusterNode, runCommand, withCluster } from "../support/cluster.mjs";
import { PATIENT } from "../support/patience.mjs";
import { until } from "../support/processes.mjs";
import { startSpare } from "../support/spare.mjs";
import { hasProgram, PREVIOUS, unpackProgram } from "./recorded.ts";

const STORAGE = "{ size: 64MiB }";
const SLOWLY = "repair: { keys: 1 }";
/** Enough for a stream (P37). */
const KEYS = Array.from({ length: 2500 }, (_, at) => `key:${at}`);
/** Too many for a list without pages. */
const ELEMENTS = Array.from({ length: 300 }, (_, at) => String(at).padEnd(100));
const LISTS = ["a", "b", "c", "d"];

/** What a cluster has acknowledged. */
class Contents {
  readonly #values = new Map<string, string | null>();
  #round = 0;

  async fill(node: ClusterNode): Promise<void> {
    await this.#set(node, KEYS);
    for (const list of LISTS) await node.ask(["RPUSH", list, ...ELEMENTS]);
  }

  /** Overwrites, creates and deletes keys. */
  async change(node: ClusterNode): Promise<void> {
    const some = KEYS.filter((_, at) => at % 100 === this.#round);
    await this.#set(node, [...some, ...some.map((key) => `${key}+`)]);
    await node.insist(["DEL", ...some.slice(10)]);
    for (const key of some.slice(10)) this.#values.set(key, null);
  }

  get count(): number {
    return LISTS.length + [...this.#values.values()].filter((value) => value !== null).length;
  }

  async expectAt(node: ClusterNode): Promise<void> {
    for (const keys of partsOf([...this.#values.keys()]))
      expect(await node.insist(["MGET", ...keys])).toEqual(keys.map((key) => this.#values.get(key)));
    for (const list of LISTS) expect(await node.insist(["LRANGE", list, "0", "-1"])).toEqual(ELEMENTS);
    expect(await node.insist(["DBSIZE"])).toBe(this.count);
  }

  async #set(node: ClusterNode, all: readonly string[]): Promise<void> {
    const valueOf = (key: string): string => `${key} in round ${this.#round}`;
    this.#round++;
    for (const keys of partsOf(all)) await node.insist(["MSET", ...keys.flatMap((key) => [key, valueOf(key)])]);
    for (const key of all) this.#values.set(key, valueOf(key));
  }
}

function partsOf(keys: readonly string[]): string[][] {
  return Array.from({ length: Math.ceil(keys.length / 250) }, (_, at) => keys.slice(250 * at, 250 * (at + 1)));
}

const statusOf = (node: ClusterNode) => node.report(["REPLICA", "STATUS"]);
const keysOf = async (node: ClusterNode): Promise<number> => Number((await statusOf(node)).keys);

async function restart(node: ClusterNode, command = node.command): Promise<void> {
  expect(await node.process?.end("SIGTERM"), node.describe()).toBe(0);
  node.command = command;
  await node.start();
}

/** Upgrades the named nodes while `isUnderWay`, and then lets all fetch at full speed. */
async function interrupt(cluster: Cluster, contents: Contents, names: string, isUnderWay: () => Promise<boolean>) {
  const all = [...cluster.nodes, ...cluster.spares];
  for (const node of all.filter(({ plan }) => names.includes(plan.id))) {
    await restart(node, COMMAND);
    await contents.change(node);
    expect(await isUnderWay(), `after the upgrade of ${node.plan.id}`).toBe(true);
  }
  for (const node of all) {
    writeFileSync(node.plan.configFile, readFileSync(node.plan.configFile, "utf8").replace(SLOWLY, ""));
    await node.kill();
    node.spawn();
  }
  for (const node of all) await node.serving();
}

async function expectEqualCopies(cluster: Cluster): Promise<void> {
  const verify = await runCommand(["verify", "--now", "--config", "n1.yaml"], cluster.dir, MOVED_WITHIN_MS);
  expect(verify.exitCode, verify.stdout + verify.stderr).toBe(0);
}

function withOldCluster(body: (cluster: Cluster, contents: Contents) => Promise<void>): Promise<void> {
  const options = { command: unpackProgram(), storage: STORAGE, extra: `${PATIENT}\n${SLOWLY}` };
  return withCluster(options, async (cluster) => {
    const contents = new Contents();
    await contents.fill(cluster.node(0));
    await body(cluster, contents);
  });
}

describe.runIf(hasProgram)(`an upgrade from ${PREVIOUS}`, { tags: "long", timeout: 900_000 }, () => {
  it.each(["n1 n2 n3 n4", "n1 n4", "n2 n3"])("of %s in the middle of a move to n4", (names) =>
    withOldCluster(async (cluster, contents) => {
      const n4 = await startSpare(cluster, "n4", "a", STORAGE, `${PATIENT}\n${SLOWLY}`);
      await order(cluster, "add", "n4");
      const written = async (): Promise<number> => Number((await cluster.node(1).info()).get("records_written"));
      await until("the copy begins", async () =>
        JSON.stringify(await cluster.node(0).report(["REPLICA", "MAP"])).includes('"copy"'),
      );
      const before = await written();
      await until("keys are copied", async () => (await written()) > before + 3);
      const progress = async () => {
        const map = parseMap(JSON.stringify(await cluster.node(1).report(["REPLICA", "MAP"])));
        assert(map !== null);
        return moveProgress(map);
      };
      await interrupt(cluster, contents, names, async () => (await progress()).slotsLeft > 0);
      for (let last = await progress(); !last.isDone; last = await progress()) {
        const { text } = last;
        await until(`the move goes on after: ${text}`, async () => (await progress()).text !== text, MOVED_WITHIN_MS);
      }
      for (const node of [cluster.node(1), n4]) await contents.expectAt(node);
      // n1 and n4 share a zone, so each key is at one of them.
      await until("n1 has dropped what n4 holds", async () => {
        const [kept, moved] = [await keysOf(cluster.node(0)), await keysOf(n4)];
        return kept + moved === contents.count && Math.min(kept, moved) > contents.count / 3;
      });
      await expectEqualCopies(cluster);
    }),
  );

  it.each(["n1 n2 n3", "n3", "n1 n2", "n1 n3"])("of %s in the middle of the repair of n3", (names) =>
    withOldCluster(async (cluster, contents) => {
      const n3 = cluster.node(2);
      await n3.kill();
      n3.eraseData();
      await n3.start();
      await until("n3 has restored keys", async () => (await statusOf(n3)).loss.keysRestored > 1);
      await interrupt(cluster, contents, names, async () => (await keysOf(n3)) < contents.count / 2);
      await until("n3 votes with all keys", async () => {
        const { mode, loss, keys } = await statusOf(n3);
        return mode === "voter" && !loss.restoring && keys === contents.count;
      });
      await expectEqualCopies(cluster);
      await cluster.node(0).kill();
      await contents.expectAt(n3);
    }),
  );
});
