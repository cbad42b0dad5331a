// Goal: a backup has every structure as it was at one moment, and only whole transactions; a restore never shows a part of
// a structure. Method: real servers over stores in memory. Changes are placed between the backup's own requests.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type BackupRequest } from "../../src/backup/cluster/calls.ts";
import { Corrections } from "../../src/backup/cluster/corrections.ts";
import { MemberLink } from "../../src/backup/cluster/members.ts";
import { letClientsIn } from "../../src/tools/transfer/backup/cluster-restore.ts";
import { KeyClient } from "../../src/tools/transfer/backup/key-client.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { contentsOf, fillWithAllTypes } from "./contents.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { readManifest } from "../../src/backup/manifest.ts";

const newPath = (): string => join(temporaryDirectory(), "backup");
const ACCOUNTS = Array.from({ length: 60 }, (_, i) => `account${i}`);
const ELEMENTS = Array.from({ length: 700 }, (_, i) => String(i).padEnd(1000));

/** Runs `before` ahead of each request of a backup. */
function beforeRequests(before: (request: BackupRequest) => Promise<unknown>): void {
  const { ask } = MemberLink.prototype;
  const spy = vi.spyOn(MemberLink.prototype, "ask").mockImplementation(async function (this: MemberLink, request) {
    await before(request);
    return ask.call(this, request);
  });
  onTestFinished(() => spy.mockRestore());
}

async function restored(from: string) {
  const target = await TestCluster.start(1);
  const result = await restore(target, from);
  expect(result).toMatchObject({ code: 0, different: 0 });
  return { client: target.connect(0), result };
}

describe("structures", () => {
  it("are restored in all types and sizes, also from an incremental backup", { tags: "slow" }, async () => {
    const [source, full, next] = [await TestCluster.start(3), newPath(), newPath()];
    const client = source.connect(0);
    await fillWithAllTypes(client, 2000);
    expect(await backup(source, full)).toMatchObject({ keys: 16 });
    await client.must("LPOP", "large list");
    await client.must("DEL", "small set");
    expect(await backup(source, next, full)).toMatchObject({ keys: 15 });
    expect([full, next].map((path) => readManifest(path).format)).toEqual([4, 4]);
    const copy = (await restored(next)).client;
    for (const one of [client, copy]) await one.must("RPUSH", "large list", "after");
    expect(await contentsOf(copy)).toEqual(await contentsOf(client));
    expect(await restore(source, full)).toMatchObject({ code: 1, written: 1, different: 1 });
    expect(await restore(source, full, { policy: "replace" })).toMatchObject({ code: 0, written: 1 });
  });

  it("are written and verified together if they are small, and a changed one is found", async () => {
    const [source, target, from] = [await TestCluster.start(1), await TestCluster.start(1), newPath()];
    const [client, copy] = [source.connect(0), target.connect(0)];
    await Promise.all(ACCOUNTS.map((key) => client.must("HSET", key, "owner", key)));
    await backup(source, from);
    const alone = vi.spyOn(KeyClient.prototype, "ask");
    onTestFinished(() => alone.mockRestore());
    expect(await restore(target, from)).toMatchObject({ code: 0, written: ACCOUNTS.length, different: 0 });
    expect(alone).not.toHaveBeenCalled();
    await copy.must("HSET", "account7", "owner", "account8");
    expect(await restore(target, from)).toMatchObject({ code: 1, written: 0, different: 1 });
    expect(await restore(target, from, { policy: "replace" })).toMatchObject({ code: 0, written: 1 });
    expect(await contentsOf(copy)).toEqual(await contentsOf(client));
  });

  it("appear as a whole, also after an interrupted restore", async () => {
    const [source, target, from] = [await TestCluster.start(1), await TestCluster.start(1), newPath()];
    await source.connect(0).must("RPUSH", "list", ...ELEMENTS);
    await backup(source, from);
    const client = target.connect(0);
    const { ask } = KeyClient.prototype;
    const troubles = [() => Promise.reject(new Error("interrupted")), () => target.stop(0).then(() => target.open(0))];
    const spy = vi.spyOn(KeyClient.prototype, "ask").mockImplementation(async function (this: KeyClient, ...all) {
      if (all[1].call === "write" && all[1].part === 2) await troubles.shift()?.();
      return ask.apply(this, all);
    });
    onTestFinished(() => spy.mockRestore());
    await expect(restore(target, from)).rejects.toThrow("interrupted");
    await expect(client.must("GET", "list")).rejects.toThrow("LOADING");
    await letClientsIn({ config: target.config }, new Printed());
    await expect(client.must("GET", "list")).rejects.toThrow(/CORRUPT.*is not finished/);
    expect(await backup(target, newPath())).toMatchObject({ keys: 0 });
    expect(await restore(target, from, { policy: "keep" })).toMatchObject({ code: 0, written: 1, different: 0 });
    expect([troubles, await target.connect(0).must("LRANGE", "list", "0", "-1")]).toEqual([[], ELEMENTS]);
  });
});

