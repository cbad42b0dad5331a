// Goal: a job writes its strings whatever the keys hold and however often clients change them, and never too late (W2, P12).
// Method: restores into real nodes.
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { GUARDS } from "../../../src/backup/cluster/calls.ts";
import { KeyBatches } from "../../../src/backup/restore/key-batches.ts";
import { userKey } from "../../../src/base/key.ts";
import { Executor } from "../../../src/executor/executor.ts";
import { Node } from "../../../src/node/node.ts";
import { BackupCalls } from "../../../src/services/backup/calls.ts";
import { letClientsIn } from "../../../src/tools/transfer/backup/cluster-restore.ts";
import { PATIENT } from "../../api/real-nodes.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup, restore } from "../commands.ts";
import { Printed, TestCluster } from "../nodes.ts";

async function saved(keys: readonly string[], settings: object = {}) {
  const cluster = await TestCluster.start(1, { settings });
  const client = cluster.connect(0);
  const from = join(temporaryDirectory(), "backup");
  await client.must("MSET", ...keys.flatMap((key) => [key, "saved"]));
  await backup(cluster, from);
  return { cluster, client, from };
}

/** Runs `change` after the node has loaded the stamps of a request, and before it commits. */
function beforeEachCommit(change: () => Promise<unknown>): void {
  const { submit } = Executor.prototype;
  const spy = vi.spyOn(Executor.prototype, "submit");
  onTestFinished(() => spy.mockRestore());
  let isChanging = false;
  spy.mockImplementation(function (this: Executor, call, done) {
    if (isChanging || call.access !== "write" || !call.keys.includes(userKey("hot")))
      return submit.call(this, call, done);
    isChanging = true;
    void change().then(() => {
      isChanging = false;
      submit.call(this, call, done);
    });
    return { isWaiting: false, losses: 0, cancel: () => undefined, withdraw: () => undefined };
  });
}

describe("a restore", { tags: "slow" }, () => {
  it("replaces a string that a client keeps changing", async () => {
    const { cluster, client, from } = await saved(["hot"]);
    await client.must("SET", "hot", "spoiled");
    beforeEachCommit(() => client.must("APPEND", "hot", "!"));
    expect(await restore(cluster, from, { policy: "replace", exclusive: false })).toMatchObject({
      code: 0,
      written: 1,
    });
  });

  it("does not replace it once its right has ended", async () => {
    const { cluster, client, from } = await saved(["hot"]);
    await client.must("SET", "hot", "spoiled");
    let commits = 0;
    beforeEachCommit(async () => {
      if (++commits === GUARDS.length) await letClientsIn({ config: cluster.config }, new Printed());
      await client.must("SET", "hot", "newer");
    });
    await expect(restore(cluster, from, { policy: "replace", exclusive: false })).rejects.toThrow(
      "writes nothing more",
    );
    expect(await client.must("GET", "hot")).toBe("newer");
  });

  it("replaces strings that together exceed the limit of a call", async () => {
    const keys = Array.from({ length: 40 }, (_, at) => `key ${at}`);
    const { cluster, client, from } = await saved(keys, { limits: { maxCallSize: "1MiB" } });
    for (const key of keys) await client.must("SET", key, "x".repeat(100_000));
    expect(await restore(cluster, from, { policy: "replace" })).toMatchObject({ code: 0, written: keys.length });
  });

  it("repeats a write that a stalled node has refused as too old", async () => {
    const { cluster, client, from } = await saved(["key"]);
    await client.must("DEL", "key");
    const serve = vi.spyOn(BackupCalls.prototype, "serve");
    const stall = vi.spyOn(Node.prototype, "refusalOfInput");
    const { write } = KeyBatches.prototype;
    const writes = vi.spyOn(KeyBatches.prototype, "write").mockImplementation(function (this: KeyBatches, ...all) {
      stall.mockReturnValue({ code: "BUSY", message: "too old" });
      return write.apply(this, all);
    });
    onTestFinished(() => [serve, stall, writes].forEach((spy) => spy.mockRestore()));
    const restored = restore(cluster, from);
    const refusals = (): number => stall.mock.results.filter(({ value }) => value !== null).length;
    await expect.poll(refusals, PATIENT).toBeGreaterThan(3);
    expect(serve.mock.calls.map(([{ call }]) => call)).not.toContain("set-all");
    stall.mockRestore();
    expect(await restored).toMatchObject({ code: 0, written: 1 });
  });
});
