/** fio's options `continue_on_error` and `ignore_error`: the failures after which a job continues. */
import { constants } from "node:os";
import type { Options } from "./jobs.ts";

const NUMBERS: Readonly<Record<string, number>> = { ...constants.errno };
const { EILSEQ, EIO, ENODATA } = constants.errno;
/** fio has only the first two. But Linux reports an unreadable sector of a SAS or NVMe disk as ENODATA. */
const MEDIUM_ERRORS = [EIO, EILSEQ, ENODATA];
const MOST_ERROR = 4095;

/** The lists for reads, writes and verification. Null: the text is no value of `ignore_error`. */
export function parseErrorLists(text: string): number[][] | null {
  const numberOf = (name: string): number => (/^\d+$/.test(name) ? Number(name) : Number(NUMBERS[name]));
  const lists = text.split(",").map((list) => (list === "" ? [] : list.split(":").map(numberOf)));
  return lists.length <= 3 && lists.flat().every((error) => error >= 1 && error <= MOST_ERROR) ? lists : null;
}

/** Null: every failure ends the job. A list in `ignore_error` replaces the usual one. */
export function ignoredErrors(options: Options, direction: "read" | "write"): readonly number[] | null {
  const listed = parseErrorLists(options.ignore_error ?? "")?.[direction === "read" ? 0 : 1] ?? [];
  if (listed.length > 0) return listed;
  return [direction, "io", "all", "1"].includes(options.continue_on_error ?? "") ? MEDIUM_ERRORS : null;
}
