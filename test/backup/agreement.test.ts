// Goal: a backup reads the keys of a bucket from one node only if a majority has the same ones, and notices that also while
// clients write. Method: digests as three nodes report them.
import { expect, it } from "vitest";
import { agreementOf, extend, type Report } from "../../src/backup/cluster/agreement.ts";

const MAJORITY = 2;

/** Reports of several members on the same connections. */
function reports(connections: readonly object[], ...digests: readonly (readonly number[])[]): Report[] {
  return digests.map((all, i) => ({ connection: connections[i] ?? {}, digests: BigUint64Array.from(all.map(BigInt)) }));
}

it("chooses the node with most buckets that a majority has, and adds those that agree later", () => {
  const nodes = [{}, {}, {}];
  const found = agreementOf(reports(nodes, [1, 9, 9, 9], [1, 2, 3, 8], [1, 2, 4, 7]), MAJORITY, 0);
  expect(found.source.connection).toBe(nodes[1]);
  expect(found.isAgreed).toEqual([true, true, false, false]);
  extend(found, reports(nodes, [5, 5, 5, 5], [6, 6, 5, 6], [7, 7, 7, 7]), MAJORITY);
  expect(found.isAgreed).toEqual([true, true, true, false]);
  expect([...found.digests]).toEqual([1n, 2n, 5n, 6n]);
});

it("does not take a node that has started again for the same one", () => {
  const nodes = [{}, {}, {}];
  const found = agreementOf(reports(nodes, [1], [2], [3]), MAJORITY, 0);
  extend(found, reports([{}, {}, {}], [1], [1], [1]), MAJORITY);
  expect(found.isAgreed).toEqual([false]);
});
