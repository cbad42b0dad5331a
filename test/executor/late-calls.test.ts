/** Goal: a call that runs out of time names a lack of space, if there was one (D12). Method: simulated nodes. */
import { expect, it, onTestFinished, vi } from "vitest";
import { userKey } from "../../src/base/key.js";
import type { CallOutcome } from "../../src/executor/call.js";
import { Replica } from "../../src/replica/replica.js";
import type { Keyspace } from "../../src/values/keyspace.js";
import { Scene, text } from "./transactions/scene.js";

it.each([
  ["DISKFULL", Infinity],
  ["BUSY", 0],
])("a call whose attempts all lose gets %s, if writes have waited for space until tick %d", (code, untilTick) => {
  const scene = new Scene();
  scene.change(1, { a: text("old"), b: text("old") });
  const { commits, executor } = scene.node(1);
  const keys = ["a", "b"].map(userKey);
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Replica.prototype, "awaitedSpaceTick", "get").mockReturnValue(untilTick);
  vi.spyOn(commits, "commit").mockImplementation((_branches, _sinceMs, _deadlineTick, done) => {
    scene.cluster.time.after(200_000, () => done({ status: "lost", keys: [] }));
  });
  const run = (keyspace: Keyspace) =>
    keys.map((key) => keyspace.apply(key, { kind: "append", value: Buffer.from("!"), maxBytes: 9 }));
  const outcome = scene.answer<CallOutcome>((done) => executor.submit({ keys, access: "write", run }, done));
  expect([outcome, scene.get(2, "a")]).toMatchObject([{ status: "not-applied", code }, "old"]);
});
