/**
 * Judges whether a path leads to the disk that its user means. A mistake forbids new files there. Existing data always
 * stay reachable, with a warning.
 */
import { closeSync, existsSync, lstatSync, openSync, readlinkSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, resolve } from "node:path";
import { StoreOpenError } from "../errors.ts";
import { loadAddon } from "../native/addon.ts";
import type { Content } from "../native/disk-tools.ts";
import type { StoreFacts } from "../store.ts";
import {
  deviceFactsOf,
  flawsOf,
  flawsOfCache,
  flawsOfName,
  isBlockDeviceAt,
  isKernelName,
  isStableName,
  writeCacheOf,
} from "./devices.ts";
import { diskAt } from "./disks.ts";
import { configuredPoints, isInMemory, isWithin, type Mount, mountOf, realPlaceOf } from "./mounts.ts";
import { slipIn } from "./slips.ts";

/** By convention, these folders contain nothing but mount points. */
const FOR_MOUNTS = ["/mnt", "/media", "/run/media"];

export const COPIES_ON_WRITE =
  "every write takes new space (copy-on-write): on a full file system the store stops instead of refusing writes, and opens again only when there is space";

/** `place` has no links, and `points` are the configured mount points. Null: there is no evident mistake. */
export function mistakeOf(place: string, mount: Mount, points: readonly string[]): string | null {
  const isBelowDev = isWithin(place, "/dev") && !isWithin(place, "/dev/shm") && mount.point.length <= "/dev".length;
  if (isBelowDev) return `there is no device ${place}, and files in /dev are in memory`;
  // In a chroot, the root may be missing from the list of mounts.
  const absent = points.find(
    (point) => isWithin(place, point) && mount.point !== "" && point.length > mount.point.length,
  );
  if (absent !== undefined) return `the disk for ${absent} is not mounted, although /etc/fstab or systemd lists it`;
  const doubt = doubtOf(place, mount);
  return doubt !== null && isInMemory(mount) ? `${doubt}, which is in memory` : null;
}

/** A place that looks like a mount point, but has no disk of its own. That may be intended. */
export function doubtOf(place: string, { point }: Mount = mountOf(place)): string | null {
  const folder = FOR_MOUNTS.find((one) => isWithin(place, one));
  if (folder === undefined || point === "" || isWithin(point, folder)) return null;
  return `no disk is mounted at or above ${place}: it belongs to the file system of ${point}`;
}

function brokenLinkIn(path: string): string | null {
  if (existsSync(path) || path === dirname(path)) return null;
  if (!existsSync(dirname(path))) return brokenLinkIn(dirname(path));
  const isLink = statSync(dirname(path)).isDirectory() && lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink();
  return isLink === true ? `${path} is a link to ${readlinkSync(path)}, which does not exist` : null;
}

/** Why no new data belong into this directory or file, which need not exist. Null: there is no evident mistake. */
export function mistakeAt(path: string): string | null {
  const place = realPlaceOf(path);
  return brokenLinkIn(resolve(path)) ?? mistakeOf(place, mountOf(place), configuredPoints());
}

/** Like `mistakeAt`, for a directory that may have to be created. */
export function refusalAt(path: string): string | null {
  return slipIn(path) ?? mistakeAt(path);
}

/** Throws a StoreOpenError. */
export function checkNewPlace(path: string): void {
  const mistake = refusalAt(path);
  if (mistake === null) return;
  throw new StoreOpenError("bad-path", path, `${mistake}. Nothing was written; check ${path} and its disk`);
}

/** Why no new store belongs at a place that looks like a mount point, or null. `volume` is its file. */
export function unmountedAt(volume: string): string | null {
  const doubt = existsSync(volume) ? null : doubtOf(realPlaceOf(dirname(volume)));
  return doubt === null
    ? null
    : `${doubt}. Mount the disk; or, to use this place as it is, create the empty file ${volume}`;
}

/** A user who names the directory for temporary files does not expect the data to last. */
export function isTemporary(place: string, mount: Mount): boolean {
  const folder = realPlaceOf(tmpdir());
  return isWithin(place, folder) && isWithin(folder, mount.point);
}

