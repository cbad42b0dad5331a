// Goal: the completion of a batch counts only for the key instance that wrote it (P2, D14). Method: a simulated replica
// gets one completion after those of later batches, when that instance has ended.
import { expect, it, vi } from "vitest";
import { assert } from "../../../src/base/assert.js";
import { userKey } from "../../../src/base/key.js";
import { codesOf, read, set, started, textOf, write } from "../harness.js";

it("does not count a late completion for a newer instance of the key", () => {
  const cluster = started(1);
  const key = userKey("k");
  cluster.run(500);
  const replica = cluster.node(2);
  assert(replica !== null, "the replica serves");
  const spy = vi.spyOn(replica, "onDurable").mockImplementationOnce(() => undefined);
  for (const value of ["1", "2", "3"]) {
    expect(write(cluster, 0, key, set(value)).status).toBe("ok");
    cluster.run(50);
  }
  cluster.run(3000);
  const [late, ...later] = spy.mock.calls;
  assert(late !== undefined && later.length > 0, "later batches have overtaken the first one");
  cluster.read(2, key, () => undefined); // opens a new instance, which has written nothing
  cluster.run(0.02);
  replica.onDurable(...late);
  expect(textOf(read(cluster, 2, key))).toBe("3");
  expect(codesOf(cluster)).toEqual([]);
});
