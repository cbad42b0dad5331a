/** Judges the history of one database. Each write appends its number to its keys, so a value shows which writes have survived. */
import type { Span } from "../lists/history.ts";

export interface Change extends Span {
  isRefused: boolean;
}

export interface Append extends Change {
  readonly number: number;
  readonly keys: readonly string[];
}

export interface Read extends Span {
  /** At one moment. */
  readonly values: ReadonlyMap<string, readonly number[]>;
}

export interface History {
  readonly appends: Map<number, Append>;
  readonly flushes: Flush[];
  readonly reads: Read[];
}

/** The writes that a read lacks, although they had ended before it. */
function lackedBy({ values, startUs }: Read, { appends }: History): Append[] {
  return [...appends.values()].filter(
    ({ number, keys, endUs }) => endUs < startUs && keys.some((key) => values.get(key)?.includes(number) === false),
  );
}

/** Returns a violation, or null. */
export function judgeFlushes(history: History): string | null {
  const flushes = history.flushes.filter(({ isRefused }) => !isRefused);
  /** A flush has taken effect within each of these spans. */
  const certain: Span[] = flushes.filter(({ endUs }) => endUs < Infinity);
  for (const read of history.reads) {
    const last = lackedBy(read, history).at(-1);
    if (last === undefined) continue;
    if (!flushes.some((flush) => lastChanceOf(flush) >= last.startUs && flush.startUs <= read.endUs))
      return `write ${last.number} is lost at ${read.endUs} us, without a flush`;
    certain.push({ startUs: last.startUs, endUs: read.endUs });
  }
  for (const read of history.reads) {
    const flushedUs = Math.max(...certain.filter(({ endUs }) => endUs < read.startUs).map(({ startUs }) => startUs));
    const problem = judgeRead(read, history, flushedUs);
    if (problem !== null) return `${problem}, in the read from ${read.startUs} to ${read.endUs} us`;
  }
  return null;
}

export interface Flush extends Change {
  /** Of a flush with an unknown outcome: a later one has succeeded by this time. */
  closedUs?: number;
  /** In a transaction or script, which deletes the keys that it lists (E9). */
  isCall?: boolean;
}

export function lastChanceOf({ endUs, closedUs }: Flush): number {
  return closedUs ?? endUs;
}

function judgeRead({ values }: Read, { appends }: History, flushedUs: number): string | null {
  for (const [key, numbers] of values) {
    if (new Set(numbers).size < numbers.length) return `${key} has a write twice`;
    for (const number of numbers) {
      const write = appends.get(number);
      if (write === undefined || write.isRefused) return `${key} has the refused write ${number}`;
      if (write.endUs < flushedUs) return `${key} has write ${number} from before a flush`;
      if (write.keys.some((other) => values.get(other)?.includes(number) === false))
        return `write ${number} is half flushed`;
    }
  }
  return null;
}
