/**
 * The content of a verifying job's blocks. As in the crash test, every sector can be recognized alone, wherever it is found.
 * But there is no label, because a job may have any part of a file, and may read it with another block size.
 *
 * A sector begins with: checksum (u32), pass (u32), its offset plus FIRST and LAST (f64), and run (f64).
 * native/device/test_sectors.cc writes the blocks, and recognizes the intact ones. This file explains the others.
 */
import { SECTOR_BYTES, viewOf } from "../crash/blocks.ts";
import type { FaultKind } from "../crash/rounds.ts";
import { fillWithPattern, type Pattern } from "./pattern.ts";
import type { Block } from "./sequence.ts";

/** `run`: when the writer began, in ms since 1970. */
export interface Version {
  readonly run: number;
  readonly pass: number;
}

export interface Content {
  /** Null: random bytes. */
  readonly pattern: Pattern | null;
  /** False for `verify=pattern`. */
  readonly hasHeaders: boolean;
}

/** The result of a read: the version of an intact block, or the bytes of any other. */
export type Reading = Version | Buffer | "unreadable" | "beyond the end";

export interface Found {
  /** Some sector is certainly one of such a job. */
  isOurs: boolean;
  damage: { readonly kind: FaultKind; readonly found: string } | null;
  /** Of the intact sectors in their right place, without repetitions. */
  readonly versions: Version[];
  /** The version changes in the middle of a write. */
  isMixed: boolean;
}

const HEADER_BYTES = 24;
/** The sector is the first or the last one of its write. */
const [FIRST, LAST] = [1, 2];
const ZEROS = Buffer.alloc(SECTOR_BYTES);
export const TORN = { kind: "torn", found: "only some of its sectors are there" } as const;

/** Each step is reversible, so the change of any one word changes the sum. */
function checksumOf(view: DataView, at: number): number {
  let sum = 0x706c6f67;
  for (let i = 4; i < SECTOR_BYTES; i += 4) {
    sum = Math.imul(sum ^ view.getInt32(at + i, true), 0x9e3779b1);
    sum ^= sum >>> 15;
  }
  return sum >>> 0;
}

export function examine(data: Buffer, { offset }: Pick<Block, "offset">, { pattern, hasHeaders }: Content): Found {
  const found: Found = { isOurs: false, damage: null, versions: [], isMixed: false };
  const wanted = pattern && fillWithPattern(Buffer.allocUnsafe(data.length), pattern, offset);
  const view = viewOf(data);
  let [hasZeros, endsWrite] = [false, true];
  for (let at = 0; at < data.length; at += SECTOR_BYTES) {
    const [from, end] = [at + (hasHeaders ? HEADER_BYTES : 0), Math.min(data.length, at + SECTOR_BYTES)];
    const hasPattern = wanted === null || wanted.compare(data, from, end, from, end) === 0;
    if (!(hasHeaders ? view.getUint32(at, true) === checksumOf(view, at) : hasPattern)) {
      if (ZEROS.compare(data, at, end, 0, end - at) === 0) hasZeros = true;
      else
        found.damage ??= {
          kind: "corrupt",
          found: `the sector at byte ${offset + at} has other bytes than were written`,
        };
      continue;
    }
    found.isOurs = true;
    if (!hasHeaders) continue;
    const [pass, place, run] = [
      view.getUint32(at + 4, true),
      view.getFloat64(at + 8, true),
      view.getFloat64(at + 16, true),
    ];
    const [flags, before] = [place % SECTOR_BYTES, found.versions.at(-1)];
    if (place - flags !== offset + at)
      found.damage ??= { kind: "misplaced", found: `data for byte ${place - flags} are there` };
    else if (!hasPattern) found.damage ??= { kind: "stale", found: "it has the pattern of another job" };
    else if (before?.run !== run || before.pass !== pass) {
      found.versions.push({ run, pass });
      found.isMixed ||= !endsWrite && (flags & FIRST) === 0;
    }
    endsWrite = (flags & LAST) !== 0;
  }
  if (hasZeros) found.damage ??= found.isOurs ? TORN : { kind: "lost", found: "it is empty" };
  return found;
}
