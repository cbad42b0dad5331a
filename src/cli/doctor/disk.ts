/**
 * Checks of the place for a volume: content, file system, free space, cache and zones. The time of a durable write is
 * measured with the engine in a directory beside the data. Existing data are not touched.
 */
import { accessSync, constants, existsSync, mkdtempSync, rmSync, statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { KvStore } from "../../kv/kv-store.ts";
import { openStore } from "../../kv/open-store.ts";
import { type Durability, formatSize, type ServerConfig } from "../../config/index.ts";
import { countInDirectory } from "../../config/workers.ts";
import { namesIn } from "../workers/directories.ts";
import { type Finding, note, ok, problem, unknown } from "./finding.ts";
import { QUIET } from "../../storage/native/disk-tools.ts";
import { VOLUME_FILE } from "../../storage/native/open-native.ts";
import {
  deviceFactsOf,
  type Flaw,
  flawsOf,
  flawsOfCache,
  flawsOfName,
  writeCacheOf,
} from "../../storage/places/devices.ts";
import { deviceBytesOf, diskAt } from "../../storage/places/disks.ts";
import { existingAbove, isInMemory, mountOf, realPlaceOf } from "../../storage/places/mounts.ts";
import {
  contentOf,
  COPIES_ON_WRITE,
  copiesOnWrite,
  doubtOf,
  isTemporary,
  mistakeAt,
  refusalAt,
} from "../../storage/places/place.ts";

const MIB = 2 ** 20;
const TEST_BYTES = 16 * MIB;
const WRITES = 200;
const MOST_MS = 3000;
/** Durations of a durable write. Above SLOW_US, writes are slow. Above LATE_US, nodes look dead to each other. */
const SLOW_US = 10_000;
const LATE_US = 100_000;

const CHECK_PATH = "check the path, and that its disk is mounted";
const KEEP_SPACE = "keep space free: see docs/operate/disks.md#copy-on-write";
const IS_MEMORY = "is memory: everything is lost at a restart";
const SHARES_BLOCKS =
  "if a snapshot or copy of a running node shares its blocks (copy-on-write), a full file system stops the node";

/** File systems without O_DIRECT, without a durable flush, or whose flush depends on another machine. */
const UNFIT: Readonly<Record<string, string>> = {
  tmpfs: IS_MEMORY,
  ramfs: IS_MEMORY,
  overlay: "belongs to the container and is deleted with it",
  nfs: "is on another machine",
  nfs4: "is on another machine",
  cifs: "is on another machine",
};

/** `sizeBytes`: planned for this volume. */
export async function checkDisk(path: string, sizeBytes: number, durability: Durability): Promise<Finding[]> {
  const mistake = mistakeOfPath(path);
  if (mistake !== null) return [problem(path, mistake, CHECK_PATH)];
  const existing = existingAbove(path);
  if (statSync(existing).isBlockDevice()) {
    const action = "measure an unused device with: plogdb bench disk --destroy --dir DEVICE";
    return [...judgePlace(path, sizeBytes, durability), unknown(path, "is a device, and is not measured here", action)];
  }
  return [
    ...(existing === path ? [] : [note(path, `does not exist yet, so the findings are about ${existing}`, CHECK_PATH)]),
    judgeFileSystem(path, fileSystemAt(path)),
    ...judgePlace(path, sizeBytes, durability),
    ...(await measure(path, folderOf(path))),
  ];
}

/** For `server --check`: what doctor objects to without a write. `data`: paths that a start would accept. */
export function warningsAboutDisks(data: readonly string[], { storage }: Pick<ServerConfig, "storage">): string[] {
  return data
    .flatMap((path) => {
      const findings = judgePlace(path, storage.sizeBytes / data.length, storage.durability);
      const place = realPlaceOf(path);
      if (statSync(existingAbove(path)).isBlockDevice() || isTemporary(place, mountOf(place))) return findings;
      return [judgeFileSystem(path, fileSystemAt(path)), ...findings];
    })
    .filter(({ level }) => level === "problem" || level === "note")
    .map(({ about, text, action }) => `${about}: ${text}; ${action}`);
}

function mistakeOfPath(path: string): string | null {
  const existing = existingAbove(path);
  const facts = statSync(existing);
  if (existing !== path && !facts.isDirectory()) return `${existing} is no directory`;
  if (facts.isBlockDevice()) return null;
  return refusalAt(path) ?? (facts.isDirectory() || facts.isFile() ? null : "is no directory, file or block device");
}

function fileSystemAt(path: string): string {
  const mount = mountOf(realPlaceOf(path));
  return isInMemory(mount) && !(mount.type in UNFIT) ? "ramfs" : mount.type;
}

/** The existing directory in or below which the volume's file lies. */
function folderOf(path: string): string {
  const existing = existingAbove(path);
  return statSync(existing).isFile() ? dirname(realPlaceOf(path)) : existing;
}

function judgePlace(path: string, sizeBytes: number, durability: Durability): Finding[] {
  const existing = existingAbove(path);
  const facts = statSync(existing);
  const flaws = [...flawsOf(deviceFactsOf(existing)), ...flawsOfName(path)];
  const ofDisk = [...judgeCache(path, durability, writeCacheOf(diskAt(existing))), ...judgeFlaws(path, flaws)];
  if (flaws.some(({ isFatal }) => isFatal)) return ofDisk;
  if (facts.isBlockDevice()) return [...judgeVolume(path, sizeBytes), ...ofDisk];
  const volume = facts.isFile() ? path : join(path, VOLUME_FILE);
  const doubt = mistakeAt(path) ?? doubtOf(realPlaceOf(path));
  return [
    ...(doubt === null ? [] : [note(path, doubt, CHECK_PATH)]),
    ...(existsSync(volume) ? judgeVolume(volume, sizeBytes) : []),
    judgeSpace(path, folderOf(path), volume, sizeBytes),
    ...ofDisk,
  ];
}

/** Judges an existing file or device by the rule that a node applies at its start. */
function judgeVolume(path: string, sizeBytes: number): Finding[] {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
    const { kind, description } = contentOf(path);
    if (kind === "foreign" || kind === "unknown") {
      const text = kind === "foreign" ? description : `${description} of another program, or a damaged volume`;
      return [problem(path, `contains ${text}; a node does not format it`, CHECK_PATH)];
    }
    const found = ok(path, `contains ${description}`);
    if (statSync(path).isFile())
      return copiesOnWrite(path) ? [found, note(path, COPIES_ON_WRITE, KEEP_SPACE)] : [found];
    if (isInMemory({ type: "", source: realPlaceOf(path) })) return [problem(path, IS_MEMORY, "use a disk")];
    const bytes = deviceBytesOf(path);
    if (kind !== "empty" || bytes === null || bytes >= sizeBytes) return [found];
    return [
      problem(path, `has ${formatSize(bytes)}, but the volume needs ${formatSize(sizeBytes)}`, "lower storage.size"),
    ];
  } catch (error) {
    const text = `cannot be used: ${error instanceof Error ? error.message : ""}`;
    return [problem(path, text, "give the user who runs plogdb access")];
  }
}

