/**
 * The record by which a store knows that it has a part of a restore, also after a crash. It is durable before the first
 * key of the restore, and deleted after the last one. Its header names the backup.
 */
import { rawKey } from "../base/key.ts";
import { statusError } from "../storage/errors.ts";
import type { Store } from "../storage/store.ts";
import { stateOf } from "./reads.ts";
import { deletionOf, JOURNAL_CLASS, JOURNAL_KEY, MAX_HEADER_BYTES, putOf, type Write } from "./values.ts";
import type { Writer } from "./writer.ts";

const KEY = rawKey(`${JOURNAL_KEY}restore`);
/** Behind the bytes in which the engine looks for an expiry time (D24). */
const ID_AT = 32;

function headerFor(backupId: string): Uint8Array {
  const header = Buffer.alloc(MAX_HEADER_BYTES);
  header[0] = JOURNAL_CLASS;
  header.write(backupId, ID_AT, "latin1");
  return header;
}

/** Whether the interrupted restore is of this backup. Null: there is none, or its mark is damaged. */
export function markedBackup(store: Store, backupId: string): "same" | "other" | null {
  const state = stateOf(store, KEY);
  if (state === null || state === "corrupt") return null;
  return Buffer.compare(state.header, headerFor(backupId)) === 0 ? "same" : "other";
}

export function markRestore(writer: Writer, backupId: string): Promise<void> {
  return write(writer, putOf(KEY, new Uint8Array(0), headerFor(backupId)));
}

export function unmarkRestore(writer: Writer): Promise<void> {
  return write(writer, deletionOf(KEY));
}

/** For an opening. With `acceptsLoss`, the store keeps the part that it has, and can be used again. */
export async function openRestoreMark(writer: Writer, acceptsLoss: boolean): Promise<void> {
  if (stateOf(writer.store, KEY) === null) return;
  if (acceptsLoss) await unmarkRestore(writer);
  else writer.turn.restore = "interrupted";
}

function write(writer: Writer, one: Write): Promise<void> {
  return writer.turn.closed ? Promise.reject(statusError("closed")) : writer.pass([one]);
}
