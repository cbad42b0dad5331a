// Goal: small structures are written in bounded batches, and an outdated copy at the node decides nothing.
import { expect, it, onTestFinished, vi } from "vitest";
import { join } from "node:path";
import { Transactions } from "../../src/executor/transactions/transactions.ts";
import { KeyBatches } from "../../src/backup/restore/key-batches.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { TestCluster } from "./nodes.ts";

it("has few structures under way to one node, and answers each", async () => {
  let [underWay, most] = [0, 0];
  const structures = new KeyBatches({
    job: "job",
    wayOf: () => 0,
    send: async (_first, count) => {
      most = Math.max(most, (underWay += count));
      await new Promise(setImmediate);
      underWay -= count;
      return new Uint8Array(count).fill(1);
    },
  });
  const item = { bucket: 0, database: 0, kind: "hash", version: 0, expiryMs: 0, value: Uint8Array.of(1, 0) } as const;
  const all = Array.from({ length: 1000 }, (_, at) =>
    structures.write({ ...item, key: `k${at}` }, { replaces: false }),
  );
  expect(new Set(await Promise.all(all))).toEqual(new Set(["ok"]));
  expect(most).toBeGreaterThan(100);
  expect(most).toBeLessThanOrEqual(256);
});

it("keeps a key that the node's own copy lacks", { tags: "slow" }, async () => {
  const [cluster, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  await cluster.ask(0, "HSET", "hash", "field", "old");
  await backup(cluster, to);
  await cluster.ask(0, "HSET", "hash", "field", "new");
  const load = Object.getOwnPropertyDescriptor(Transactions.prototype, "load")?.value as Transactions["load"];
  let outdated = 0;
  const spy = vi.spyOn(Transactions.prototype, "load").mockImplementation(function (
    this: Transactions,
    keys,
    how,
    done,
  ) {
    if (how !== "past") return load.call(this, keys, how, done);
    outdated++;
    const absent = { status: "ok", isStrong: false, content: null, stamp: 0, position: 0 } as const;
    return done(
      keys.map(() => absent),
      false,
    );
  });
  onTestFinished(() => spy.mockRestore());
  expect(await restore(cluster, to, { policy: "keep" })).toMatchObject({ written: 0 });
  expect(outdated).toBeGreaterThan(0);
  spy.mockRestore();
  expect(await cluster.ask(0, "HGET", "hash", "field")).toEqual({ bulk: "new" });
});
