/**
 * Checks of the place for a volume: file system, free space, and the time of a durable write, measured with the engine in a
 * directory beside the data. Existing data are not touched.
 */
import { mkdtempSync, rmSync, statfsSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type KvStore, openStore } from "../../api/storage.js";
import { type Durability, formatSize } from "../../config/index.js";
import { type Finding, note, ok, problem, unknown } from "./finding.js";
import { readText } from "../../services/common/machine-limits.js";

const MIB = 2 ** 20;
const TEST_BYTES = 16 * MIB;
const WRITES = 200;
const MOST_MS = 3000;
/** Durations of a durable write. Above SLOW_US, writes are slow. Above LATE_US, nodes look dead to each other. */
const SLOW_US = 10_000;
const LATE_US = 100_000;

/** File systems without O_DIRECT, without a durable flush, or whose flush depends on another machine. */
const UNFIT: Readonly<Record<string, string>> = {
  tmpfs: "is memory: everything is lost at a restart",
  ramfs: "is memory: everything is lost at a restart",
  overlay: "belongs to the container and is deleted with it",
  nfs: "is on another machine",
  nfs4: "is on another machine",
  cifs: "is on another machine",
};

/** `sizeBytes`: planned for this volume. */
export async function checkDisk(path: string, sizeBytes: number, durability: Durability): Promise<Finding[]> {
  const folder = existingFolder(path);
  if (folder === null) {
    const action = "measure an unused device with: plogdb bench disk --destroy --dir DEVICE";
    return [unknown(path, "is a device, and is not measured here", action)];
  }
  const mount = mountOf(folder, readText("/proc/self/mountinfo") ?? "");
  return [
    judgeFileSystem(path, mount.type),
    judgeSpace(path, folder, sizeBytes),
    ...judgeCache(path, durability, writeCacheOf(mount.device)),
    ...(await measure(path, folder)),
  ];
}

/** The folder itself, or the nearest one above that exists. Null: the path is no folder. */
function existingFolder(path: string): string | null {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return existingFolder(dirname(resolve(path)));
  return found.isDirectory() ? path : null;
}

interface Mount {
  readonly type: string;
  /** Major and minor number, as in 8:1. */
  readonly device: string;
}

/**
 * Finds the mount that contains `folder`. `mounts` is the text of /proc/self/mountinfo. The longest matching mount
 * point wins. If it is listed several times, the last line wins.
 */
export function mountOf(folder: string, mounts: string): Mount {
  let best = { point: "", type: "unknown", device: "" };
  for (const line of mounts.split("\n")) {
    const [, , device = "", , point = "", ...rest] = line.split(" ");
    const type = rest[rest.indexOf("-") + 1] ?? "unknown";
    const decoded = point.replaceAll(/\\(\d{3})/g, (_, digits: string) =>
      String.fromCharCode(Number.parseInt(digits, 8)),
    );
    const isAbove = decoded !== "" && `${resolve(folder)}/`.startsWith(decoded.endsWith("/") ? decoded : `${decoded}/`);
    if (isAbove && decoded.length >= best.point.length) best = { point: decoded, type, device };
  }
  return best;
}

export function judgeFileSystem(path: string, type: string): Finding {
  const why = UNFIT[type];
  if (why === undefined) return ok(path, `file system ${type}`);
  return problem(path, `file system ${type} ${why}`, "put data on a local disk with ext4 or xfs");
}

function judgeSpace(path: string, folder: string, sizeBytes: number): Finding {
  const { bavail, bsize } = statfsSync(folder);
  const used = folder === path ? usedBy(path) : 0;
  const free = Math.floor((bavail * bsize + used) / MIB) * MIB;
  if (free >= sizeBytes) return ok(path, `${formatSize(free)} available for a volume of ${formatSize(sizeBytes)}`);
  const text = `${formatSize(free)} available, but the volume may take ${formatSize(sizeBytes)}`;
  return problem(path, text, "lower storage.size or free some space");
}

/** What an existing volume occupies already. */
function usedBy(path: string): number {
  const { blocks } = statSync(join(path, "volume.plog"), { throwIfNoEntry: false }) ?? { blocks: 0 };
  return blocks * 512;
}

/** "write back" means that the disk can lose what it acknowledged when the power fails. Null: unknown. */
function writeCacheOf(device: string): string | null {
  const base = `/sys/dev/block/${device}`;
  // A partition has no queue of its own.
  return (readText(`${base}/queue/write_cache`) ?? readText(`${base}/../queue/write_cache`))?.trim() ?? null;
}

export function judgeCache(path: string, durability: Durability, cache: string | null): Finding[] {
  if (durability === "none") {
    return [problem(path, "durability none loses acknowledged writes", "set storage.durability: flush")];
  }
  if (durability === "flush" || cache === "write through") return [];
  const text = "durability device, and the disk does not say that its write cache is protected";
  return [problem(path, text, "set storage.durability: flush, unless you know that the cache survives a power cut")];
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
    const store = await openStore({ path: place, size: TEST_BYTES });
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
