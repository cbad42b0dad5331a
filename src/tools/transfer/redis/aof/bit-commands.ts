/** The effects of SETBIT, BITFIELD and BITOP. Bit 0 is the highest bit of the first byte. */
import { BadCommand, integerOf, type LoggedCommand } from "./command-reader.ts";
import { type ReplayedKeys, valueOf } from "./keyspace.ts";

export function setBit(space: ReplayedKeys, command: LoggedCommand): void {
  const offset = command.index(2);
  const value = space.grown(command.key(1), Math.floor(offset / 8) + 1);
  if (value !== null) writeBits(value, offset, 1, command.integer(3));
}

export function bitField(space: ReplayedKeys, command: LoggedCommand): void {
  let overflow = "wrap";
  for (let at = 2; at < command.words.length;) {
    const verb = command.option(at);
    if (verb === "overflow") overflow = command.option(at + 1);
    else if (verb === "set" || verb === "incrby") changeField(space, command, at, overflow);
    else if (verb !== "get") throw new BadCommand("has an unknown option");
    at += verb === "overflow" ? 2 : verb === "get" ? 3 : 4;
  }
}

/** The words from `at` on are SET or INCRBY, the type, the offset and a number. */
function changeField(space: ReplayedKeys, command: LoggedCommand, at: number, overflow: string): void {
  const [, sign, digits] = /^([iu])(\d\d?)$/.exec(command.option(at + 1)) ?? [];
  const [bits, isSigned, place] = [Number(digits), sign === "i", command.option(at + 2)];
  const offset = place.startsWith("#") ? Number(integerOf(place.slice(1))) * bits : command.index(at + 2);
  if (!(bits >= 1 && bits <= 64 && offset >= 0)) throw new BadCommand("has an invalid field");
  const value = space.grown(command.key(1), Math.ceil((offset + bits) / 8));
  if (value === null) return;
  const typed = (width: number, raw: bigint): bigint =>
    isSigned ? BigInt.asIntN(width, raw) : BigInt.asUintN(width, raw);
  const given = command.integer(at + 3);
  const exact = command.option(at) === "set" ? typed(64, given) : typed(bits, readBits(value, offset, bits)) + given;
  const most = (1n << BigInt(isSigned ? bits - 1 : bits)) - 1n;
  if (overflow === "wrap" || typed(bits, exact) === exact) writeBits(value, offset, bits, exact);
  else if (overflow === "sat") writeBits(value, offset, bits, exact > most ? most : ~most);
}

function readBits(value: Buffer, offset: number, count: number): bigint {
  let result = 0n;
  for (let at = offset; at < offset + count; at++) {
    result = (result << 1n) | BigInt((value.readUInt8(at >>> 3) >> (7 - (at & 7))) & 1);
  }
  return result;
}

function writeBits(value: Buffer, offset: number, count: number, bits: bigint): void {
  for (let at = offset + count - 1, rest = bits; at >= offset; at--, rest >>= 1n) {
    const [byte, mask] = [value.readUInt8(at >>> 3), 0x80 >> (at & 7)];
    value[at >>> 3] = (rest & 1n) === 1n ? byte | mask : byte & ~mask;
  }
}

const union = (bytes: readonly number[]): number => bytes.reduce((sum, byte) => sum | byte, 0);

/** Each computes a byte of the result from the bytes of the sources. */
const OPERATIONS = new Map<string, (bytes: readonly number[]) => number>([
  ["and", (bytes) => bytes.reduce((sum, byte) => sum & byte)],
  ["or", union],
  ["xor", (bytes) => bytes.reduce((sum, byte) => sum ^ byte)],
  ["not", ([first = 0]) => ~first],
  ["diff", ([first = 0, ...others]) => first & ~union(others)],
  ["diff1", ([first = 0, ...others]) => ~first & union(others)],
  ["andor", ([first = 0, ...others]) => first & union(others)],
  ["one", exactlyOnce],
]);

function exactlyOnce(bytes: readonly number[]): number {
  let [seen, repeated] = [0, 0];
  for (const byte of bytes) {
    repeated |= seen & byte;
    seen |= byte;
  }
  return seen & ~repeated;
}

export function bitOperation(space: ReplayedKeys, command: LoggedCommand): void {
  const [operation, key] = [OPERATIONS.get(command.option(1)), command.key(2)];
  if (operation === undefined) throw new BadCommand("has an unknown operation");
  const sources = command.words.slice(3).map((word) => space.string(word.toString("latin1")));
  const opaque = sources.find((entry) => entry?.kind === "opaque");
  const values = sources.map((entry) => (entry?.kind === "string" ? valueOf(entry) : Buffer.alloc(0)));
  const result = new Uint8Array(values.reduce((most, { length }) => Math.max(most, length), 0));
  if (opaque !== undefined) space.keys().set(key, { ...opaque, expiryMs: 0 });
  else if (result.length === 0) space.keys().delete(key);
  else
    space.set(
      key,
      result.map((_, at) => operation(values.map((value) => value[at] ?? 0))),
      0,
    );
}