function ask<Answer>(file: string, question: (fd: number) => Answer): Answer {
  const fd = openSync(file, "r");
  try {
    return question(fd);
  } finally {
    closeSync(fd);
  }
}

export function copiesOnWrite(file: string): boolean {
  return ask(file, (fd) => loadAddon().copiesOnWrite(fd));
}

/** Judges a file or block device as the engine does before it formats one. */
export function contentOf(file: string): Content {
  return ask(file, (fd) => loadAddon().inspectContent(fd));
}

export interface PlaceWarning {
  readonly kind: "memory" | "not-mounted" | "copy-on-write" | "device" | "size";
  readonly text: string;
}

/** What the user of an open volume has to know about its place. */
function warningsAbout({ path }: { readonly path: string }): PlaceWarning[] {
  const facts = statSync(path, { throwIfNoEntry: false });
  if (facts === undefined) return [];
  const place = realPlaceOf(path);
  const memory = { kind: "memory", text: `${path} is in memory: a restart of the machine loses all its data` } as const;
  if (facts.isBlockDevice()) return isInMemory({ type: "", source: place }) ? [memory] : [];
  const mount = mountOf(place);
  if (isInMemory(mount)) return isTemporary(place, mount) ? [] : [memory];
  const doubt = mistakeAt(path) ?? doubtOf(place, mount);
  return [
    ...(doubt === null ? [] : [{ kind: "not-mounted", text: doubt } as const]),
    ...(copiesOnWrite(path) ? [{ kind: "copy-on-write", text: `in ${path}, ${COPIES_ON_WRITE}` } as const] : []),
  ];
}

function warningsAboutDevice(path: string, { durability, fresh }: StoreFacts, listed: readonly string[]): string[] {
  if (!existsSync(path)) return [];
  const flaws = [
    ...flawsOf(deviceFactsOf(path)),
    ...(durability === "device" ? flawsOfCache(writeCacheOf(diskAt(path))) : []),
    ...flawsOfName(path),
  ];
  const texts = flaws.map(({ text, action }) => `${path} ${text}; ${action}`);
  if (isKernelName(path) && !listed.some((one) => resolve(one) === path))
    texts.push(`${path} is not listed, but is used: it has a volume of this store, and its disk has changed its name`);
  if (fresh && isBlockDeviceAt(path) && !isStableName(path))
    texts.push(
      `${path} was empty, and is now formatted; if this store had data, its disk is missing or has another name`,
    );
  return texts;
}

/** `listed`: the paths in the options. With durability "none", the data are not meant to last. */
export function placeWarningsOf(facts: StoreFacts, listed: readonly string[], size: WantedSize): PlaceWarning[] {
  const aboutSize = warningsAboutSize(facts, size);
  if (facts.durability === "none") return aboutSize;
  const aboutVolumes = facts.volumes.flatMap((volume) => [
    ...warningsAbout(volume),
    ...warningsAboutDevice(volume.path, facts, listed).map((text) => ({ kind: "device", text }) as const),
  ]);
  return [...aboutVolumes, ...aboutSize];
}

interface WantedSize {
  readonly sizeBytes: number;
  /** No size was given. */
  readonly keepsSize?: boolean | undefined;
}

/** A store never shrinks (D26). */
function warningsAboutSize({ volumes }: StoreFacts, { sizeBytes, keepsSize }: WantedSize): PlaceWarning[] {
  const bytes = volumes.reduce((sum, volume) => sum + volume.bytes, 0);
  if (keepsSize === true || bytes <= sizeBytes) return [];
  const paths = volumes.map(({ path }) => path).join(", ");
  const text =
    `the size of ${Math.floor(sizeBytes / 2 ** 20)} MiB has no effect: the store in ${paths} keeps its ` +
    `${Math.ceil(bytes / 2 ** 20)} MiB, and gives no disk space back. To make it smaller, see ` +
    "docs/operate/space.md#change-the-size";
  return [{ kind: "size", text }];
}

/** For programs, which may have no log. */
export function emitWarnings(warnings: readonly PlaceWarning[]): void {
  for (const { text } of warnings) process.emitWarning(text, { type: "PlogdbWarning", code: "PLOGDB_PLACE" });
}
