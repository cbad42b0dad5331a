/** LCS: the longest common subsequence of two strings, by dynamic programming (Wagner and Fischer, 1974). */
import type { Key } from "../../../base/key.ts";
import { LimitError } from "../../../values/errors.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { entries, keysAt } from "../../plans/command-entry.ts";
import { writeData } from "../../plans/reply-data.ts";
import * as is from "../../plans/traits.ts";
import { command, refuse, run } from "../../plans/words.ts";
import { NO_BYTES } from "./bit-string.ts";

/** Of the two lengths. So the shorter string has at most 4,096 bytes, and a cell of the table needs 16 bits. */
const MAX_PRODUCT = 2 ** 24;

/** Consecutive bytes of the subsequence, with their offsets in both strings. */
interface Match {
  readonly inA: number;
  readonly inB: number;
  readonly length: number;
}

/** Returns the length of the subsequence of the prefixes that end at two offsets. */
function tableOf(a: Uint8Array, b: Uint8Array): (inA: number, inB: number) => number {
  if (a.length * b.length > MAX_PRODUCT) {
    throw new LimitError(`the product of the two lengths exceeds ${MAX_PRODUCT}; use GET and compare in the client`);
  }
  const cells = new Uint16Array(a.length * b.length);
  const at = (inA: number, inB: number): number => (inA < 0 || inB < 0 ? 0 : (cells[inA * b.length + inB] ?? 0));
  for (let i = 0; i < a.length; i++) {
    for (let j = 0; j < b.length; j++) {
      cells[i * b.length + j] = a[i] === b[j] ? at(i - 1, j - 1) + 1 : Math.max(at(i - 1, j), at(i, j - 1));
    }
  }
  return at;
}

/** The last match comes first. */
function matchesOf(a: Uint8Array, b: Uint8Array): Match[] {
  const lengthAt = tableOf(a, b);
  const matches: Match[] = [];
  for (let i = a.length - 1, j = b.length - 1; i >= 0 && j >= 0;) {
    const end = i;
    for (; i >= 0 && a[i] === b[j]; i--) j--;
    if (i < end) matches.push({ inA: i + 1, inB: j + 1, length: end - i });
    else if (lengthAt(i - 1, j) > lengthAt(i, j - 1)) i--;
    else j--;
  }
  return matches;
}

/** Cells of the table that take as long as reading one element. */
const CELLS_PER_ELEMENT = 64;

function stringAt(keyspace: Keyspace, key: Key): Uint8Array {
  if ((keyspace.kindOf(key) ?? "string") !== "string") refuse("ERR The specified keys must contain string values");
  return keyspace.string(key) ?? NO_BYTES;
}

const lcs = command((words) =>
  run(words.keys(1, 3), (keyspace, out) => {
    const [a, b] = [stringAt(keyspace, words.key(1)), stringAt(keyspace, words.key(2))];
    const options = new Set<string>();
    let least = 0;
    for (let at = 3; at < words.length; at++) {
      if (words.option(at) === "minmatchlen") least = words.integer(++at);
      else options.add(words.oneOf(at, ["len", "idx", "withmatchlen"]));
    }
    if (options.has("len") && options.has("idx"))
      refuse("ERR If you want both the length and indexes, please just use IDX.");
    keyspace.spend((a.length * b.length) / CELLS_PER_ELEMENT);
    const matches = matchesOf(a, b);
    const common = Buffer.concat(matches.map(({ inA, length }) => a.subarray(inA, inA + length)).reverse());
    if (options.has("idx")) {
      const shown = matches
        .filter(({ length }) => length >= least)
        .map(({ inA, inB, length }) => {
          const ranges = [inA, inB].map((from) => [from, from + length - 1]);
          return options.has("withmatchlen") ? [...ranges, length] : ranges;
        });
      writeData(out, { matches: shown, len: common.length });
    } else if (options.has("len")) out.integer(common.length);
    else out.bulk(common);
  }),
);

export const LCS_COMMANDS = entries("string", is.READS, [
  ["lcs", -3, "7.0.0", "Returns the longest subsequence that two values share.", lcs, keysAt(1, 2, 1, "RO access")],
]);
