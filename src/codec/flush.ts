/** What is decided about flushes, as the register stores it and as replicas tell each other (E1). */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { DATABASES } from "../base/key.ts";
import { checked, list, readMessage, record, varint } from "./format.ts";

export interface FlushState {
  /** So many attempts have ended. */
  readonly attempts: number;
  /** By database. They include the flushes of all those attempts, and perhaps later ones. */
  readonly horizons: readonly number[];
}

export const NO_FLUSHES: FlushState = { attempts: 0, horizons: new Array<number>(DATABASES).fill(0) };

/** All that follows from two true states. */
export function joinFlushes(one: FlushState, other: FlushState): FlushState {
  return {
    attempts: Math.max(one.attempts, other.attempts),
    horizons: one.horizons.map((horizon, database) => Math.max(horizon, other.horizons[database] ?? 0)),
  };
}

export const byDatabase = checked(list(varint, DATABASES), ({ length }) => length === DATABASES);
export const flushState = record<FlushState>({ attempts: varint, horizons: byDatabase });

export function encodeFlushes(state: FlushState): Uint8Array {
  const out = new ByteWriter();
  flushState.write(out, state);
  return out.copy();
}

/** Null if the bytes are malformed. */
export function decodeFlushes(bytes: Uint8Array): FlushState | null {
  return readMessage(flushState, new ByteReader(bytes));
}