export function judgeFlaws(path: string, flaws: readonly Flaw[]): Finding[] {
  return flaws.map(({ isFatal, text, action }) => (isFatal ? problem : note)(path, text, action));
}

export function judgeFileSystem(path: string, type: string): Finding {
  if (["zfs", "bcachefs", "nilfs2"].includes(type)) return note(path, `on ${type}, ${COPIES_ON_WRITE}`, KEEP_SPACE);
  if (type === "btrfs") return note(path, `file system btrfs: ${SHARES_BLOCKS}`, KEEP_SPACE);
  if (type === "xfs") return ok(path, `file system xfs; ${SHARES_BLOCKS}`);
  const why = UNFIT[type];
  if (why === undefined) return ok(path, `file system ${type}`);
  return problem(path, `file system ${type} ${why}`, "put data on a local disk with ext4 or xfs");
}

function judgeSpace(path: string, folder: string, volume: string, sizeBytes: number): Finding {
  const { bavail, bsize } = statfsSync(folder);
  const ofWorkers = namesIn(path).filter((name) => countInDirectory(name) !== null);
  const files = [volume, ...ofWorkers.map((name) => join(path, name, VOLUME_FILE))].filter((file) => existsSync(file));
  const used = files.reduce((sum, file) => sum + statSync(file).blocks * 512, 0);
  const free = Math.floor((bavail * bsize + used) / MIB) * MIB;
  if (free >= sizeBytes) return ok(path, `${formatSize(free)} available for a volume of ${formatSize(sizeBytes)}`);
  const text = `${formatSize(free)} available, but the volume may take ${formatSize(sizeBytes)}`;
  return problem(path, text, "lower storage.size or free some space");
}

