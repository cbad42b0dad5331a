/**
 * Stores or counts a union, an intersection or a difference of any size, with the same result as algebra.ts. Sets and sorted sets
 * have their members in the order of the same hash, so the operands are merged as they are read.
 */
import { Hash } from "../../../values/structures/hash.ts";
import { type Hashed, hashedOf, memberElement, twinOf } from "../../../values/structures/sorted-set.ts";
import type { Tree } from "../../../values/structures/tree.ts";
import { filtered, mapped, merged, Sorter } from "../../../values/tasks/flows.ts";
import { defineTask } from "../../../values/tasks/task.ts";
import { type Flow, PAUSE, type Steps, type TreeWriter, type Work } from "../../../values/tasks/work.ts";
import { type Aggregate, AGGREGATES, defined } from "./algebra.ts";

export type Operator = "union" | "intersection" | "difference";

export interface Formula {
  readonly operator: Operator;
  readonly aggregate: keyof typeof AGGREGATES;
  /** One for each source. */
  readonly operands: readonly { readonly isSet: boolean; readonly size: number; readonly weight: number }[];
  readonly storesSet: boolean;
}

type Operand = Formula["operands"][number] & { readonly tree: Tree };
/** The new score of a member, given its score in another operand. Undefined drops the member. */
type Join = (total: number, score: number | undefined) => number | undefined;

/** The lookups of one step if each needs a leaf of its own. */
const SCATTERED_LOOKUPS = 64;

/** The number of members that the combination reads or looks up. */
export function workOf(operator: Operator, operands: Formula["operands"]): number {
  const sizes = operands.map(({ size }) => size);
  const most = { union: Infinity, intersection: sizes.reduce((a, b) => Math.min(a, b)), difference: sizes[0] ?? 0 };
  return sizes.reduce((sum, size) => sum + Math.min(size, most[operator]), 0);
}

function membersOf(work: Work, { tree, size, isSet, weight }: Operand, sharers = 1): Flow<Hashed> {
  return mapped(work.read(tree, 0, size, sharers), (element) => {
    const [member, score] = isSet ? [element[0], 1] : hashedOf(element);
    return [member, defined(score * weight)];
  });
}

function* united(flows: readonly Flow<Hashed>[], aggregate: Aggregate): Flow<Hashed> {
  for (const batch of merged(flows)) {
    const totals: [string, number][] = [];
    for (const [member, score] of batch) {
      const last = totals.at(-1);
      if (last?.[0] === member) last[1] = aggregate(last[1], score);
      else totals.push([member, score]);
    }
    yield totals;
  }
}

function lookUp(members: readonly Hashed[], { tree, isSet, weight }: Operand, join: Join): Hashed[] {
  const keys = members.map((member) => (isSet ? member[0] : memberElement(member)[0]));
  tree.need(keys);
  const kept: Hashed[] = [];
  for (const [at, [member, total]] of members.entries()) {
    const value = tree.get(keys[at] ?? "");
    const next = join(total, value === undefined ? value : weight * (isSet ? 1 : hashedOf([member, value])[1]));
    if (next !== undefined) kept.push([member, next]);
  }
  return kept;
}

/** Looks the members of `first` up in operands that are at least as large. */
function* joined(
  work: Work,
  members: Flow<Hashed>,
  first: Operand,
  others: readonly Operand[],
  join: Join,
): Flow<Hashed> {
  for (let batch of members) {
    for (const other of others) {
      const count = Math.max(SCATTERED_LOOKUPS, Math.ceil((work.batchSize * first.size) / other.size));
      const kept: Hashed[][] = [];
      for (let at = 0; at < batch.length; at += count) {
        const some = batch.slice(at, at + count);
        kept.push(yield* work.retry(() => lookUp(some, other, join)));
        yield PAUSE;
      }
      batch = kept.flat();
    }
    yield batch;
  }
}

function combined(work: Work, { operator, aggregate: name, operands }: Formula): Flow<Hashed> {
  const aggregate = AGGREGATES[name];
  const all = operands.map((operand, at) => ({ ...operand, tree: work.source(at) }));
  if (operator !== "difference") all.sort((a, b) => a.size - b.size);
  const flowsOf = (some: readonly Operand[]): Flow<Hashed>[] => {
    const total = some.reduce((sum, { size }) => sum + size, 0);
    return some.map((operand) => membersOf(work, operand, total / Math.max(1, operand.size)));
  };
  const [first, ...others] = all;
  if (operator === "union" || first === undefined) return united(flowsOf(all), aggregate);
  if (operator === "intersection")
    return joined(work, membersOf(work, first), first, others, (total, score) =>
      score === undefined ? score : aggregate(total, score),
    );
  // No score is NaN, so it can mark the members of the smaller operands.
  const marked = flowsOf([first, ...others.filter(({ size }) => size <= first.size)]).map((flow, at) =>
    at === 0 ? flow : mapped(flow, ([member]): Hashed => [member, NaN]),
  );
  const rest = filtered(
    united(marked, () => NaN),
    ([, score]) => !Number.isNaN(score),
  );
  const larger = others.filter(({ size }) => size > first.size);
  return joined(work, rest, first, larger, (total, score) => (score === undefined ? total : undefined));
}

function* writeSet(writer: TreeWriter, members: Flow<Hashed>): Steps {
  for (const batch of members) {
    const set = new Hash(writer.tree);
    for (const [member] of batch) set.append(member, "");
    yield* writer.pause();
  }
}

function* writeSortedSet(writer: TreeWriter, members: Flow<Hashed>, byScore: Sorter): Steps {
  for (const batch of mapped(members, memberElement)) {
    writer.tree.addSorted(batch);
    yield* writer.pause();
    yield* byScore.add(batch.map(twinOf));
  }
  yield* writer.add(byScore.sorted());
}

export const STORE_COMBINATION = defineTask("store a combination", (work, formula: Formula) => {
  const members = combined(work, formula);
  return work.create((writer) =>
    formula.storesSet ? writeSet(writer, members) : writeSortedSet(writer, members, new Sorter(work)),
  );
});

export const COUNT_COMMON = defineTask("count common members", function* (work, operands: Formula["operands"]) {
  let count = 0;
  for (const batch of combined(work, { operator: "intersection", aggregate: "sum", operands, storesSet: false })) {
    count += batch.length;
    yield PAUSE;
  }
  return count;
});
