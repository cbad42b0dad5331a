/** Goal: a call that runs out of time for lack of space gets a certain outcome, which names that cause (D12). Method: simulated nodes. */
import { expect, it, onTestFinished, vi } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { type CallHandle, type CallOutcome, GIVEN_UP, LATE_FOR_SPACE } from "../../src/executor/call.ts";
import { Loads } from "../../src/executor/loads.ts";
import { TOO_LATE } from "../../src/executor/transactions/request.ts";
import type { CommitOptions } from "../../src/executor/tuning.ts";
import { NO_MEMORY, SHARE_FOR_MERGE } from "../../src/paxos/space/waits.ts";
import { Replica } from "../../src/replica/replica.ts";
import type { Keyspace } from "../../src/values/keyspace.ts";
import { Scene, text } from "./transactions/scene.ts";
import { INTENTS } from "../verification/nodes/transactions/tuning.ts";

const KEYS = ["a", "b"].map(userKey);

/** `hinder` prepares node 1, which then appends to both keys. */
function append(
  hasAwaitedSpace: boolean,
  hinder: (scene: Scene) => void,
  commits: Partial<CommitOptions> = INTENTS,
): [CallOutcome, string | null] {
  const scene = new Scene({ tuning: { requestMs: 1000, commits } });
  scene.change(1, { a: text("old"), b: text("old") });
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Replica.prototype, "awaitedSpaceTick", "get").mockReturnValue(hasAwaitedSpace ? Infinity : 0);
  hinder(scene);
  const run = (keyspace: Keyspace) =>
    KEYS.map((key) => keyspace.apply(key, { kind: "append", value: Buffer.from("!"), maxBytes: 9 }));
  const { executor } = scene.node(1);
  return [scene.answer((done) => executor.submit({ keys: KEYS, access: "write", run }, done)), scene.get(2, "a")];
}

it.each([
  ["writes waited for space", true],
  ["other calls", false],
])("a call whose attempts all lose gets BUSY, with the cause: %s", (cause, hasAwaitedSpace) => {
  const ended = append(hasAwaitedSpace, (scene) => {
    vi.spyOn(scene.node(1).commits, "commit").mockImplementation((_branches, _sinceMs, _deadlineTick, done) => {
      scene.cluster.time.after(200_000, () => done({ status: "lost", keys: [] }));
    });
  });
  expect(ended).toMatchObject([{ status: "not-applied", code: "BUSY" }, "old"]);
  expect(JSON.stringify(ended)).toContain(cause);
});

it.each([
  ["BUSY", true],
  ["NOQUORUM", false],
])("a call that is overdue before its commit gets %s, if writes have waited for space: %s", (code, hasAwaitedSpace) => {
  const ended = append(hasAwaitedSpace, () => {
    vi.spyOn(Loads.prototype, "loadKeys").mockImplementation(() => undefined);
  });
  expect(ended).toMatchObject([{ status: "not-applied", code }, "old"]);
});

it("a call that loses because the full store of another node takes no claim names the lack of space (T16)", () => {
  const ended = append(false, (scene) => {
    const node = scene.node(1);
    const write = node.write.bind(node);
    node.write = (key, operation, sink, tag) =>
      operation.kind === "claim" ? sink.onWrite(tag, NO_MEMORY) : write(key, operation, sink, tag);
    vi.spyOn(node.commits, "commit").mockImplementation((_branches, _sinceMs, _deadlineTick, done) => {
      scene.cluster.time.after(200_000, () => done({ status: "lost", keys: KEYS }));
    });
  });
  expect(ended).toEqual([LATE_FOR_SPACE, "old"]);
});

it.each([TOO_LATE, { status: "not-applied", code: "DISKFULL", message: "full" } as const])(
  "a call that is withdrawn during a commit which ends with $code is given up, so that nobody repeats it (C32)",
  (refusal) => {
    const ended = append(true, (scene) => {
      const submit = vi.spyOn(scene.node(1).executor, "submit");
      vi.spyOn(scene.node(1).commits, "commit").mockImplementation((_branches, _sinceMs, _deadlineTick, done) => {
        scene.cluster.time.after(200_000, () => {
          for (const { value } of submit.mock.results) (value as CallHandle).withdraw();
          done(refusal);
        });
      });
    });
    expect(ended).toEqual([GIVEN_UP, "old"]);
  },
);

it.each([
  ["ok", true],
  ["unknown", false],
])("a call whose decision is late ends as %s, if writes have waited for space: %s", (status, hasAwaitedSpace) => {
  const [outcome] = append(hasAwaitedSpace, (scene) => {
    const node = scene.node(1);
    const write = node.write.bind(node);
    node.write = (...all) =>
      all[1].kind === "commit" ? void scene.cluster.time.after(1_300_000, () => write(...all)) : write(...all);
  });
  expect(outcome.status).toBe(status);
});

it("a staged commit that begins late gets the refusal of a group that has let it wait for space, and no UNKNOWN (D12)", () => {
  const hinder = (scene: Scene): void => {
    const node = scene.node(1);
    const [commit, write] = [node.commits.commit.bind(node.commits), node.write.bind(node)];
    node.commits.commit = (...all) => void scene.cluster.time.after(600_000, () => commit(...all));
    node.write = (key, operation, sink, tag) =>
      operation.kind === "stage"
        ? void scene.cluster.time.after(SHARE_FOR_MERGE * 1_000_000, () => sink.onWrite(tag, NO_MEMORY))
        : write(key, operation, sink, tag);
  };
  expect(append(false, hinder, { ...INTENTS, stagedBytes: 1000 })).toMatchObject([{ status: "not-applied" }, "old"]);
});

it("a node names the lack of space after another one has refused any write of its transactions (D12)", () => {
  let node: ReturnType<Scene["node"]> | undefined;
  append(false, (scene) => {
    node = scene.node(1);
    const write = node.write.bind(node);
    node.write = (key, operation, sink, tag) =>
      operation.kind === "commit" ? sink.onWrite(tag, NO_MEMORY) : write(key, operation, sink, tag);
  });
  expect(node?.commits.lackedSpaceTick).toBeGreaterThan(0);
});