it("restores a backup of format 1", async () => {
  const { client } = await restored(fileURLToPath(new URL("format-1", import.meta.url)));
  expect(await contentsOf(client)).toEqual({ "0 greeting": ["hello", -1], "3 lease": ["ann", 4_102_444_800_000] });
});

describe("transactions during a backup", () => {
  /** Each transaction gives all accounts a new common value, and renames a list. */
  async function backUpBetweenTransactions(source: TestCluster, after: (count: number) => Promise<unknown>) {
    await source.connect(0).must("RPUSH", "list0", ...ELEMENTS.slice(0, 20));
    let [count, last] = [0, Promise.resolve()];
    const transact = async (): Promise<void> => {
      const values = ACCOUNTS.flatMap((key) => [key, String(count)]);
      const client = source.connect(0);
      client.send(["MULTI"], ["MSET", ...values], ["RENAME", `list${count}`, `list${++count}`]);
      await client.receiveMany(3);
      await client.must("EXEC");
      await after(count);
    };
    beforeRequests(async (request) => {
      if (request.call === "buckets" && request.page !== null && count < 20) await (last = last.then(transact));
    });
    const to = newPath();
    const { keys } = await backup(source, to);
    const { client } = await restored(to);
    const values = new Set((await client.must("MGET", ...ACCOUNTS)) as string[]).size;
    return { keys, values, lists: ((await client.must("KEYS", "list*")) as string[]).length };
  }
  const WHOLE = { keys: ACCOUNTS.length + 1, values: 1, lists: 1 };

  it("are in it as a whole", { tags: "slow" }, async () => {
    expect(await backUpBetweenTransactions(await TestCluster.start(3), async () => null)).toEqual(WHOLE);
  });

  it("would be torn without the corrections", async () => {
    const spy = vi.spyOn(Corrections.prototype, "settle").mockResolvedValue();
    onTestFinished(() => spy.mockRestore());
    expect((await backUpBetweenTransactions(await TestCluster.start(1), async () => null)).values).toBeGreaterThan(1);
  });

  it("are whole if the node restarts and forgets its notes", async () => {
    const source = await TestCluster.start(1);
    const restart = async (count: number): Promise<void> => {
      if (count !== 20) return;
      await source.stop(0);
      await source.open(0);
      await source.serving(0);
    };
    expect(await backUpBetweenTransactions(source, restart)).toEqual(WHOLE);
  });

  it("do not keep it from ending, in several groups", { tags: "slow" }, async () => {
    const [source, to] = [await TestCluster.start(6), newPath()];
    let [isOver, transfers] = [false, 0];
    const writers = [0, 1, 2, 3].map(async (node) => {
      const client = source.connect(node);
      while (!isOver) {
        const [from = "", into = ""] = [7, 11].map((step) => ACCOUNTS[(step * ++transfers) % ACCOUNTS.length]);
        client.send(["MULTI"], ["DECRBY", from, String(transfers)], ["INCRBY", into, String(transfers)], ["EXEC"]);
        await client.receiveMany(4);
      }
    });
    await until("money has moved", () => transfers > 100);
    await backup(source, to).finally(() => (isOver = true));
    await Promise.all(writers);
    const balances = ((await (await restored(to)).client.must("MGET", ...ACCOUNTS)) as string[]).map(Number);
    expect([balances.some(Boolean), balances.reduce((sum, one) => sum + one)]).toEqual([true, 0]);
  });
});
