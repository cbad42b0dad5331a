/** Messages between the servers of nodes, as JSON. */
import { z } from "zod";
import { packedBytesOf } from "../../buffers/kept-buffers.ts";
import { isUserKey, type Key, rawKey } from "../../base/key.ts";

export const keyShape = z.custom<Key>((key) => typeof key === "string" && isUserKey(rawKey(key)));

export function encodeMessage(message: unknown): Uint8Array {
  return packedBytesOf(JSON.stringify(message), "utf8");
}

/** Null: the message does not have this shape. It comes from a peer, so nothing is taken for granted. */
export function decodeMessage<Message>(shape: z.ZodType<Message>, bytes: Uint8Array): Message | null {
  try {
    return shape.safeParse(JSON.parse(Buffer.from(bytes).toString())).data ?? null;
  } catch {
    return null;
  }
}
