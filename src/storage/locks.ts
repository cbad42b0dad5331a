/** Finds out whether the holder of a lock is running: of a volume, without opening it, or of a lock file. */
import { type BigIntStats, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

const LOCKS = "/proc/locks";

/**
 * True if some process has locked the file `path`, or a file in the directory `path`. False proves nothing on file
 * systems that name their files differently in the kernel's list of locks, as btrfs does.
 */
export function isLocked(path: string): boolean {
  if (!existsSync(LOCKS) || !existsSync(path)) return false;
  const files = statSync(path).isDirectory() ? readdirSync(path).map((name) => join(path, name)) : [path];
  const locks = readFileSync(LOCKS, "latin1");
  return files.some((file) => {
    const stats = statSync(file, { bigint: true, throwIfNoEntry: false });
    return stats !== undefined && locks.includes(` ${nameInLocks(stats)} `);
  });
}

/** "major:minor:inode". The two parts of the device number are interleaved in `dev`, as in makedev(3). */
function nameInLocks({ dev, ino }: BigIntStats): string {
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffffff00n);
  const hex = (part: bigint): string => part.toString(16).padStart(2, "0");
  return `${hex(major)}:${hex(minor)}:${ino}`;
}

/** Identifies the start of a process: the boot of the machine, a colon, and the start time. Null: it is not running. */
export function startOf(pid: number): string | null {
  try {
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" ? null : `${boot}:${fields[19] ?? ""}`;
  } catch {
    return null;
  }
}
