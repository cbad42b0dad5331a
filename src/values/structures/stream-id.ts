/** The id of a stream's entry: one number of 128 bits, with milliseconds above a sequence number. */
import { uint64, uint64At } from "./big-endian.ts";

export type StreamId = bigint;

export const MAX_ID_PART = 2n ** 64n - 1n;
export const MAX_ID: StreamId = 2n ** 128n - 1n;
export const ID_BYTES = 16;

export function streamId(ms: bigint, sequence: bigint): StreamId {
  return (ms << 64n) | sequence;
}

export function msOf(id: StreamId): bigint {
  return id >> 64n;
}

/** As clients see it: "1700000000000-0". */
export function idText(id: StreamId): string {
  return `${msOf(id)}-${id & MAX_ID_PART}`;
}

const MAX_ID_TEXT = 127;
const ID_TEXT = /^[\t-\r ]*\+?(\d+)(?:-[\t-\r ]*\+?(\d+))?$/;

/** `sequence` completes a text that has only milliseconds. Null: the text is not an id. */
export function parseId(text: string, sequence = 0n): StreamId | null {
  const match = text.length > MAX_ID_TEXT ? null : ID_TEXT.exec(text);
  if (match?.[1] === undefined) return null;
  const [high, low] = [BigInt(match[1]), BigInt(match[2] ?? sequence)];
  return high > MAX_ID_PART || low > MAX_ID_PART ? null : streamId(high, low);
}

export function idBytes(id: StreamId): string {
  return uint64(msOf(id)) + uint64(id);
}

export function idAt(bytes: string, at: number): StreamId {
  return streamId(uint64At(bytes, at), uint64At(bytes, at + 8));
}
