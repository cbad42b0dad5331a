/** Strong reads of many keys, a few at a time. */
import type { Key } from "../../base/key.ts";
import { readKey } from "../../node/promises.ts";
import type { Keys } from "../../values/keys.ts";
import type { Admission } from "../common/admission.ts";
import { runAdmitted } from "../common/run-admitted.ts";
import type { ReadOutcome } from "../../values/operation.ts";
import type { Account } from "../../base/budget.ts";

/** The number of concurrent reads. Each brings the whole value into memory. */
const WINDOW = 16;

/** Makes a strong read of each key. Returns the text of the first error, or null. */
export async function readEach(
  service: Keys,
  admission: Admission,
  account: Account,
  keys: readonly Key[],
  onRead: (at: number, outcome: Extract<ReadOutcome, { status: "ok" }>) => void,
): Promise<string | null> {
  let problem: string | null = null;
  const left = keys.entries();
  const readAll = async (): Promise<void> => {
    for (const [at, key] of left) {
      const read = (): Promise<ReadOutcome> => account.run(() => readKey(service, key));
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
