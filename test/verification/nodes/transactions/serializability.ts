/**
 * Decides whether a history over several keys is strictly serializable. It searches for an order of the calls that
 * respects real time and the order of each connection, and explains every read (Wing and Gong, with Lowe's cache of states). It sees only what clients see.
 */

/** A value is a text that is written at most once. Null: the key is absent. */
export type Values = ReadonlyMap<string, string | null>;

export interface HistoryCall {
  readonly start: number;
  /** Infinity if the outcome is unknown: the call may take effect at any later time, or never. */
  readonly end: number;
  readonly reads: Values;
  readonly writes: Values;
  /** The earliest time at which its values may expire. */
  readonly expiry?: number;
  /** This call takes effect only after that one has, which begins no later and comes earlier in the history. */
  readonly after?: HistoryCall | undefined;
}

export type Judgement = { readonly verdict: "ok" } | { readonly verdict: "wrong" | "undecided"; readonly text: string };

interface Point {
  /** The calls before `next` that are not ordered yet. */
  readonly open: readonly number[];
  readonly next: number;
  readonly state: Values;
}

/** A call of unknown outcome has happened if its value was read. It explains nothing if it only writes unread values. */
function narrowed(history: readonly HistoryCall[]): HistoryCall[] {
  const readBy = new Map<string | null, number>();
  for (const { reads, end } of history) {
    for (const value of reads.values()) if (value !== null) readBy.set(value, Math.min(end, readBy.get(value) ?? end));
  }
  const kept = new Map<HistoryCall, HistoryCall>();
  /** For the calls that kept ones follow: the earliest end of those. */
  const neededBy = new Map<HistoryCall, number>();
  for (const call of history.toReversed()) {
    const values = [...call.writes.values()];
    const mayExplain = values.some((value) => value === null || call.expiry !== undefined || readBy.has(value));
    if (call.end === Infinity && !mayExplain && !neededBy.has(call)) continue;
    const seen = Math.min(neededBy.get(call) ?? Infinity, ...values.map((value) => readBy.get(value) ?? Infinity));
    const end = call.end < Infinity ? call.end : Math.max(call.start, seen);
    kept.set(call, { ...call, end });
    if (call.after !== undefined) neededBy.set(call.after, Math.min(end, neededBy.get(call.after) ?? end));
  }
  return [...kept.values()].reverse().map((call) => Object.assign(call, { after: call.after && kept.get(call.after) }));
}

/** The state after the call, which is the same object if nothing changes. Null if the call has read something else. */
function applied(call: HistoryCall, state: Values, expiries: ReadonlyMap<string | null, number>): Values | null {
  const expired: [string, null][] = [];
  for (const [key, read] of call.reads) {
    const value = state.get(key) ?? null;
    if (read === value) continue;
    const expiry = expiries.get(value);
    if (read !== null || expiry === undefined || expiry > call.end) return null;
    expired.push([key, null]);
  }
  return expired.length + call.writes.size === 0 ? state : new Map([...state, ...expired, ...call.writes]);
}

export function judgeSerializability(history: readonly HistoryCall[], mostStates = 300_000): Judgement {
  const calls = narrowed(history).sort((a, b) => a.start - b.start);
  const expiries = new Map<string | null, number>();
  for (const { writes, expiry } of calls)
    if (expiry !== undefined) for (const value of writes.values()) expiries.set(value, expiry);
  const endOf = (at: number): number => calls[at]?.end ?? Infinity;
  const empty = new Map(calls.flatMap(({ writes }) => [...writes.keys()].map((key) => [key, null] as const)));
  const stack: Point[] = [{ open: [], next: 0, state: empty }];
  const seen = new Set<string>();
  let furthest = { end: -1, text: "" };
  for (let point = stack.pop(); point !== undefined; point = stack.pop()) {
    const { state } = point;
    const open = [...point.open];
    let { next } = point;
    let end = Math.min(...open.map(endOf));
    for (; next < calls.length && (calls[next]?.start ?? 0) <= end; next++) {
      open.push(next);
      end = Math.min(end, endOf(next));
    }
    if (end === Infinity) return { verdict: "ok" };
    const name = `${next} ${open.join()} ${[...state.values()].join()}`;
    if (seen.has(name)) continue;
    if (seen.add(name).size > mostStates) return { verdict: "undecided", text: furthest.text };
    // The stack tries the call first that ends first.
    const candidates = open.toSorted((a, b) => endOf(b) - endOf(a) || 0);
    const successors = candidates.flatMap((at) => {
      const call = calls[at] as HistoryCall;
      if (call.end === end && end > furthest.end) furthest = { end, text: `no order explains ${described(call)}` };
      if (open.some((other) => calls[other] === call.after)) return [];
      const after = applied(call, state, expiries);
      return after === null ? [] : [{ open: open.filter((other) => other !== at), next, state: after }];
    });
    // A read that fits now hinders no other call, so no alternative needs a try.
    const read = successors.find((successor) => successor.state === state);
    stack.push(...(read === undefined ? successors : [read]));
  }
  return { verdict: "wrong", text: furthest.text };
}

export function described({ start, end, reads, writes }: HistoryCall): string {
  const listed = (values: Values): string => [...values].map(([key, value]) => `${key}=${value}`).join(" ");
  return `the call from ${start} to ${end} that read [${listed(reads)}] and wrote [${listed(writes)}]`;
}
