/**
 * A key that was collected and written again continues at a much higher version (F17). The linearizability checker
 * expects versions that rise by one, so this file removes the gaps from a history. The ledger has already checked the
 * versions.
 */
import { userKey } from "../../../src/base/key.ts";
import type { HistoryOperation } from "./history.ts";
import type { KeyFacts, Oracle } from "./oracle.ts";

/** Versions above `from` and up to `to` were skipped. */
interface Gap {
  readonly from: number;
  readonly to: number;
}

/** No operation makes this version. */
const NEVER = -1;

function gapsOf(oracle: Oracle, facts: KeyFacts): Gap[] {
  const gaps: Gap[] = [];
  for (const horizon of [...facts.absentAt].sort((a, b) => a - b)) {
    if (facts.chosen.has(horizon) || !facts.chosen.has(horizon + 1)) continue; // the key was not written again there
    const last = Math.max(0, ...[...facts.chosen.keys()].filter((position) => position <= horizon));
    const from = oracle.chosenAt(facts.key, last)?.version ?? 0;
    gaps.push({ from, to: oracle.below(facts, horizon + 1)?.version ?? from });
  }
  return gaps;
}

function closed(version: number, gaps: readonly Gap[]): number {
  let skipped = 0;
  for (const { from, to } of gaps) {
    if (version > to) skipped += to - from;
    else if (version > from) return NEVER;
  }
  return version - skipped;
}

export function withoutGaps(history: readonly HistoryOperation[], oracle: Oracle): HistoryOperation[] {
  const gaps = new Map<string, Gap[]>();
  return history.map((operation) => {
    const { key, call, outcome } = operation;
    let of = gaps.get(key);
    if (of === undefined) gaps.set(key, (of = gapsOf(oracle, oracle.factsOf(userKey(key)))));
    if (of.length === 0) return operation;
    const reply = outcome.status === "replied" ? outcome.reply : null;
    if (call.kind === "set-version") {
      const version = closed(call.version, of);
      const made = typeof reply === "number" ? closed(reply, of) : reply;
      return {
        ...operation,
        call: { ...call, version },
        outcome: outcome.status === "replied" ? { ...outcome, reply: made } : outcome,
      };
    }
    if (outcome.status !== "replied" || call.kind !== "read-version" || reply === null || typeof reply !== "object") {
      return operation;
    }
    return { ...operation, outcome: { ...outcome, reply: [closed(reply[0], of), reply[1]] } };
  });
}
