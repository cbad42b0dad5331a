/**
 * Hash slots of Redis Cluster. A key's slot is its CRC16 (XMODEM: polynomial 0x1021, no reflection, initial value 0)
 * modulo 16,384. The text between the first { and the next } is the hash tag. If the key has a tag that is not empty,
 * only the tag is hashed. Source: the Redis Cluster specification, "Key distribution model" and "Hash tags".
 */

import { LONG_NAME, remembering } from "./hash.ts";
import { isPageKey, type Key } from "./key.ts";

export const SLOTS = 16_384;

const POLYNOMIAL = 0x1021;
const OPEN = 0x7b;
const CLOSE = 0x7d;

const TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000) === 0 ? crc << 1 : (crc << 1) ^ POLYNOMIAL;
  return crc;
});

export function slotOfKey(key: Uint8Array): number {
  const open = key.indexOf(OPEN);
  if (open < 0) return crc16(key, 0, key.length) % SLOTS;
  const close = key.indexOf(CLOSE, open + 1);
  return close <= open + 1 ? crc16(key, 0, key.length) % SLOTS : crc16(key, open + 1, close) % SLOTS;
}

/** The slot of a key in its internal form: one character per byte, after the letter of its namespace. */
export function slotOfName(name: Key): number {
  return name.length < LONG_NAME ? computeSlot(name) : slotOfLongName(name);
}

const slotOfLongName = remembering(computeSlot);

function computeSlot(name: Key): number {
  if (isPageKey(name)) return ((name.charCodeAt(1) << 8) | name.charCodeAt(2)) % SLOTS;
  const open = name.indexOf("{", 1);
  const close = open < 0 ? -1 : name.indexOf("}", open + 1);
  const isTagged = close > open + 1;
  const [from, end] = isTagged ? [open + 1, close] : [1, name.length];
  let crc = 0;
  for (let at = from; at < end; at++) {
    crc = ((crc << 8) & 0xffff) ^ (TABLE[(crc >> 8) ^ name.charCodeAt(at)] ?? 0);
  }
  return crc % SLOTS;
}

function crc16(bytes: Uint8Array, from: number, end: number): number {
  let crc = 0;
  for (let at = from; at < end; at++) {
    crc = ((crc << 8) & 0xffff) ^ (TABLE[(crc >> 8) ^ (bytes[at] ?? 0)] ?? 0);
  }
  return crc;
}

export function areInOneSlot(keys: readonly Key[]): boolean {
  const slot = keys[0] === undefined ? 0 : slotOfName(keys[0]);
  return keys.every((key) => slotOfName(key) === slot);
}
