/**
 * Chooses the commands of the next round. Any prefix of a sequence keeps the order, so this is a matter of cost: a round
 * that writes takes the time of two writes, and a key that it reads after its last write would cost two entries (T17).
 */
import type { Key } from "../../base/key.js";
import { MAX_BATCH_KEYS } from "../../executor/limits.js";
import type { ProgramPlan } from "../calls/plan.js";
import type { PendingReply } from "./pending-reply.js";
import { lacksScript } from "../calls/program-plan.js";

const MAX_BYTES = 1 << 20;
/** An intent writes a value twice. From this size on, that costs more than a round of its own. */
const LARGE_BYTES = 128 << 10;
/** So many keys that are read before the first write are answered without waiting for it. */
const MANY_READS = 32;

/** `first` and the commands that join it. */
export function roundOf(first: PendingReply): PendingReply[] {
  const round: PendingReply[] = [];
  const [keys, versioned] = [new Set<Key>(), new Set<Key>()];
  let writes = false;
  let [bytes, readKeys, length] = [0, 0, 0];
  for (let next: PendingReply | null = first; next !== null && round.length < first.maxRound; next = next.successor) {
    const { program } = next;
    if (program === null || !mayShare(program)) break;
    if (program.access === "write" && !writes && keys.size >= MANY_READS) break;
    writes ||= program.access === "write";
    // A round raises a version by one, however often it changes the key (C10).
    if (versioned.size > 0 && program.access === "write" && mayUse(program, versioned)) break;
    bytes += program.bytes;
    if (bytes > MAX_BYTES || keys.size + program.keys.length > MAX_BATCH_KEYS) break;
    const { size } = keys;
    for (const key of program.keys) keys.add(key);
    for (const key of program.versioned) versioned.add(key);
    readKeys = writes && program.access === "read" ? readKeys + keys.size - size : 0;
    round.push(next);
    if (readKeys === 0) length = round.length;
  }
  round.length = length;
  const writers = round.filter(({ program }) => program?.access === "write");
  // A single write behind reads is faster without the executor.
  if (writers.length === 1 && writers[0] === round.at(-1) && keys.size > 1) round.length = --length;
  return length < 2 || (length === 2 && writers.length === 2 && areApart(first, first.successor)) ? [first] : round;
}

function mayShare(program: ProgramPlan): boolean {
  return program.bytes < LARGE_BYTES && program.timeoutMs === null && !lacksScript(program);
}

function mayUse({ usesAnyKey, keys }: ProgramPlan, some: ReadonlySet<Key>): boolean {
  return usesAnyKey || keys.some((key) => some.has(key));
}

/** Two commands on one key each take no longer one after the other, and need half the entries. */
function areApart(one: PendingReply, other: PendingReply | null): boolean {
  const [some = [], others = []] = [one.program?.keys, other?.program?.keys];
  return some.length === 1 && others.length === 1 && some[0] !== others[0];
}
