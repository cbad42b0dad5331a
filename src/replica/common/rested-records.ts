/**
 * Finds the records that are much older than any request can be. The entry above such a record lists only its own
 * requests, so a key that is rarely written stays as small as a new one. A shorter list is always safe (P14).
 */
import { isChosen } from "../../codec/record.ts";
import { newestRecord } from "../../storage/loaded-key.ts";
import type { LoadedKey } from "../../storage/store.ts";

/** A record has rested after so many time limits of a request, and at the latest after twice as many. */
const REQUEST_TIMES = 2;

export class RestedRecords {
  #sample: { readonly watermark: number; readonly tick: number } | null = null;
  #restedLsn = 0;

  /** Called periodically while the group is whole. Returns the LSN up to which records have rested. */
  advance(tick: number, watermark: number, requestTicks: number): number {
    if (this.#sample === null || tick >= this.#sample.tick + REQUEST_TIMES * requestTicks) {
      this.#restedLsn = this.#sample?.watermark ?? this.#restedLsn;
      this.#sample = { watermark, tick };
    }
    return this.#restedLsn;
  }

  /** A replica that misses entries proposes its writes at old positions, and needs the lists to see their outcomes. */
  interrupt(): void {
    this.#sample = null;
  }
}

/** The position of the key's newest record, if that has a chosen entry and has rested; otherwise 0. */
export function restedPositionOf(records: LoadedKey, restedLsn: number): number {
  const { lsn, header, position } = newestRecord(records);
  return records.slots > 0 && lsn <= restedLsn && isChosen(header) ? position : 0;
}
