/** What a node asks the members of a group about their keys, and what they answer. */
import { z } from "zod";
import type { Clock } from "../../base/clock.js";
import { SLOTS } from "../../base/hash-slot.js";
import { DATABASES } from "../../base/key.js";
import type { ListProblem } from "../../executor/lists/list-loads.js";
import type { KnownMap } from "../../node/index.js";
import type { DeadMarks } from "../../replica/gate/dead-marks.js";
import type { MemberPage, MemberRange, MemberTally } from "../../replica/group-names.js";
import type { KeyService } from "../../replica/service.js";
import { LimitError } from "../../values/errors.js";
import { RANKS } from "../../values/key-lists.js";
import type { Admission } from "../common/admission.js";
import type { NodeCalls } from "../common/node-calls.js";
import { keyShape } from "../common/node-message.js";

/** A member examines at most this many names for one answer, so that its clients wait only a millisecond or two. */
export const MOST_NAMES = 1024;

/** The deletion takes longer for a larger database, so lists wait without a time limit (E6). */
export const CLEARING: ListProblem = {
  code: "BUSY",
  message: "the keys of a flush are being deleted, try again later",
};

export interface KeysHost {
  readonly service: KeyService;
  readonly calls: NodeCalls;
  readonly clock: Clock;
  readonly random: () => number;
  readonly admission: Admission;
  readonly layout: KnownMap;
  readonly nodeId: string;
  readonly requestMs: number;
  /** The number of hops to a node. */
  readonly distanceTo: (nodeId: string) => number;
}

export const countShape = z.int().nonnegative();
const numbersShape = z.custom<readonly number[]>((all) => Array.isArray(all) && all.every(Number.isSafeInteger));
/** It lies in no namespace of the store, which begin with a higher byte. */
const boundShape = z.string().refine((bound) => bound.charCodeAt(0) < 0x80);

export const questionShape = z.object({
  group: countShape,
  slots: z.array(z.object({ first: countShape, last: countShape.lt(SLOTS) })).readonly(),
  filter: z.object({
    database: countShape.lt(DATABASES),
    pattern: z.string().optional(),
    type: z.string().optional(),
    visible: z.array(z.string()).readonly().optional(),
  }),
  /** Null: the member counts the keys of the database. */
  page: z.object({ from: countShape.lt(RANKS), limit: z.int().positive().lte(MOST_NAMES) }).nullable(),
  /** The page follows the order of names, and `from` has no meaning. Releases before 0.8.0 ignore this field. */
  span: z.object({ low: boundShape, high: boundShape, reverse: z.boolean() }).optional(),
  /** The member says which of these keys are dead, and `page` has no meaning. Releases before 0.9.0 ignore this field. */
  named: z.object({ keys: z.array(keyShape).max(MOST_NAMES) }).optional(),
});
export type Question = z.infer<typeof questionShape>;

export type Answer = MemberPage | MemberRange | MemberTally | DeadMarks | ListProblem;

export const answerShape: z.ZodType<Answer> = z.union([
  z.object({
    versions: numbersShape,
    keys: z.array(keyShape),
    rest: boundShape.nullable(),
    expiries: numbersShape.optional(),
  }),
  z.object({ positions: numbersShape, marks: z.array(z.string()) }),
  z.object({
    ranks: numbersShape,
    keys: z.array(keyShape),
    doubtful: numbersShape,
    examined: countShape,
    next: countShape.lte(RANKS),
  }),
  z.object({ counts: numbersShape, digests: numbersShape, doubtful: z.array(keyShape) }),
  z.object({ code: z.enum(["ERR", "LOADING", "NOQUORUM", "BUSY"]), message: z.string() }),
]);

/** Answers as a member of the group. After any problem but ERR, another member or a later question may succeed. */
export function answerAsMember({ service, nodeId }: KeysHost, question: Question): Answer {
  const { group, slots, filter, page, span, named } = question;
  const names = service.groupNames(group);
  if (names?.source.hasAllVotes !== true) {
    return { code: "LOADING", message: `the list could be incomplete, because ${nodeId} does not have all data yet` };
  }
  if (!names.source.isConfirmed) {
    return { code: "NOQUORUM", message: `${nodeId} reaches no majority of the nodes that hold a part of the keys` };
  }
  if (!names.takesPartIn(slots)) return { code: "BUSY", message: "keys are moving to other nodes, try again later" };
  const phase = names.source.flushPhaseOf?.(filter.database) ?? "open";
  if (phase === "clearing") return CLEARING;
  if (phase === "frozen") return { code: "BUSY", message: "a flush is not decided yet, try again later" };
  if (named !== undefined)
    return names.deadMarks(named.keys) ?? { code: "LOADING", message: `${nodeId} cannot judge its records` };
  if (span !== undefined) {
    const range = names.range(filter, slots, span, page?.limit ?? 1);
    return range ?? { code: "LOADING", message: `${nodeId} has not put its keys in order yet` };
  }
  try {
    const answer =
      page === null ? names.tally(filter.database, slots) : names.list(filter, slots, page.from, page.limit);
    return answer ?? { code: "LOADING", message: `${nodeId} has not counted its keys yet` };
  } catch (error) {
    if (error instanceof LimitError) return { code: "ERR", message: error.message };
    throw error;
  }
}
