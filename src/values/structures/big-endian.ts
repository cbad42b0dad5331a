/** Unsigned integers as byte strings of fixed length. The most significant byte comes first, so both sort alike. */

const LOW = 2 ** 32;
const scratch = new DataView(new ArrayBuffer(8));

export function uint32(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff);
}

export function uint32At(bytes: string, at: number): number {
  return uint16At(bytes, at) * 0x1_0000 + uint16At(bytes, at + 2);
}

function uint16At(bytes: string, at: number): number {
  return (bytes.charCodeAt(at) << 8) | bytes.charCodeAt(at + 1);
}

export function uint48(value: number): string {
  const high = Math.floor(value / LOW);
  return String.fromCharCode(high >>> 8, high & 0xff) + uint32(value);
}

export function uint48At(bytes: string, at: number): number {
  return uint16At(bytes, at) * LOW + uint32At(bytes, at + 2);
}

/** The lowest 64 bits of `value`. */
export function uint64(value: bigint): string {
  scratch.setBigUint64(0, value);
  return uint32(scratch.getUint32(0)) + uint32(scratch.getUint32(4));
}

export function uint64At(bytes: string, at: number): bigint {
  scratch.setUint32(0, uint32At(bytes, at));
  scratch.setUint32(4, uint32At(bytes, at + 4));
  return scratch.getBigUint64(0);
}

/** An integer from 0 to 2^53 in any number of bytes. */
export function uint(value: number, bytes: number): string {
  let text = "";
  for (let rest = value; text.length < bytes; rest = Math.floor(rest / 256))
    text = String.fromCharCode(rest % 256) + text;
  return text;
}

export function uintAt(text: string, from: number, bytes: number): number {
  let value = 0;
  for (let at = from; at < from + bytes; at++) value = value * 256 + text.charCodeAt(at);
  return value;
}
