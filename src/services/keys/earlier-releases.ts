/**
 * Lists of keys during an upgrade from version 0.2.0 or 0.3.0. Such a node asks a single member, which reads each key that
 * it returns. It names places in the order of hashes: of 60 bits if the group has a namespace, else of 64.
 */
import { z } from "zod";
import { slotOfName } from "../../base/hash-slot.js";
import { clientBytes, DATABASES, type Key } from "../../base/key.js";
import { globMatches } from "../../base/glob.js";
import type { Task } from "../../base/task.js";
import type { ListProblem } from "../../executor/lists/list-loads.js";
import type { KnownMap } from "../../node/index.js";
import { hasSlot, type Slots } from "../../replica/group-names.js";
import { NO_NAMESPACE } from "../../storage/namespace.js";
import { type KeyFilter, type KeyPage, RANKS } from "../../values/key-lists.js";
import { decodeMessage, keyShape } from "../common/node-message.js";
import { type Answer, countShape, MOST_NAMES, type Question } from "./questions.js";

/** More keys than ever share a rank, so that each page ends at a higher one. */
const LEAST_COUNT = 32;

const placeShape = z.string().regex(/^\d{1,20}$/);

export const earlierOrderShape = z.object({
  group: countShape,
  databases: z.array(countShape.lt(DATABASES)),
  /** Null: the member only counts the keys. */
  list: z
    .object({ pattern: z.string().nullable(), place: placeShape, count: countShape, type: z.string().nullish() })
    .nullable(),
});
type EarlierOrder = z.infer<typeof earlierOrderShape>;

const earlierAnswerShape = z.union([
  // Without `knowsTypes`, the member ignores `type` and holds only strings.
  z.object({
    keys: z.array(keyShape).readonly(),
    examined: countShape,
    knowsTypes: z.boolean().optional(),
    next: placeShape.nullable(),
  }),
  z.object({ count: countShape }),
  z.object({ problem: z.string() }),
]);
type EarlierAnswer = z.infer<typeof earlierAnswerShape>;

/** The number of all keys that such a member has stored for its group. */
export interface Estimate {
  readonly count: number;
}

function shiftOf(layout: KnownMap, group: number): bigint {
  return layout.group(group)?.space === NO_NAMESPACE ? 36n : 32n;
}

/** The fields that make a question readable for such a member, which ignores the others. */
export function earlierOrder({ group, filter, page }: Question, layout: KnownMap): EarlierOrder {
  const { database, pattern = null, type } = filter;
  if (page === null) return { group, databases: [database], list: null };
  const place = String(BigInt(page.from) << shiftOf(layout, group));
  return { group, databases: [database], list: { pattern, type, place, count: Math.max(LEAST_COUNT, page.limit) } };
}

export function readEarlierAnswer(bytes: Uint8Array, question: Question, layout: KnownMap): Answer | Estimate | null {
  const answer = decodeMessage(earlierAnswerShape, bytes);
  if (answer === null || "count" in answer) return answer;
  if ("problem" in answer) return { code: "LOADING", message: answer.problem.replace(/^[A-Z]+ /, "") };
  const { group, slots, filter } = question;
  const hasType = answer.knowsTypes === true || (filter.type ?? "string") === "string";
  const isVisible = (key: Key): boolean => filter.visible?.some((one) => globMatches(one, clientBytes(key))) ?? true;
  const keys = answer.keys.filter((key) => hasType && hasSlot(slots, slotOfName(key)) && isVisible(key));
  const next = answer.next === null ? RANKS : Math.min(RANKS, Number(BigInt(answer.next) >> shiftOf(layout, group)));
  return { keys, ranks: keys.map(rankInEngine), doubtful: [], examined: answer.examined, next };
}

interface Lists {
  page(filter: KeyFilter, from: number, count: number, slots: Slots): Task<KeyPage | ListProblem>;
  count(filter: KeyFilter, slots: Slots): Task<number | ListProblem>;
}

export function* answerEarlierOrder(order: EarlierOrder, lists: Lists, layout: KnownMap): Task<EarlierAnswer> {
  const { group, databases, list } = order;
  const [slots, shift] = [layout.ranges.filter((range) => range.group === group), shiftOf(layout, group)];
  if (list === null) {
    let count = 0;
    for (const database of databases) {
      const more = yield* lists.count({ database }, slots);
      if (typeof more !== "number") return { problem: `${more.code} ${more.message}` };
      count += more;
    }
    return { count };
  }
  const filter = { database: databases[0] ?? 0, pattern: list.pattern ?? undefined, type: list.type ?? undefined };
  const from = Math.min(RANKS, Number(BigInt(list.place) >> shift));
  const page = yield* lists.page(filter, from, Math.min(list.count, MOST_NAMES), slots);
  if ("code" in page) return { problem: `${page.code} ${page.message}` };
  const next = page.next === RANKS ? null : String(BigInt(page.next) << shift);
  return { keys: page.keys, examined: page.keys.length, knowsTypes: true, next };
}

/** KeyHash of native/format/format.cc. */
export function rankInEngine(key: Key): number {
  const mix = (value: bigint): bigint => BigInt.asUintN(64, value * 0x9e3779b97f4a7c15n);
  const words = Buffer.alloc(Math.ceil(key.length / 8) * 8);
  words.write(key, "latin1");
  let hash = mix(BigInt(key.length));
  for (let at = 0; at < words.length; at += 8) {
    hash = mix(hash ^ words.readBigUInt64LE(at));
    hash ^= hash >> 32n;
  }
  return Number(mix(hash) >> 36n);
}
