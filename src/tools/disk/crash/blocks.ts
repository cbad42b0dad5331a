/**
 * The crash test without the engine: blocks of 4 KiB that are overwritten in place, in a scattered order.
 *
 * Block 0 is a label, and the others are the slots. Write number n goes to slot n * STRIDE mod slots, so each pass
 * visits every slot once. The first pass fills the file. Each sector names its file, write and position, and its other
 * bytes follow from these. So every sector can be recognized alone, wherever it is found.
 */
import { randomInt } from "node:crypto";
import { Random } from "../../../base/random.ts";
import type { OddBlock, Survey, Writer } from "./rounds.ts";

export const BLOCK_BYTES = 4096;
export const SECTOR_BYTES = 512;
/** Blocks in the longest transfer. */
export const CHUNK_BLOCKS = 256;
/** 256 GiB. A survey needs 8 bytes of memory for each slot. */
export const MAX_SLOTS = 2 ** 26;
/** Writes before each flush. */
export const GROUP = 8;
/** A prime above MAX_SLOTS. */
const STRIDE = 82_589_933;
const SECTORS = BLOCK_BYTES / SECTOR_BYTES;
const STAMP_BYTES = 24;
const LABEL = /^plogdb crash test, file (\d{1,10}), (\d{1,8}) slots\n/;
/** A plan lists at most this many odd blocks, the oldest first. An honest disk has at most GROUP. */
const MAX_LOGGED = 10_000;
const ZEROS = Buffer.alloc(SECTOR_BYTES);

/** A file or device. Offsets and lengths are whole blocks. */
export interface Disk {
  read(offset: number, into: Buffer): void;
  write(offset: number, data: Buffer): void;
  flush(): void;
}

export interface Label {
  readonly id: number;
  readonly slots: number;
}

interface Stamp {
  readonly serial: number;
  readonly round: number;
  readonly ms: number;
}

/** Which write goes where. */
export class Layout {
  readonly slots: number;
  readonly #inverse: number;

  constructor(slots: number) {
    this.slots = slots;
    let inverse = 1;
    while (inverse < slots && this.slotOf(inverse) !== 1) inverse++;
    this.#inverse = inverse;
  }

  slotOf(serial: number): number {
    return ((serial % this.slots) * STRIDE) % this.slots;
  }

  /** The last write to the slot up to `through`. The first pass is always complete. */
  newestIn(slot: number, through: number): number {
    const first = (slot * this.#inverse) % this.slots;
    return first + Math.max(0, Math.floor((through - first) / this.slots)) * this.slots;
  }
}

export function offsetOf(slot: number): number {
  return (slot + 1) * BLOCK_BYTES;
}

function fillerOf(view: DataView, at: number): Random {
  let seed = 0;
  for (let i = 0; i < STAMP_BYTES; i += 4)
    seed = Math.imul(seed ^ (seed >>> 15) ^ view.getUint32(at + i, true), 0x9e3779b1);
  return new Random(seed);
}

export function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function stampBlock(block: Buffer, id: number, { serial, round, ms }: Stamp): Buffer {
  const view = viewOf(block);
  for (let sector = 0, at = 0; sector < SECTORS; sector++, at += SECTOR_BYTES) {
    view.setUint32(at, id, true);
    view.setUint32(at + 4, sector, true);
    view.setFloat64(at + 8, serial, true);
    view.setUint32(at + 16, round, true);
    view.setUint32(at + 20, ms, true);
    const filler = fillerOf(view, at);
    for (let i = STAMP_BYTES; i < SECTOR_BYTES; i += 4) view.setUint32(at + i, filler.next32(), true);
  }
  return block;
}

/** Null: the sector is not an intact one of this file. */
function stampAt(view: DataView, at: number, id: number): (Stamp & { readonly sector: number }) | null {
  if (view.getUint32(at, true) !== id) return null;
  const filler = fillerOf(view, at);
  for (let i = STAMP_BYTES; i < SECTOR_BYTES; i += 4) if (view.getUint32(at + i, true) !== filler.next32()) return null;
  return {
    sector: view.getUint32(at + 4, true),
    serial: view.getFloat64(at + 8, true),
    round: view.getUint32(at + 16, true),
    ms: view.getUint32(at + 20, true),
  };
}

export function readLabel(disk: Disk): Label | null {
  const block = Buffer.alloc(BLOCK_BYTES);
  disk.read(0, block);
  const match = LABEL.exec(block.toString("latin1"));
  return match === null ? null : { id: Number(match[1]), slots: Number(match[2]) };
}

/** Gets the share of a pass that is done. */
type OnProgress = (share: number) => void;
type BlockSurvey = Survey & { readonly odd: OddBlock[] };

/** Writes the first pass. Until that is durable, the label says "0 slots". */
export function formatBlocks(disk: Disk, bytes: number, onProgress?: OnProgress): Label {
  const id = randomInt(1, 2 ** 32);
  const layout = new Layout(Math.floor(bytes / BLOCK_BYTES) - 1);
  const writeLabel = (slots: number): void => {
    disk.write(0, Buffer.from(`plogdb crash test, file ${id}, ${slots} slots\n`.padEnd(BLOCK_BYTES, "\0")));
    disk.flush();
  };
  writeLabel(0);
  for (let first = 0; first < layout.slots; first += CHUNK_BLOCKS) {
    const chunk = Buffer.alloc(Math.min(CHUNK_BLOCKS, layout.slots - first) * BLOCK_BYTES);
    for (let i = 0; i * BLOCK_BYTES < chunk.length; i++) {
      stampBlock(chunk.subarray(i * BLOCK_BYTES), id, { serial: layout.newestIn(first + i, 0), round: 0, ms: 0 });
    }
    disk.write(offsetOf(first), chunk);
    onProgress?.(first / layout.slots);
  }
  disk.flush();
  writeLabel(layout.slots);
  return { id, slots: layout.slots };
}

/** `onOwn` gets the stamp of each sector that is in its right place. */
function examine(block: Buffer, slot: number, id: number, layout: Layout, onOwn: (stamp: Stamp) => void): OddBlock {
  const found: OddBlock = { slot, oldest: -1, newest: -1, stray: -1, rest: "none" };
  const view = viewOf(block);
  for (let sector = 0, at = 0; sector < SECTORS; sector++, at += SECTOR_BYTES) {
    const stamp = stampAt(view, at, id);
    if (stamp === null) {
      found.rest = found.rest !== "garbage" && ZEROS.compare(block, at, at + SECTOR_BYTES) === 0 ? "zeros" : "garbage";
    } else if (stamp.sector !== sector || layout.slotOf(stamp.serial) !== slot) found.stray = stamp.serial;
    else {
      found.oldest = found.oldest < 0 ? stamp.serial : Math.min(found.oldest, stamp.serial);
      found.newest = Math.max(found.newest, stamp.serial);
      onOwn(stamp);
    }
  }
  return found;
}

/** Reads all slots, and lists those that differ from a disk with exactly the writes up to the newest one. */
export function surveyBlocks(disk: Disk, label: Label, onProgress?: OnProgress): BlockSurvey {
  const steps = surveyInSteps(disk, label);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) onProgress?.(step.value);
  return step.value;
}

