// Goal: six nodes in groups of three. If one is killed under load, only the requests that it was processing fail at the
// first attempt. At least four other nodes take over its share, and no acknowledged write is lost. On an empty disk,
// the node gets its data back in all of its groups, and then another node may die. Method: real processes, and clients
// that know the slots. Each request goes to the node that is listed first, and the result of each first attempt is
// recorded.
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { runCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { RespFailure } from "../support/resp.mjs";
import { CALLERS, type FirstFailure, listed, listedEvenly, lost, SlotLoad } from "./loads/slot-load.ts";
import { PATIENT } from "../support/patience.mjs";

const NODES = 6;
const DEAD = 0;
/** On a busy machine, a node can be judged late. It then passes its writes on to another member of their group (S3). */
const PASSED_TO_DEAD = new RegExp(`^UNKNOWN no answer from .*\\bn${DEAD + 1}\\b`);

describe("six nodes in groups of three", { tags: "slow" }, () => {
  it("continue when one is killed, with its share on at least four others, and restore its data", {
    tags: "slow",
  }, async () => {
    await withCluster({ nodes: NODES, extra: `repair: { verifySeconds: 1 }\n${PATIENT}` }, async (cluster) => {
      const bySlot = await listedEvenly(cluster, 1);
      for (const nodes of bySlot) expect(new Set(nodes.map((node) => node % 3)), "a node of each zone").toHaveLength(3);
      const load = new SlotLoad(cluster, bySlot, DEAD);
      load.start();
      await load.until("it takes its share", () => (load.takenOver.get(DEAD) ?? 0) > 50);
      const before = new Map(load.takenOver);
      await cluster.node(DEAD).kill();
      const sharesNow = () =>
        [...load.takenOver]
          .map(([node, count]) => ({ node: `n${String(node + 1)}`, count: count - (before.get(node) ?? 0) }))
          .filter(({ node }) => node !== `n${String(DEAD + 1)}`);
      await load.until("the others take over", () => sharesNow().reduce((sum, { count }) => sum + count, 0) > 200);
      await load.stop();

      const shares = sharesNow();
      const total = shares.reduce((sum, { count }) => sum + count, 0);
      console.log(
        `${String(load.firstAttempts)} first attempts, ${String(load.failures.length)} failed; ` +
          `in the place of the dead node: ${shares.map(({ node, count }) => `${node} ${String(count)}`).join(", ")}`,
      );
      // Only requests that were in progress at the dead node have failed. There is at most one per client.
      const wasAtDead = ({ node, why }: FirstFailure) => (node === DEAD ? why === "lost" : PASSED_TO_DEAD.test(why));
      expect(load.failures.filter((failure) => !wasAtDead(failure))).toEqual([]);
      expect(load.failures.length).toBeLessThanOrEqual(CALLERS);
      expect(shares.filter(({ count }) => count > total / 10).length).toBeGreaterThanOrEqual(4);
      expect(await lost(cluster, bySlot, load.acknowledged)).toEqual([]);

      // All nodes redirect clients correctly, also one without a connection to the dead node.
      await until("n4, which shares no group with it, no longer names the dead node as a master", async () =>
        (await listed(cluster, 3)).every((nodes) => nodes[0] !== DEAD),
      );

      await until("at least four nodes are the masters of its slots", async () => {
        const heirs = (await listed(cluster, 3)).filter((_, slot) => bySlot[slot]?.[0] === DEAD);
        return new Set(heirs.map(([master]) => master)).size >= 4;
      });

      const { dataDir } = cluster.node(DEAD).plan;
      rmSync(dataDir, { recursive: true });
      await cluster.node(DEAD).start();
      expect(existsSync(dataDir)).toBe(true);
      await until("the emptied node votes for all keys", async () => {
        const { mode, loss } = await cluster.node(DEAD).report(["REPLICA", "STATUS"]);
        return mode === "voter" && loss.number > 0 && !loss.open && !loss.restoring;
      });
      expect(await cluster.node(DEAD).report(["REPLICA", "VERIFY"])).toMatchObject({
        behind: 0,
        diverged: 0,
        learners: 0,
        buckets: 4 * 65_536,
      });
      await cluster.node(4).kill();
      expect(await lost(cluster, bySlot, load.acknowledged)).toEqual([]);
      const again = new SlotLoad(cluster, bySlot);
      again.start();
      await again.further(100);
      await again.stop();
      expect(again.failures).toEqual([]);
    });
  });

  it("redirect cluster clients, and serve every key to clients that know a single node", { tags: "long" }, async () => {
    await withCluster({ nodes: NODES }, async (cluster) => {
      const slot = slotOfKey(Buffer.from("foo"));
      for (const [i, node] of cluster.nodes.entries()) {
        const client = await node.connect();
        const bySlot = await listed(cluster, i);
        await client.must("CLUSTER", "SLOTS");
        const members = bySlot[slot] ?? [];
        if (members.includes(i)) expect(await client.must("SET", "foo", String(i))).toBe("OK");
        else {
          const movedTo = (to: number): string => `MOVED ${String(slot)} 127.0.0.1:${cluster.node(to).plan.clientPort}`;
          // The order of the members changes as they report that they are ready or slow.
          await until("the redirection names the node that is listed first", async () => {
            const first = (await listed(cluster, i))[slot]?.[0] ?? -1;
            const answer = await client.call(["SET", "foo", String(i)]);
            if (answer.status !== "reply") throw new Error(answer.status);
            const message = answer.value instanceof RespFailure ? answer.value.message : answer.value;
            expect(members.map(movedTo)).toContain(message);
            return message === movedTo(first);
          });
        }
        const many = await client.call(["MGET", "a", "b", "c", "d", "e", "f"]);
        expect(many).toMatchObject({ value: { prefix: "CROSSSLOT" } });
        // In a transaction, the command is rejected when it is queued.
        expect(await client.must("MULTI")).toBe("OK");
        const queued = await client.call(["GET", "foo"]);
        const ended = await client.call(["EXEC"]);
        if (bySlot[slot]?.includes(i) === true) expect(queued).toMatchObject({ value: "QUEUED" });
        else {
          expect(queued).toMatchObject({ value: { prefix: "MOVED" } });
          expect(ended).toMatchObject({ value: { prefix: "EXECABORT" } });
        }
        client.close();
      }

      const names = Array.from({ length: 40 }, (_, i) => `plain:${String(i)}`);
      for (const node of cluster.nodes) {
        const client = await node.connect();
        for (const name of names) expect(Number(await client.must("INCR", name))).toBeGreaterThan(0);
        expect(await client.must("MSET", "a", "1", "b", "2", "c", "3", "d", "4")).toBe("OK");
        expect(await client.must("MGET", "a", "b", "c", "d")).toEqual(["1", "2", "3", "4"]);
        // Commands on one key take effect in their order.
        const replies = Promise.all([client.must("SET", "foo", "x"), client.must("APPEND", "foo", "y")]);
        expect([await replies, await client.must("GET", "foo")]).toEqual([["OK", 2], "xy"]);
        expect(await client.must("MULTI")).toBe("OK");
        expect(await client.must("INCR", "n")).toBe("QUEUED");
        expect(await client.must("EXEC")).toEqual([expect.any(Number)]);
        client.close();
      }
      await cluster.node(DEAD).kill();
      const client = await cluster.node(3).connect();
      for (const name of names) expect(await client.must("GET", name)).toBe(String(NODES));
      for (const name of names) expect(await client.must("INCR", name)).toBe(NODES + 1);
      client.close();
    });
  });

  it("keep their placement: a node configured with other zones does not start", { tags: "long" }, async () => {
    await withCluster({ nodes: NODES }, async (cluster) => {
      const node = cluster.node(2);
      await node.process?.end("SIGTERM");
      const { configFile } = node.plan;
      const swapped = readFileSync(configFile, "utf8")
        .replace(/( n1: .*zone: )a/, "$1b")
        .replace(/( n2: .*zone: )b/, "$1a");
      const other = join(cluster.dir, "other-zones.yaml");
      writeFileSync(other, swapped);
      const run = await runCommand(["server", "--config", other], cluster.dir);
      expect([run.exitCode, run.stderr]).toEqual([3, expect.stringContaining("another placement of slots")]);
      await node.start();
    });
  });
});
