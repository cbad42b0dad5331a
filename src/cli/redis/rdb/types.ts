/** The types of values in RDB files other than strings: their names, and how to find the end of a value. */
import type { RdbBytes } from "./bytes.js";

/** Redis and Valkey give the numbers from 22 on different meanings. */
export type Dialect = "redis" | "valkey";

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

type OtherType = readonly [name: string, skip: Skip];

/** By type number. */
const COMMON: Readonly<Record<number, OtherType>> = {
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
};

export const OTHER_TYPES: Readonly<Record<Dialect, Readonly<Record<number, OtherType>>>> = {
  redis: {
    ...COMMON,
    24: ["hash", skipHashWithExpiries],
    25: ["hash", skipPackedHashWithExpiries],
    26: ["stream", streamOf(4)],
    27: ["stream", streamOf(5)],
    28: ["array", skipArray],
  },
  valkey: { ...COMMON, 22: ["hash", each(skipFieldWithExpiry)] },
};

export function skipLengths(bytes: RdbBytes, count: number): void {
  for (let left = count; left > 0; left--) bytes.length();
}

function skipFieldWithExpiry(bytes: RdbBytes): void {
  pair(bytes);
  bytes.skip(8);
}

/** The number of elements, the index of the last insertion if there is one, and each element with its index and form. */
function skipArray(bytes: RdbBytes): void {
  const count = bytes.length();
  if (bytes.length() !== 0) bytes.length();
  for (let left = count; left > 0; left--) {
    bytes.length();
    const form = bytes.length();
    if (form === 0 || form === 3) bytes.skipString();
    else if (form === 1 || form === 2)
      bytes.skip(8); // an integer or a double
    else throw bytes.damaged("an element of an array has an unknown form");
  }
}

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

function skipHashWithExpiries(bytes: RdbBytes): void {
  bytes.skip(8);
  each((one) => {
    one.length();
    pair(one);
  })(bytes);
}

function skipPackedHashWithExpiries(bytes: RdbBytes): void {
  bytes.skip(8);
  bytes.skipString();
}

export function skipModule(bytes: RdbBytes): void {
  bytes.length();
  skipModuleParts(bytes);
}

export function skipModuleParts(bytes: RdbBytes): void {
  for (let kind = bytes.length(); kind !== 0; kind = bytes.length()) {
    if (kind === 1 || kind === 2) bytes.length();
    else if (kind === 3) bytes.skip(4);
    else if (kind === 4) bytes.skip(8);
    else if (kind === 5) bytes.skipString();
    else throw bytes.damaged("a module's value has an unknown form");
  }
}

const streamIds = each((id) => id.skip(16));

/** What a stream remembers to recognize repeated XADDs: two limits, the ids of each producer, and two counters. */
function skipProducers(bytes: RdbBytes): void {
  skipLengths(bytes, 2);
  each((producer) => {
    producer.skipString();
    each((entry) => {
      entry.skipString();
      skipLengths(entry, 2);
    })(producer);
  })(bytes);
  skipLengths(bytes, 2);
}

/** Each format of streams has more fields than the format before it. */
function streamOf(format: 1 | 2 | 3 | 4 | 5): Skip {
  return (bytes) => {
    each(pair)(bytes);
    skipLengths(bytes, format === 1 ? 3 : 8);
    each((group) => {
      group.skipString();
      skipLengths(group, format === 1 ? 2 : 3);
      each((pending) => {
        pending.skip(24);
        pending.length();
      })(group);
      each((consumer) => {
        consumer.skipString();
        consumer.skip(format >= 3 ? 16 : 8);
        streamIds(consumer);
      })(group);
      if (format >= 5) streamIds(group); // entries that XNACK has released
    })(bytes);
    if (format >= 4) skipProducers(bytes);
  };
}
