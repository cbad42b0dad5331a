/**
 * Converts keys and values of callers to bytes. Text becomes UTF-8; anything that cannot be stored unchanged is a
 * TypeError.
 */
import { packedBytesOf } from "../buffers/kept-buffers.ts";

export type Bytes = string | Uint8Array;

/**
 * The bytes of a key or value; `what` is the word for it in error messages. The result can share memory with `given`.
 *
 * Text with half of a surrogate pair is rejected: it has no UTF-8 form, and replacing the half would make different
 * keys equal. Any other typed array or buffer is accepted, and all its bytes are used.
 */
export function bytesOf(given: Bytes, what: "key" | "value"): Uint8Array {
  const source: unknown = given; // callers in JavaScript pass anything
  if (typeof source === "string") {
    if (source.isWellFormed()) return packedBytesOf(source, "utf8");
    throw new TypeError(`a ${what} cannot be text with half of a surrogate pair; pass its bytes as a Uint8Array`);
  }
  if (source instanceof Uint8Array) return source;
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer || source instanceof SharedArrayBuffer) return new Uint8Array(source);
  throw new TypeError(
    `a ${what} is a string or a Uint8Array, not ${Array.isArray(source) ? "an array" : typeof source}`,
  );
}
