/**
 * Reads the strings of an RDB file, with their databases and deadlines. Values of other types are skipped and counted.
 * Unknown types end the reading, because nothing says how long they are.
 */
import type { KeyValue } from "../../codec/key-value.js";
import { CommandError, EXIT } from "../exit.js";
import { RdbBytes } from "./rdb-bytes.js";

/** A string with its key, or the name of another type. */
export type RdbItem = KeyValue | { readonly type: string };

const SLOT_INFO = 244;
const FUNCTION = 245;
const MODULE_AUX = 247;
const IDLE = 248;
const FREQUENCY = 249;
const AUX = 250;
const RESIZE = 251;
const EXPIRY_MS = 252;
const EXPIRY_SECONDS = 253;
const SELECT = 254;
const END = 255;

type Skip = (bytes: RdbBytes) => void;

const oneString: Skip = (bytes) => bytes.skipString();

/** Returns a Skip for a sequence: it reads the number of elements, then calls `skip` for each element. */
function each(skip: Skip): Skip {
  return (bytes) => {
    for (let left = bytes.length(); left > 0; left--) skip(bytes);
  };
}

const pair: Skip = (bytes) => {
  bytes.skipString();
  bytes.skipString();
};

/** By type number: its name, and how a value is skipped. */
const OTHERS: Readonly<Record<number, readonly [name: string, skip: Skip]>> = {
  1: ["list", each(oneString)],
  2: ["set", each(oneString)],
  3: ["zset", each(skipTextScore)],
  4: ["hash", each(pair)],
  5: ["zset", each(skipScore)],
  7: ["module", skipModule],
  9: ["hash", oneString],
  10: ["list", oneString],
  11: ["set", oneString],
  12: ["zset", oneString],
  13: ["hash", oneString],
  14: ["list", each(oneString)],
  15: ["stream", streamOf(1)],
  16: ["hash", oneString],
  17: ["zset", oneString],
  18: ["list", each(skipNode)],
  19: ["stream", streamOf(2)],
  20: ["set", oneString],
  21: ["stream", streamOf(3)],
  24: ["hash", skipHashWithDeadlines],
  25: ["hash", skipPackedHashWithDeadlines],
};

function skipTextScore(bytes: RdbBytes): void {
  bytes.skipString();
  const length = bytes.u8();
  if (length < 253) bytes.skip(length); // 253 to 255 stand for not-a-number and the infinities
}

function skipScore(bytes: RdbBytes): void {
  bytes.skipString();
  bytes.skip(8);
}

/** A node of a list: its kind and its content. */
function skipNode(bytes: RdbBytes): void {
  bytes.length();
  bytes.skipString();
}

function skipHashWithDeadlines(bytes: RdbBytes): void {
  bytes.skip(8);
  each((one) => {
    one.length();
    pair(one);
  })(bytes);
}

function skipPackedHashWithDeadlines(bytes: RdbBytes): void {
  bytes.skip(8);
  bytes.skipString();
}

function skipModule(bytes: RdbBytes): void {
  bytes.length();
  skipModuleParts(bytes);
}

function skipModuleParts(bytes: RdbBytes): void {
  for (let kind = bytes.length(); kind !== 0; kind = bytes.length()) {
    if (kind === 1 || kind === 2) bytes.length();
    else if (kind === 3) bytes.skip(4);
    else if (kind === 4) bytes.skip(8);
    else if (kind === 5) bytes.skipString();
    else throw bytes.damaged("a module's value has an unknown form");
  }
}

/** Streams have three formats; each has more numeric fields than the format before it. */
function streamOf(format: 1 | 2 | 3): Skip {
  const lengths = (bytes: RdbBytes, count: number): void => {
    for (let left = count; left > 0; left--) bytes.length();
  };
  return (bytes) => {
    each(pair)(bytes);
    lengths(bytes, format === 1 ? 3 : 8);
    each((group) => {
      group.skipString();
      lengths(group, format === 1 ? 2 : 3);
      each((pending) => {
        pending.skip(24);
        pending.length();
      })(group);
      each((consumer) => {
        consumer.skipString();
        consumer.skip(format === 3 ? 16 : 8);
        each((id) => id.skip(16))(consumer);
      })(group);
    })(bytes);
  };
}

/** Yields all keys. Throws a CommandError if the file is damaged or of an unknown form. */
export function* itemsOfRdb(path: string, onPosition: (bytes: number) => void): Generator<RdbItem> {
  const bytes = new RdbBytes(path);
  try {
    const magic = bytes.take(9).toString("latin1");
    if (!/^(REDIS\d{4}|VALKEY\d{3})$/.test(magic)) {
      const hint = "a file of plogdb export is read with redis-cli --pipe";
      throw new CommandError(EXIT.data, `${path} is not an RDB file (${hint})`);
    }
    let [database, expiryMs] = [0, 0];
    for (let type = bytes.u8(); type !== END; type = bytes.u8()) {
      onPosition(bytes.position);
      if (type === SELECT) database = bytes.length();
      else if (type === EXPIRY_MS) expiryMs = Number(bytes.take(8).readBigInt64LE());
      else if (type === EXPIRY_SECONDS) expiryMs = bytes.take(4).readInt32LE() * 1000;
      else if (!skipNote(bytes, type)) {
        const key = bytes.string().toString("latin1");
        const other = OTHERS[type];
        if (type === 0) yield { bucket: 0, database, key, version: 0, expiryMs, value: bytes.string() };
        else if (other === undefined) throw bytes.damaged(`type ${type} is unknown: import from the running server`);
        else {
          other[1](bytes);
          yield { type: other[0] };
        }
        expiryMs = 0;
      }
    }
    if (!magic.startsWith("REDIS") || Number(magic.slice(5)) >= 5) bytes.checksum();
  } finally {
    bytes.close();
  }
}

/** Skips an entry that is no key. Returns false if `type` begins a key. */
function skipNote(bytes: RdbBytes, type: number): boolean {
  if (type === AUX) pair(bytes);
  else if (type === FUNCTION) bytes.skipString();
  else if (type === FREQUENCY) bytes.skip(1);
  else if (type === IDLE) bytes.length();
  else if (type === RESIZE || type === SLOT_INFO) {
    for (let left = type === RESIZE ? 2 : 3; left > 0; left--) bytes.length();
  } else if (type === MODULE_AUX) skipModule(bytes);
  else return false;
  return true;
}
