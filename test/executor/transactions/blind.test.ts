/** Goal: a key that a run only overwrites costs a joint commit no attempt, and any other key does (T22). Method: simulated nodes. */
import { expect, it, vi } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { CallOutcome } from "../../../src/executor/call.ts";
import type { Keyspace } from "../../../src/values/keyspace.ts";
import { KEEP_EXPIRY, NO_EXPIRY, type Step } from "../../../src/values/operation.ts";
import { Scene, text } from "./scene.ts";

const KEYS = ["a", "b", "c", "d", "shared"].map((name) => userKey(name));
const SHARED = userKey("shared");
const SET = {
  kind: "set",
  value: Buffer.from("mine"),
  expiryMs: NO_EXPIRY,
  condition: { kind: "none" },
  returnOld: false,
} as const;
const applying = (step: Step) => (keyspace: Keyspace) => keyspace.apply(SHARED, step);

it.each([
  ["SET", false, applying(SET)],
  ["GET", true, applying({ kind: "read" })],
  ["SET GET", true, applying({ ...SET, returnOld: true })],
  ["SET XX", true, applying({ ...SET, condition: { kind: "present" } })],
  ["SET KEEPTTL", true, applying({ ...SET, expiryMs: KEEP_EXPIRY })],
  ["SET with its version", true, (keyspace: Keyspace) => [keyspace.apply(SHARED, SET), keyspace.stampOf(SHARED)]],
])("a call that begins to use a key with %s, while another one changes it, runs again: %s", (_, runsAgain, begin) => {
  const scene = new Scene();
  scene.change(1, { shared: text("old") });
  scene.run(20);
  const { commits } = scene.node(2);
  const commit = vi.spyOn(commits, "commit").mockImplementationOnce(() => undefined);
  const outcomes: CallOutcome[] = [];
  let runs = 0;
  const run = (keyspace: Keyspace): void => {
    runs++;
    for (const key of KEYS) {
      if (key === SHARED) begin(keyspace);
      keyspace.apply(key, SET);
    }
  };
  scene.node(2).executor.submit({ keys: KEYS, access: "write", run }, (outcome) => outcomes.push(outcome));
  scene.until(() => commit.mock.calls.length > 0);
  expect(scene.change(1, { shared: text("theirs") }).status).toBe("ok");
  scene.run(20);
  for (const held of commit.mock.calls.slice(0, 1)) commits.commit(...held);
  scene.until(() => outcomes.length > 0);
  expect([outcomes[0]?.status, runs > 1, scene.get(3, "shared")]).toEqual(["ok", runsAgain, "mine"]);
  expect(scene.load(3, ["shared"])[0]?.stamp).toBe(3);
});
