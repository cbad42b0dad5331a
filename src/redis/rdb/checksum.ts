/** The checksum at the end of RDB files and of the payloads of DUMP. */

/** Lookup table for CRC-64 (Jones polynomial, reflected), split into the low and the high 32 bits of each entry. */
const CRC_LOW = new Uint32Array(256);
const CRC_HIGH = new Uint32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1n) === 1n ? (crc >> 1n) ^ 0x95ac_9329_ac4b_c9b5n : crc >> 1n;
  CRC_LOW[byte] = Number(crc & 0xffff_ffffn);
  CRC_HIGH[byte] = Number(crc >> 32n);
}

export const CHECKSUM_BYTES = 8;

export class Checksum {
  #low = 0;
  #high = 0;

  add(bytes: Uint8Array, from = 0, to = bytes.length): this {
    let low = this.#low;
    let high = this.#high;
    for (let at = from; at < to; at++) {
      const index = (low ^ (bytes[at] ?? 0)) & 0xff;
      low = ((low >>> 8) | (high << 24)) ^ (CRC_LOW[index] ?? 0);
      high = (high >>> 8) ^ (CRC_HIGH[index] ?? 0);
    }
    this.#low = low;
    this.#high = high;
    return this;
  }

  /** The stored form. */
  bytes(): Buffer {
    const bytes = Buffer.alloc(CHECKSUM_BYTES);
    bytes.writeInt32LE(this.#low, 0);
    bytes.writeInt32LE(this.#high, 4);
    return bytes;
  }
}
