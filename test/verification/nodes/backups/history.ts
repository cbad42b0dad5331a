/**
 * Judges a backup by the appends and flushes of its databases (flushes/history.ts). There must be one moment during the backup
 * such that it has all writes and flushes before that moment, and nothing from after it. Then it is a prefix of a serial order
 * of all writes. A write lies before the moment if its client had the reply by then, or if a read had returned it.
 */
import { type Append, type History, lastChanceOf } from "../flushes/history.ts";
import type { TakenBackup } from "./backups.ts";

/** What the backup has of one database. */
interface Saved {
  readonly database: number;
  readonly history: History;
  /** Writes of which it has a part, and writes of which it lacks a part. */
  readonly present: readonly Append[];
  readonly lacking: readonly Append[];
}

/** `histories`: by database. A write of several databases is the same object in each. Returns a violation, or null. */
export function judgeBackup(backup: TakenBackup, histories: readonly History[]): string | null {
  const { startUs, endUs } = backup;
  const name = `the backup from ${startUs} to ${endUs} us`;
  const all: Saved[] = [];
  for (const [database, history] of histories.entries()) {
    const saved = savedOf(backup, database, history);
    if (typeof saved === "string") return `${name} ${saved} in database ${database}`;
    all.push(saved);
  }
  const seenUs = firstSightings(histories);
  const present = new Set(all.flatMap((saved) => saved.present));
  const problemAt = (momentUs: number): string | null => {
    const isDue = (write: Append): boolean =>
      Math.min(write.endUs, seenUs.get(write.number) ?? Infinity) < momentUs || present.has(write);
    return all.map((saved) => judgeMoment(saved, momentUs, isDue)).find((one) => one !== null) ?? null;
  };
  // Only the start of a change can make a later moment fit where an earlier one does not.
  const earliestUs = Math.max(startUs, ...[...present].map((write) => write.startUs));
  const flushStarts = histories.flatMap(({ flushes }) => flushes.map((flush) => flush.startUs));
  const moments = [earliestUs, ...flushStarts.filter((us) => us > earliestUs && us <= endUs).sort((a, b) => a - b)];
  const problems = moments.map(problemAt);
  if (problems.includes(null)) return null;
  return `${name} is no moment: ${[...new Set(problems)].map((one) => `at ${moments[problems.indexOf(one)]} us, ${one}`).join("; ")}`;
}

/** By the number of a write, when the first read that has returned it ended. */
function firstSightings(histories: readonly History[]): ReadonlyMap<number, number> {
  const seenUs = new Map<number, number>();
  for (const { values, endUs } of histories.flatMap(({ reads }) => reads))
    for (const number of [...values.values()].flat()) seenUs.set(number, Math.min(endUs, seenUs.get(number) ?? endUs));
  return seenUs;
}

function savedOf({ databases }: TakenBackup, database: number, history: History): Saved | string {
  const writes = [...history.appends.values()];
  const values = new Map<string, readonly number[]>();
  for (const key of new Set(writes.flatMap(({ keys }) => keys))) {
    const text = Buffer.from(databases[database]?.get(key)?.value ?? []).toString();
    const numbers = text.split(" ").slice(0, -1).map(Number);
    if (new Set(numbers).size < numbers.length) return `has a write twice at ${key}`;
    const refused = numbers.find((number) => history.appends.get(number)?.isRefused !== false);
    if (refused !== undefined) return `has the refused write ${refused} at ${key}`;
    values.set(key, numbers);
  }
  const isAt = ({ number }: Append, key: string): boolean => values.get(key)?.includes(number) === true;
  const present = writes.filter((write) => write.keys.some((key) => isAt(write, key)));
  const lacking = writes.filter((write) => !write.keys.every((key) => isAt(write, key)));
  const half = present.find((write) => lacking.includes(write));
  return half === undefined ? { database, history, present, lacking } : `has half of write ${half.number}`;
}

function judgeMoment(
  { database, history, present, lacking }: Saved,
  momentUs: number,
  isDue: (write: Append) => boolean,
): string | null {
  const flushes = history.flushes.filter((flush) => !flush.isRefused && flush.startUs <= momentUs);
  const survivorOf = (flushUs: number): Append | undefined => present.find(({ endUs }) => endUs < flushUs);
  for (const flush of flushes) {
    const survivor = flush.endUs < momentUs ? survivorOf(flush.startUs) : undefined;
    if (survivor !== undefined) return `database ${database} has write ${survivor.number} from before a flush`;
  }
  const applied = flushes.filter((flush) => survivorOf(flush.startUs) === undefined);
  const flushedUs = Math.max(...applied.map(lastChanceOf));
  const lost = lacking.find((write) => isDue(write) && write.startUs > flushedUs);
  return lost === undefined ? null : `database ${database} lacks write ${lost.number}`;
}
