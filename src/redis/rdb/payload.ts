/** The payload of DUMP: entries as in an RDB file, the version of the format, and a checksum. Texts are byte strings. */
import { RdbBytes, sourceOfBytes } from "./bytes.ts";
import { Checksum, CHECKSUM_BYTES } from "./checksum.ts";

/** That of Redis 7.2. Older servers refuse it. */
export const RDB_VERSION = 11;
const TRAILER_BYTES = 2 + CHECKSUM_BYTES;

export function rdbLength(length: number | bigint): string {
  if (length < 64) return String.fromCharCode(Number(length));
  if (length < 16_384) return String.fromCharCode(64 + (Number(length) >> 8), Number(length) & 255);
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(length));
  return length < 2 ** 32 ? `\x80${bytes.toString("latin1", 4)}` : `\x81${bytes.toString("latin1")}`;
}

export function rdbString(text: string): string {
  return rdbLength(text.length) + text;
}

export class PayloadWriter {
  bytes = 0;
  readonly #pieces: Buffer[] = [];
  readonly #checksum = new Checksum();

  add(text: string): this {
    const piece = Buffer.from(text, "latin1");
    this.#pieces.push(piece);
    this.#checksum.add(piece);
    this.bytes += piece.length;
    return this;
  }

  end(version: number): Buffer {
    this.add(String.fromCharCode(version & 255, version >> 8));
    return Buffer.concat([...this.#pieces, this.#checksum.bytes()]);
  }
}

export function payloadOf(body: string, version = RDB_VERSION): Buffer {
  return new PayloadWriter().add(body).end(version);
}

/** Null if the checksum is wrong. The reader throws DamagedRdb. */
export function openPayload(payload: Uint8Array): { readonly version: number; readonly body: RdbBytes } | null {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  const [bodyEnd, end] = [bytes.length - TRAILER_BYTES, bytes.length - CHECKSUM_BYTES];
  if (bodyEnd < 0 || !new Checksum().add(bytes, 0, end).bytes().equals(bytes.subarray(end))) return null;
  const body = new RdbBytes(sourceOfBytes("the payload", bytes.subarray(0, bodyEnd)));
  return { version: bytes.readUInt16LE(bodyEnd), body };
}
