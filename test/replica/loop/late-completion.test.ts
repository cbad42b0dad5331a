// Goal: the completion of a batch counts only for the key instance that wrote it (P2, D14). Method: a simulated replica
// gets one completion after those of later batches, when that instance has ended and a new one is open.
import { expect, it, vi } from "vitest";
import { assert } from "../../../src/base/assert.ts";
import { userKey } from "../../../src/base/key.ts";
import { MAX_FLIGHT_BYTES } from "../../../src/replica/fast/headers.ts";
import { codesOf, read, set, started, textOf, write } from "../harness.ts";

// Only groups of three have a fast path.
it.each([3, 5])("does not count a late completion for a newer instance of the key, with %i replicas", (replicas) => {
  const cluster = started(1, { replicas });
  const key = userKey("k");
  cluster.run(500);
  expect(write(cluster, 0, key, set("0")).status).toBe("ok");
  cluster.run(3000);
  const replica = cluster.node(2);
  assert(replica !== null, "the replica serves");
  const spy = vi.spyOn(replica, "onDurable").mockImplementationOnce(() => undefined);
  // The large value turns a flight into an instance.
  for (const value of ["1", "2".repeat(MAX_FLIGHT_BYTES + 1), "3"]) {
    expect(write(cluster, 0, key, set(value)).status).toBe("ok");
    cluster.run(50);
  }
  cluster.run(3000);
  const [late, ...later] = spy.mock.calls;
  assert(late !== undefined && later.length > 0, "later batches have overtaken the first one");
  // A read that waits for answers keeps a new instance open, which has written nothing.
  cluster.network.lag(2, 200_000);
  cluster.read(2, key, () => undefined);
  cluster.run(100);
  replica.onDurable(...late);
  cluster.network.lag(2, 0);
  expect(textOf(read(cluster, 2, key))).toBe("3");
  expect(codesOf(cluster)).toEqual([]);
});
