/** Selects the keys that exist, by a strong read of each. So a listing contains no key that was deleted or has expired. */
import type { Key } from "../base/key.js";
import { readKey } from "../node/promises.js";
import type { KeyService } from "../node/service.js";
import type { Admission } from "./connection/admission.js";
import { runInTurn } from "./connection/run-in-turn.js";

/** The keys that exist, or why this is not known. */
export type Existing = { readonly keys: readonly Key[] } | { readonly problem: string };

/** The number of concurrent reads. Each brings the whole value into memory. */
const WINDOW = 16;

export async function selectExisting(
  service: KeyService,
  admission: Admission,
  keys: readonly Key[],
): Promise<Existing> {
  const existing = new Set<Key>();
  let problem: string | null = null;
  const left = keys.values();
  const readAll = async (): Promise<void> => {
    for (const key of left) {
      const outcome = await runInTurn(admission, 0, () => readKey(service, key));
      if (outcome === null) problem ??= "BUSY too many requests are under way, try again later";
      else if (outcome.status === "refused") problem ??= `${outcome.code} ${outcome.message}`;
      else if (outcome.found) existing.add(key);
      if (problem !== null) return;
    }
  };
  await Promise.all(Array.from({ length: WINDOW }, readAll));
  return problem === null ? { keys: keys.filter((key) => existing.has(key)) } : { problem };
}
