/**
 * Decides whether the calls on a pair of keys are linearizable, by the search of Wing and Gong (1993) with a memory of
 * visited states. The pair is one object, so calls on both keys must be atomic too.
 */
import { UNDECIDED } from "../../swarm/linearizability.ts";
import {
  type Answer,
  answerOf,
  arraySequence,
  type Command,
  type PairState,
  type SequenceKind,
  type Side,
} from "./commands.ts";

export interface PairCall {
  readonly what: string;
  readonly command: Command;
  readonly side: Side;
  readonly start: number;
  /** Infinity: the outcome is unknown, so the call may take effect at any later time, or never. */
  readonly end: number;
  /** Null allows any. After an unknown outcome it is that of the last run, because no other run may have committed. */
  readonly answer: Answer | null;
}

const MAX_STATES = 300_000;

/** Null if the calls are linearizable. */
export function historyProblem(kind: SequenceKind, history: readonly PairCall[]): string | null {
  const calls = history
    .toSorted((a, b) => a.end - b.end || a.start - b.start)
    .map((call, at) => ({ ...call, bit: 1n << BigInt(at) }));
  const unknown = calls.reduce((bits, { end, bit }) => (end === Infinity ? bits | bit : bits), 0n);
  const visited = new Map<string, bigint[]>();
  // Orders with fewer unknown calls come first. They can do all that those with more can do from the same state.
  let open: { done: bigint; state: PairState }[] = [{ done: 0n, state: [[], []] }];
  let later: typeof open = [];
  let furthest = 0;
  for (let states = 0; states < MAX_STATES; states++) {
    if (open.length === 0) [open, later] = [later, []];
    const { done, state } = open.pop() ?? {};
    if (done === undefined || state === undefined) return `no order explains ${calls[furthest]?.what}`;
    const name = `${(done & ~unknown).toString(32)} ${state.join("|")}`;
    const before = visited.get(name) ?? [];
    if (before.some((other) => (other & ~done) === 0n)) continue;
    visited.set(name, [...before, done]);
    const first = calls.findIndex(({ bit }) => (done & bit) === 0n);
    const deadline = calls[first]?.end ?? Infinity;
    if (deadline === Infinity) return null;
    furthest = Math.max(furthest, first);
    for (const call of calls.slice(first).reverse()) {
      const next = call.start <= deadline && (done & call.bit) === 0n ? after(kind, state, call) : null;
      if (next !== null) (call.end === Infinity ? later : open).push({ done: done | call.bit, state: next });
    }
  }
  return UNDECIDED;
}

/** Null if the call would have had another answer. */
function after(kind: SequenceKind, state: PairState, { command, side, answer }: PairCall): PairState | null {
  if (answer !== null && answer.sizes[0] !== state[side].length) return null;
  const next: PairState = [...state];
  const expected = answerOf(command, arraySequence(kind, next, side), arraySequence(kind, next, side === 0 ? 1 : 0));
  return answer === null || JSON.stringify(expected) === JSON.stringify(answer) ? next : null;
}
