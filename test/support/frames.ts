/** Single frames of the peer protocol, for tests that write the bytes of a connection themselves. */
import { FRAME_OVERHEAD, writeFrame } from "../../src/net/framing.ts";

export function encodeFrame(kind: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_OVERHEAD + payload.length);
  writeFrame(frame, 0, kind, payload);
  return frame;
}