/** `cache`: "write back" means that the disk can lose what it acknowledged when the power fails. Null: unknown. */
export function judgeCache(path: string, durability: Durability, cache: string | null): Finding[] {
  if (durability === "none") {
    return [problem(path, "durability none loses acknowledged writes", "set storage.durability: flush")];
  }
  return durability === "flush" ? [] : flawsOfCache(cache).map(({ text, action }) => problem(path, text, action));
}

async function measure(path: string, folder: string): Promise<Finding[]> {
  let place: string;
  try {
    place = mkdtempSync(join(folder, ".plogdb-doctor-"));
  } catch (error) {
    const text = `cannot be written: ${error instanceof Error ? error.message : ""}`;
    return [problem(path, text, "give the user who runs plogdb write access")];
  }
  try {
    const options = { path: place, size: TEST_BYTES, [QUIET]: true };
    const store = await openStore(options);
    const durations = await timeWrites(store);
    const ioMode = store.facts.volumes[0]?.ioMode ?? "buffered";
    await store.close();
    return [judgeIoMode(path, ioMode), judgeFlush(path, durations)];
  } catch (error) {
    return [problem(path, `a test store failed: ${error instanceof Error ? error.message : ""}`, "")];
  } finally {
    rmSync(place, { recursive: true, force: true });
  }
}

/** Makes durable writes one after the other. Returns their durations in microseconds, sorted. */
async function timeWrites(store: KvStore): Promise<readonly number[]> {
  const durations: number[] = [];
  const value = new Uint8Array(256);
  const endMs = performance.now() + MOST_MS;
  for (let serial = 0; serial < WRITES && performance.now() < endMs; serial++) {
    const startMs = performance.now();
    await store.put(`k${serial % 16}`, value);
    durations.push((performance.now() - startMs) * 1000);
  }
  return durations.toSorted((a, b) => a - b);
}

export function judgeIoMode(path: string, ioMode: string): Finding {
  if (ioMode === "direct") return ok(path, "direct I/O works");
  return note(path, "no direct I/O, so values are in memory twice", "use ext4 or xfs");
}

/** `durations`: ascending, in microseconds. */
export function judgeFlush(path: string, durations: readonly number[]): Finding {
  const at = (share: number): number => durations[Math.floor(share * (durations.length - 1))] ?? 0;
  const [median, worst] = [at(0.5), at(0.99)];
  const text = `a durable write takes ${milliseconds(median)} (99th percentile: ${milliseconds(worst)})`;
  if (median > LATE_US)
    return problem(path, text, "use another disk: every write of the cluster waits for at least one such flush");
  if (median > SLOW_US || worst > LATE_US) return note(path, text, "look for other load on the disk, or use an SSD");
  return ok(path, text);
}

function milliseconds(us: number): string {
  return `${(us / 1000).toFixed(us < 10_000 ? 2 : 0)} ms`;
}
