/** Selects the keys that exist, by a strong read of each. So a listing contains no key that was deleted or has expired. */
import type { Key } from "../../base/key.js";
import { readKey } from "../../node/promises.js";
import type { Keys } from "../../values/keys.js";
import type { Admission } from "../common/admission.js";
import { runAdmitted } from "../common/run-admitted.js";
import type { ReadOutcome } from "../../values/operation.js";

/** The keys that exist, or why this is not known. */
export type Existing = { readonly keys: readonly Key[] } | { readonly problem: string };

/** The number of concurrent reads. Each brings the whole value into memory. */
const WINDOW = 16;

/** With a `type`, only the keys that hold this kind of value. */
export async function selectExisting(
  service: Keys,
  admission: Admission,
  keys: readonly Key[],
  type: string | null = null,
): Promise<Existing> {
  const exists: boolean[] = [];
  const problem = await readEach(service, admission, keys, (at, { found, kind }) => {
    exists[at] = found && (type === null || type === kind);
  });
  return problem === null ? { keys: keys.filter((_key, at) => exists[at]) } : { problem };
}

/** Makes a strong read of each key. Returns the text of the first error, or null. */
export async function readEach(
  service: Keys,
  admission: Admission,
  keys: readonly Key[],
  onRead: (at: number, outcome: Extract<ReadOutcome, { status: "ok" }>) => void,
): Promise<string | null> {
  let problem: string | null = null;
  const left = keys.entries();
  const readAll = async (): Promise<void> => {
    for (const [at, key] of left) {
      const read = (): Promise<ReadOutcome> => readKey(service, key);
      const outcome = await runAdmitted(admission, 0, read);
      if (outcome === null) problem ??= "BUSY too many requests are under way, try again later";
      else if (outcome.status === "refused") problem ??= `${outcome.code} ${outcome.message}`;
      else onRead(at, outcome);
      if (problem !== null) return;
    }
  };
  await Promise.all(Array.from({ length: WINDOW }, readAll));
  return problem;
}
