/** What a node asks the members of a group about their keys, and what they answer. */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import { SLOTS } from "../../base/hash-slot.ts";
import { DATABASES } from "../../base/key.ts";
import { type Task, waitFor } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { KnownMap } from "../../node/index.ts";
import type { DeadMarks } from "../../replica/gate/dead-marks.ts";
import type { MemberPage, MemberRange, MemberTally } from "../../replica/group-names.ts";
import type { KeyService } from "../../replica/service.ts";
import { LimitError } from "../../values/errors.ts";
import { RANKS } from "../../values/key-lists.ts";
import type { Admission } from "../common/admission.ts";
import type { NodeCalls } from "../common/node-calls.ts";
import { keyShape } from "../common/node-message.ts";

/** A member examines at most this many names for one answer, so that its clients wait only a millisecond or two. */
export const MOST_NAMES = 1024;

/** A member waits this long for its clock and its disk, before it answers with an earlier promise. */
const PROMISE_MS = 500;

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
    notedFor: z.string().optional(),
  }),
  /** Null: the member counts the keys of the database. */
  page: z.object({ from: countShape.lt(RANKS), limit: z.int().positive().lte(MOST_NAMES) }).nullable(),
  /** The page follows the order of names, and `from` has no meaning. */
  span: z.object({ low: boundShape, high: boundShape, reverse: z.boolean() }).optional(),
  /** The member says which of these keys are dead, and `page` has no meaning. */
  named: z.object({ keys: z.array(keyShape).max(MOST_NAMES) }).optional(),
  /** The member promises that this time has passed (L10), and `page` has no meaning. */
  promiseMs: countShape.optional(),
  /** All members must answer, and have promised this time. For `span` and `named`, values that have expired by then are dead. */
  passedMs: countShape.optional(),
});
export type Question = z.infer<typeof questionShape>;
export type GroupPart = Pick<Question, "group" | "slots">;

/** For a question in which `page` has no meaning. */
export const NO_PAGE = { from: RANKS - 1, limit: 1 } as const;

export interface TimePromise {
  /** Below the time of the question if the member could not promise that. */
  readonly promisedMs: number;
}

/** Where the notes are that began before the answer (L11). */
const notesShape = z.object({ node: z.string(), group: countShape, id: z.string() });
export type NotesPlace = z.infer<typeof notesShape>;

type Noted = (MemberPage | MemberTally | MemberRange) & { readonly notes?: NotesPlace | undefined };

export type Answer = Noted | DeadMarks | TimePromise | ListProblem;

export const answerShape: z.ZodType<Answer> = z.union([
  z.object({
    versions: numbersShape,
    keys: z.array(keyShape),
    rest: boundShape.nullable(),
    expiries: numbersShape.optional(),
    notes: notesShape.optional(),
  }),
  z.object({ replica: countShape, positions: numbersShape, marks: z.array(z.string()) }),
  z.object({ promisedMs: countShape }),
  z.object({
    ranks: numbersShape,
    keys: z.array(keyShape),
    doubtful: numbersShape,
    examined: countShape,
    next: countShape.lte(RANKS),
    notes: notesShape.optional(),
  }),
  z.object({ counts: numbersShape, digests: numbersShape, doubtful: z.array(keyShape), notes: notesShape.optional() }),
  z.object({ code: z.enum(["ERR", "LOADING", "NOQUORUM", "BUSY"]), message: z.string() }),
]);

export const UNDECIDED_COMMIT: ListProblem = {
  code: "BUSY",
  message: "a transaction is not decided yet, try again later",
};

/** False if `answerDurably` would not wait. */
export function mustWait({ service }: KeysHost, { group, promiseMs, filter }: Question): boolean {
  return (promiseMs ?? filter.notedFor) !== undefined || service.groupNames(group)?.source.whenStored !== undefined;
}

/** Like `answerAsMember`, but waits until the commits that the member holds are stored, and until a promise is durable. With notes, it also waits for the records from before them. */
export function* answerDurably(host: KeysHost, question: Question): Task<Answer> {
  const { group, filter } = question;
  const notes = host.service.groupNames(group)?.source.notes;
  if (filter.notedFor === undefined || notes === undefined) return yield* answerWhenStored(host, question);
  const noting = notes.begin(filter.notedFor, filter, question.span);
  if (noting === null) return { code: "BUSY", message: "too many lists are under way, try again later" };
  for (const untilTick = host.clock.tick() + host.requestMs; !noting.showsEarlierRecords();) {
    if (host.clock.tick() >= untilTick) return { code: "BUSY", message: `the disk of ${host.nodeId} is too slow` };
    yield (resume) => host.clock.after(1, resume);
  }
  const answer = yield* answerWhenStored(host, question);
  const place = { node: host.nodeId, group, id: noting.id };
  return "ranks" in answer || "counts" in answer || "rest" in answer ? { ...answer, notes: place } : answer;
}

function* answerWhenStored(host: KeysHost, question: Question): Task<Answer> {
  const { clock, service } = host;
  const whenStored = service.groupNames(question.group)?.source.whenStored;
  if (whenStored !== undefined && !(yield* waitFor(whenStored))) return UNDECIDED_COMMIT;
  for (const untilTick = clock.tick() + PROMISE_MS; ;) {
    const answer = answerAsMember(host, question);
    const isEarly = "promisedMs" in answer && answer.promisedMs < (question.promiseMs ?? 0);
    if (!isEarly || clock.tick() >= untilTick) return answer;
    yield (resume) => clock.after(1, resume);
  }
}

/** Answers as a member of the group. After any problem but ERR, another member or a later question may succeed. */
export function answerAsMember({ service, nodeId }: KeysHost, question: Question): Answer {
  const { group, slots, filter, page, span, named, promiseMs, passedMs = 0 } = question;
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
  if (span !== undefined || named !== undefined) names.source.onRequest?.();
  const passed = names.source.records?.passed;
  if (promiseMs !== undefined) {
    if (passed?.raise(promiseMs) === true) return { promisedMs: passed.ms };
    return { code: "BUSY", message: `${nodeId} has no space for a promise` };
  }
  if (passedMs > (passed?.ms ?? 0)) return { code: "LOADING", message: `${nodeId} has not promised that time` };
  if (named !== undefined)
    return names.deadMarks(named.keys, passedMs) ?? { code: "LOADING", message: `${nodeId} cannot judge its records` };
  if (span !== undefined) {
    const range = names.range(filter, slots, span, page?.limit ?? 1, passedMs);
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
