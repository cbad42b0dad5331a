/**
 * Union, intersection and difference of sets and sorted sets. A member of a set has the score 1. An intersection reads
 * only its smallest operand in full, and a difference no operand that is larger than its first.
 */
import { chunksOf, type Ranked, readEach } from "../../../values/structures/elements.ts";
import type { MemberSet } from "../../../values/structures/set.ts";
import type { Scored, SortedSet } from "../../../values/structures/sorted-set.ts";
import { byteBudget, checkElements } from "../../plans/work-limits.ts";

export type Source = Ranked<Scored> & Pick<SortedSet, "need" | "score">;

export interface Operand {
  readonly source: Source;
  readonly weight: number;
}

export type Aggregate = (total: number, score: number) => number;
export type Combination = (operands: readonly Operand[], aggregate: Aggregate) => readonly Scored[];

const INSTEAD = "SSCAN or ZSCAN";

/** Infinity times zero, and the sum of opposite infinities, count as zero. */
export const defined = (score: number): number => (Number.isNaN(score) ? 0 : score);

export const AGGREGATES = {
  sum: (total, score) => defined(total + score),
  min: (total, score) => (score < total ? score : total),
  max: (total, score) => (score > total ? score : total),
} satisfies Record<string, Aggregate>;

export function sourceOfSet(set: MemberSet): Source {
  return {
    size: set.size,
    range: (from, to) => (to - from === set.size ? set.members() : set.range(from, to)).map((member) => [member, 1]),
    need: (members) => set.need(members),
    score: (member) => (set.has(member) ? 1 : undefined),
  };
}

const whole = (source: Source): readonly Scored[] => source.range(0, source.size);

/** Counts the bytes of members that are about to be used `times` times, and returns the members. */
function memberBudget(): (members: readonly Scored[], times?: number) => readonly Scored[] {
  const spend = byteBudget(INSTEAD);
  return (members, times = 1) => {
    spend(times * members.reduce((sum, [member]) => sum + member.length, 0));
    return members;
  };
}

/** Redis adds scores in this order, which decides how their sum is rounded. */
const smallestFirst = (operands: readonly Operand[]): Operand[] =>
  operands.toSorted((a, b) => a.source.size - b.source.size);

export const union: Combination = (operands, aggregate) => {
  const elements = operands.reduce((sum, { source }) => sum + source.size, 0);
  checkElements(elements, INSTEAD);
  const used = memberBudget();
  const parts = readEach(smallestFirst(operands), ({ source, weight }) => ({ members: used(whole(source)), weight }));
  const totals = new Map<string, number>();
  for (const { members, weight } of parts) {
    for (const [member, score] of members) {
      const total = totals.get(member);
      const weighted = defined(score * weight);
      totals.set(member, total === undefined ? weighted : aggregate(total, weighted));
    }
  }
  return [...totals];
};

/** The candidates that all the operands contain. */
function common(candidates: readonly Scored[], operands: readonly Operand[], aggregate: Aggregate): readonly Scored[] {
  const members = candidates.map(([member]) => member);
  readEach(operands, ({ source }) => source.need(members));
  let kept = candidates;
  for (const { source, weight } of operands) {
    const next: Scored[] = [];
    for (const [member, total] of kept) {
      const score = source.score(member);
      if (score !== undefined) next.push([member, aggregate(total, score * weight)]);
    }
    kept = next;
  }
  return kept;
}

export const intersection: Combination = (operands, aggregate) => {
  const [first, ...others] = smallestFirst(operands);
  if (first === undefined) return [];
  checkElements(first.source.size * Math.max(1, others.length), INSTEAD);
  const candidates = whole(first.source).map(([member, score]): Scored => [member, defined(score * first.weight)]);
  const used = memberBudget();
  return common(used(candidates, others.length), others, aggregate);
};

/** The size of the intersection. It stops counting at `limit`, unless that is 0. */
export function countCommon(operands: readonly Operand[], limit: number): number {
  const [first, ...others] = smallestFirst(operands);
  if (first === undefined || limit === 0) return intersection(operands, AGGREGATES.sum).length;
  const used = memberBudget();
  let [found, examined] = [0, 0];
  for (const chunk of chunksOf(first.source, "forward")) {
    examined += chunk.length * Math.max(1, others.length);
    checkElements(examined, INSTEAD);
    found += common(used(chunk, others.length), others, AGGREGATES.sum).length;
    if (found >= limit) return limit;
  }
  return found;
}

export const difference: Combination = ([first, ...others]) => {
  if (first === undefined) return [];
  const { size } = first.source;
  const lookups = others.reduce((sum, { source }) => sum + Math.min(size, source.size), 0);
  checkElements(Math.max(size, lookups), INSTEAD);
  const used = memberBudget();
  const larger = others.filter(({ source }) => source.size > size);
  const kept = new Map(used(whole(first.source), larger.length));
  const members = [...kept.keys()];
  const unwanted = readEach(others, ({ source }) => {
    if (source.size <= size) return used(whole(source)).map(([member]) => member);
    source.need(members);
    return members.filter((member) => source.score(member) !== undefined);
  });
  for (const part of unwanted) for (const member of part) kept.delete(member);
  return [...kept];
};
