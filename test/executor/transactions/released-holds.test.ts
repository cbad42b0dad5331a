/**
 * Goal: a transaction of 0.10.0 that holds its keys without an intent at its primary key ends like any other (T18).
 * Method: the test sends the writes of such a coordinator to simulated nodes.
 */
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { WriteOutcome } from "../../../src/values/operation.ts";
import { HOLDING, packKeys } from "../../../src/values/transaction-fields.ts";
import { Scene, text } from "./scene.ts";

const GRACE_MS = 200;

/** Places the intent at "b". Returns a function that sends the decision to "a". */
function place(scene: Scene): () => WriteOutcome {
  scene.change(1, { a: text("old"), b: text("old") });
  scene.untilFinished();
  const [a, b] = scene.load(1, ["a", "b"]);
  if (a === undefined || b === undefined) return expect.fail("both keys are loaded");
  const writer = { name: "released", sinceMs: 0 };
  const { stamp, position } = a;
  const transaction = { id: `released1${HOLDING}`, primary: userKey("a"), stamp, position, graceMs: GRACE_MS };
  const next = text("new");
  expect(scene.write(1, "b", { kind: "place", stamp: b.stamp, writer, transaction, next }).status).toBe("ok");
  const keys = packKeys([userKey("b")]);
  return () => scene.write(1, "a", { kind: "commit", writer, transaction, finished: [], keys, next });
}

it("a read waits for its grace period, and then aborts it", () => {
  const scene = new Scene();
  const decide = place(scene);
  const beganMs = scene.nowMs;
  expect(scene.get(3, "b")).toBe("old");
  expect(scene.nowMs - beganMs).toBeGreaterThan(GRACE_MS / 2);
  expect(decide().status).toBe("failed");
  scene.untilFinished();
  expect([scene.get(2, "a"), scene.get(2, "b")]).toEqual(["old", "old"]);
});

it("other nodes finish it after its decision", () => {
  const scene = new Scene();
  expect(place(scene)().status).toBe("ok");
  expect(scene.get(3, "b")).toBe("new");
  scene.untilFinished();
  expect([scene.get(2, "a"), scene.get(2, "b")]).toEqual(["new", "new"]);
});
