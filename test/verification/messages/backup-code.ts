/**
 * The product's code of `node.backup` and `node.restore`, loaded once more with files in memory, virtual timers and seeded random
 * numbers. Unlike nodes/backups/realm.ts, it shares its promises with its caller.
 */
import * as crypto from "node:crypto";
import { createRequire } from "node:module";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { compileFunction } from "node:vm";
import type * as Backup from "../../../src/api/node/backup.ts";
import type * as Restore from "../../../src/api/node/restore.ts";
import type { TimerHandle } from "../../../src/base/clock.ts";
import type { Random } from "../../../src/base/random.ts";
import { type VirtualTime, wallMsAt } from "../../../src/sim/virtual-time.ts";
import { MemoryFiles } from "../nodes/backups/memory-files.ts";
import { asFunctionBody } from "../nodes/backups/realm.ts";

const INSIDE = /^(backup\/(?!backup-error)|api\/node\/(backup|restore|node-target)\.ts$)/;
const SOURCES = fileURLToPath(new URL("../../../src", import.meta.url));

const definitions = new Map<string, (require: (id: string) => unknown, date: DateConstructor) => unknown>();

export function backupCode(time: VirtualTime, random: Random): typeof Backup & typeof Restore {
  const files = new MemoryFiles((make) => Promise.try(make));
  const randomBytes = (length: number): Buffer => Buffer.from(Array.from({ length }, () => random.below(256)));
  const randomUUID = (): string => randomBytes(18).toString("hex");
  const modules = new Map<string, unknown>([
    ["node:fs", files.sync],
    ["node:fs/promises", files.promises],
    ["node:crypto", { ...crypto, randomBytes, randomUUID, randomInt: () => 1 + random.next32() }],
    ["storage/make-directory.ts", { makeDirectory: () => undefined }],
    ["storage/real-timers.ts", timersOf(time)],
  ]);
  const now = (): number => wallMsAt(time.nowUs);
  const date = new Proxy(Date, {
    construct: () => new Date(now()),
    get: (_, name) => (name === "now" ? now : (Reflect.get(Date, name) as unknown)),
  });
  const load = (name: string): unknown => {
    if (modules.has(name)) return modules.get(name);
    const path = join(SOURCES, name);
    const outside = createRequire(path);
    if (!INSIDE.test(name)) return outside(path);
    const require = (id: string): unknown =>
      id.startsWith(".")
        ? load(relative(SOURCES, join(dirname(path), id)).replaceAll(sep, "/"))
        : (modules.get(id) ?? outside(id));
    const compile = () => compileFunction(asFunctionBody(path), ["require", "Date"], { filename: path }) as never;
    return modules.set(name, definitions.getOrInsertComputed(path, compile)(require, date)).get(name);
  };
  return { ...(load("api/node/backup.ts") as typeof Backup), ...(load("api/node/restore.ts") as typeof Restore) };
}

function timersOf(time: VirtualTime): object {
  const setTimeout = (run: () => void, ms: number): TimerHandle & { refresh(): void } => {
    const begin = (): TimerHandle => time.after(Math.ceil(1000 * ms), run);
    let timer = begin();
    return {
      cancel: () => timer.cancel(),
      refresh: () => {
        timer.cancel();
        timer = begin();
      },
    };
  };
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
  return {
    setTimeout,
    clearTimeout: (timer?: TimerHandle) => timer?.cancel(),
    sleep,
    nextTurn: () => sleep(0),
    elapsedMs: () => time.nowUs / 1000,
    // The only interval shows other backups that a directory is in use, and each backup has its own here.
    setInterval: () => ({ unref: () => undefined }),
    clearInterval: () => undefined,
  };
}
