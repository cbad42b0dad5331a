// Goal: a backup has all of a flush or nothing of it (E7). Method: the flush comes when the first keys are saved.
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { BackupCalls } from "../../src/services/backup/calls.js";
import { OK } from "../server/sessions.js";
import { temporaryDirectory } from "../support/temporary-directory.js";
import { backup, restore } from "./commands.js";
import { contentsOf } from "./contents.js";
import { TestCluster } from "./nodes.js";

it("has no key from before a flush", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  await cluster.fill(
    0,
    Array.from({ length: 300 }, (_, at) => [`k${at}`, "old"]),
  );
  const flush = async (): Promise<unknown[]> => [
    await cluster.ask(1, "FLUSHDB"),
    await cluster.ask(1, "MSET", "k1", "new", "k2", "new"),
  ];
  let replies: Promise<unknown[]> | undefined;
  const serve: BackupCalls["serve"] = Reflect.get(BackupCalls.prototype, "serve");
  const spy = vi.spyOn(BackupCalls.prototype, "serve").mockImplementation(async function (this: BackupCalls, ...all) {
    const answer = await serve.apply(this, all);
    if (answer.includes("old")) await (replies ??= flush());
    return answer;
  });
  onTestFinished(() => spy.mockRestore());
  const [target, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  expect(await backup(cluster, to)).toMatchObject({ keys: 2, unreadable: 0 });
  expect(await replies).toEqual([OK, OK]);
  expect(await restore(target, to)).toMatchObject({ code: 0, written: 2 });
  expect(await contentsOf(target.connect(0))).toEqual(await contentsOf(cluster.connect(0)));
});