/** Yields the share that is done. */
export function* surveyInSteps(disk: Disk, { id, slots }: Label): Generator<number, BlockSurvey> {
  const layout = new Layout(slots);
  const whole = new Float64Array(slots).fill(-1);
  const odd: OddBlock[] = [];
  let last: Stamp = { serial: slots - 1, round: 0, ms: 0 };
  const onOwn = (stamp: Stamp): void => {
    if (stamp.serial > last.serial) last = stamp;
  };
  for (let first = 0; first < slots; first += CHUNK_BLOCKS) {
    const chunk = Buffer.alloc(Math.min(CHUNK_BLOCKS, slots - first) * BLOCK_BYTES);
    disk.read(offsetOf(first), chunk);
    for (let i = 0; i * BLOCK_BYTES < chunk.length; i++) {
      const found = examine(chunk.subarray(i * BLOCK_BYTES), first + i, id, layout, onOwn);
      if (found.rest === "none" && found.stray < 0 && found.oldest === found.newest) whole[first + i] = found.newest;
      else odd.push(found);
    }
    yield first / slots;
  }
  whole.forEach((serial, slot) => {
    if (serial >= 0 && serial !== layout.newestIn(slot, last.serial))
      odd.push({ slot, oldest: serial, newest: serial, stray: -1, rest: "none" });
  });
  odd.sort((a, b) => layout.newestIn(a.slot, last.serial) - layout.newestIn(b.slot, last.serial));
  return { store: String(id), highest: last.serial, round: last.round, ms: last.ms, odd };
}

export function blockWriter(
  disk: Disk,
  label: Label,
  durability: "flush" | "device",
  onProgress?: OnProgress,
): Omit<Writer, "close"> {
  const found = surveyBlocks(disk, label, onProgress);
  const layout = new Layout(label.slots);
  const block = Buffer.alloc(BLOCK_BYTES);
  const put = (stamp: Stamp): void =>
    disk.write(offsetOf(layout.slotOf(stamp.serial)), stampBlock(block, label.id, stamp));
  return {
    found: { ...found, odd: found.odd.slice(0, MAX_LOGGED) },
    keys: label.slots,
    batch: GROUP,
    depth: 1,
    write({ round = 0, first: start }, first, ms) {
      if (first === start) {
        // The log has the survey now. Completes the writes that the crash has interrupted.
        for (const { slot } of found.odd) put({ serial: layout.newestIn(slot, found.highest), round, ms });
        disk.flush();
      }
      for (let serial = first; serial < first + GROUP; serial++) put({ serial, round, ms });
      if (durability === "flush") disk.flush();
      return Promise.resolve();
    },
  };
}
