/** The file system that contains a path, and the file systems that the machine is configured to mount. */
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { readText } from "./read-text.ts";

export interface Mount {
  readonly point: string;
  readonly type: string;
  /** Usually the path of a device. */
  readonly source: string;
  readonly options: readonly string[];
}

const UNITS = "/etc/systemd/system";

export function isWithin(path: string, folder: string): boolean {
  return `${path}/`.startsWith(folder.endsWith("/") ? folder : `${folder}/`);
}

/** The path itself, or the nearest one above it that exists. */
export function existingAbove(path: string): string {
  return existsSync(path) || path === dirname(resolve(path)) ? path : existingAbove(dirname(resolve(path)));
}

/** Follows the links in the part of the path that exists. */
export function realPlaceOf(path: string): string {
  const whole = resolve(path);
  try {
    return realpathSync.native(whole);
  } catch {
    return whole === dirname(whole) ? whole : join(realPlaceOf(dirname(whole)), basename(whole));
  }
}

function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)));
}

/** `place` has no links. The longest matching mount point wins. If it is listed several times, the last line wins. */
export function mountOf(place: string, mountinfo = readText("/proc/self/mountinfo") ?? ""): Mount {
  let best: Mount = { point: "", type: "unknown", source: "", options: [] };
  for (const line of mountinfo.split("\n")) {
    const [, , , , point = "", own = "", ...rest] = line.split(" ").map(unescaped);
    if (point === "" || !isWithin(place, point) || point.length < best.point.length) continue;
    const [type = "unknown", source = "", shared = ""] = rest.slice(rest.indexOf("-") + 1);
    best = { point, type, source, options: [...new Set(`${own},${shared}`.split(","))] };
  }
  return best;
}

export function isInMemory({ type, source }: Pick<Mount, "type" | "source">): boolean {
  return ["tmpfs", "ramfs", "devtmpfs", "rootfs"].includes(type) || /^\/dev\/z?ram\d/.test(source);
}

/** The mount points of disks in the text of /etc/fstab. */
export function pointsInFstab(text: string): string[] {
  return text.split("\n").flatMap((line) => {
    const [source = "", point = "", type = ""] = line.trim().split(/\s+/).map(unescaped);
    const isDisk = !source.startsWith("#") && type !== "swap" && !isInMemory({ type, source });
    return isDisk && point.startsWith("/") ? [point] : [];
  });
}

/** The mount points of disks in /etc/fstab and in the administrator's units of systemd. */
export function configuredPoints(): string[] {
  const units = unitNames()
    .map((name) => readText(join(UNITS, name)) ?? "")
    .flatMap((text) => (/^Type\s*=\s*tmpfs/m.test(text) ? [] : (/^Where\s*=\s*(\/.*\S)/m.exec(text)?.[1] ?? [])));
  // The points themselves are not visited: one of them may belong to a server that does not answer.
  return [...pointsInFstab(readText("/etc/fstab") ?? ""), ...units].map((point) =>
    join(realPlaceOf(dirname(point)), basename(point)),
  );
}

function unitNames(): string[] {
  try {
    return readdirSync(UNITS).filter((name) => name.endsWith(".mount"));
  } catch {
    return []; // a machine without systemd
  }
}
