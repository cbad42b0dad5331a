/** A part of a stream of messages between two nodes (message-streams.ts), and its acknowledgement, as bytes. */
import { z } from "zod";
import { packedBuffer } from "../../buffers/kept-buffers.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";

/** Part of the wire format: append only. */
export const MESSAGE_KINDS = ["publish", "shard-publish", "events", "changes"] as const;
export type MessageKind = (typeof MESSAGE_KINDS)[number];

const headShape = z.object({
  to: z.string(),
  stream: z.number(),
  /** The messages of a stream count from 0. These are the first one of the batch, and the oldest that the sender has. */
  first: z.int(),
  oldest: z.int(),
  /** The sender has dropped messages before this one, and the youngest of them has this age. */
  lostBefore: z.int(),
  lostAgeMs: z.number(),
});
export type BatchHead = z.infer<typeof headShape>;

export interface BatchItem {
  readonly kind: MessageKind;
  readonly ageMs: number;
  readonly bytes: Uint8Array;
}

/** `next`: the message that the receiver awaits. `receivers`: one number for each message that it has just taken. */
export const acknowledgementShape = z.object({ next: z.int(), receivers: z.array(z.int()) });
export type Acknowledgement = z.infer<typeof acknowledgementShape>;

/** No JSON begins with it. */
const MARK = 0;
/** The mark and the length of the head; the kind, age and length of an item. */
const [START_BYTES, ITEM_BYTES] = [5, 9];

export function isBatch(bytes: Uint8Array): boolean {
  return bytes[0] === MARK;
}

export function encodeBatch(head: BatchHead, items: readonly BatchItem[]): Uint8Array {
  const text = encodeMessage(head);
  let at = START_BYTES + text.length;
  const out = packedBuffer(items.reduce((sum, { bytes }) => sum + ITEM_BYTES + bytes.length, at));
  out[0] = MARK;
  out.writeUInt32LE(text.length, 1);
  out.set(text, START_BYTES);
  for (const { kind, ageMs, bytes } of items) {
    out[at] = MESSAGE_KINDS.indexOf(kind);
    out.writeUInt32LE(Math.min(ageMs, 2 ** 32 - 1), at + 1);
    out.writeUInt32LE(bytes.length, at + 5);
    out.set(bytes, at + ITEM_BYTES);
    at += ITEM_BYTES + bytes.length;
  }
  return out;
}

/** Null: the bytes are malformed. The items share their memory. */
export function decodeBatch(bytes: Uint8Array): { head: BatchHead; items: BatchItem[] } | null {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (view.length < START_BYTES) return null;
  let at = START_BYTES + view.readUInt32LE(1);
  const head = decodeMessage(headShape, view.subarray(START_BYTES, at));
  const items: BatchItem[] = [];
  while (at + ITEM_BYTES <= view.length) {
    const [kind, end] = [MESSAGE_KINDS[view.readUInt8(at)], at + ITEM_BYTES + view.readUInt32LE(at + 5)];
    if (kind === undefined) return null;
    items.push({ kind, ageMs: view.readUInt32LE(at + 1), bytes: view.subarray(at + ITEM_BYTES, end) });
    at = end;
  }
  return head === null || at !== view.length ? null : { head, items };
}
