/**
 * Judges a backup by the appends and flushes of its databases (flushes/history.ts). There must be one moment during the backup
 * such that it has all transactions and flushes before that moment, and nothing from after it. A write of a single key is
 * due only if it had ended before the backup began.
 */
import { type Append, type History, lastChanceOf } from "../flushes/history.js";
import type { TakenBackup } from "./backups.js";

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
  const isTransaction = ({ number, keys }: Append): boolean =>
    keys.length > 1 || histories.filter(({ appends }) => appends.has(number)).length > 1;
  const present = new Set(all.flatMap((saved) => saved.present));
  const problemAt = (momentUs: number): string | null => {
    const isDue = (write: Append): boolean =>
      isTransaction(write) ? write.endUs < momentUs || present.has(write) : write.endUs < startUs;
    return all.map((saved) => judgeMoment(saved, startUs, momentUs, isDue)).find((one) => one !== null) ?? null;
  };
  // Only the start of a change can make a later moment fit where an earlier one does not.
  const earliestUs = Math.max(startUs, ...[...present].map((write) => write.startUs));
  const flushStarts = histories.flatMap(({ flushes }) => flushes.map((flush) => flush.startUs));
  const moments = [earliestUs, ...flushStarts.filter((us) => us > earliestUs && us <= endUs).sort((a, b) => a - b)];
  const problems = moments.map(problemAt);
  if (problems.includes(null)) return null;
  return `${name} is no moment: ${[...new Set(problems)].map((one) => `at ${moments[problems.indexOf(one)]} us, ${one}`).join("; ")}`;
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
  startUs: number,
  momentUs: number,
  isDue: (write: Append) => boolean,
): string | null {
  const flushes = history.flushes.filter((flush) => !flush.isRefused && flush.startUs <= momentUs);
  // A flush in a call that finds one key is a write of a single key. If the backup has missed it, later flushes find nothing.
  const mayKeepKey = flushes.some((flush) => flush.isCall === true && lastChanceOf(flush) >= startUs);
  const survivorOf = (flushUs: number): Append | undefined => present.find(({ endUs }) => endUs < flushUs);
  for (const flush of flushes) {
    const survivor = flush.endUs < (mayKeepKey ? startUs : momentUs) ? survivorOf(flush.startUs) : undefined;
    if (survivor !== undefined) return `database ${database} has write ${survivor.number} from before a flush`;
  }
  const applied = flushes.filter((flush) => mayKeepKey || survivorOf(flush.startUs) === undefined);
  const flushedUs = Math.max(...applied.map(lastChanceOf));
  const lost = lacking.find((write) => isDue(write) && write.startUs > flushedUs);
  return lost === undefined ? null : `database ${database} lacks write ${lost.number}`;
}
