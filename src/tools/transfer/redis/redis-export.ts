/**
 * `plogdb export`: writes all keys of a cluster to a Redis server, or into a file. It takes them from a temporary backup, so
 * they are the state at one moment.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { openBackup, type OpenedBackup } from "../../../backup/directory.ts";
import { FewTasks, isExpired } from "../../../backup/restore/key-writer.ts";
import { stringOfTree } from "../../../backup/restore/long-strings.ts";
import { SavedState } from "../../../backup/restore/source.ts";
import type { SavedKey } from "../../../backup/saved-keys.ts";
import { treeOfParts } from "../../../backup/saved-tree.ts";
import { Spool } from "../../../backup/spool.ts";
import { isStructure } from "../../../codec/key-value.ts";
import type { AdminOptions } from "../../common/access.ts";
import { EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { exitNow, watchStopSignals } from "../../common/stop-signal.ts";
import { whileResting, writeBackup } from "../backup/cluster-backup.ts";
import { ClusterClock } from "../backup/cluster-clock.ts";
import { Nodes } from "../backup/nodes.ts";
import { librariesOf } from "../backup/libraries.ts";
import { Progress } from "../backup/progress.ts";
import { isRedisAddress, parseRedisAddress, type RedisFlags } from "./address.ts";
import type { ExportedKey } from "./export-formats.ts";
import { type ExportTarget, FileTarget, ServerTarget } from "./export-targets.ts";
import { Tally } from "./tally.ts";
import { hasAllUsers } from "./users.ts";

/** From this size on, only a few structures are exported at a time. */
const LARGE_BYTES = 16 << 10;

export interface ExportOptions extends AdminOptions, RedisFlags {
  readonly to: string;
  /** The server may have keys. */
  readonly replace?: boolean;
  /** Succeeds although the target lacks keys, or some of its readers cannot take them. */
  readonly allowMissing?: boolean;
}

export async function exportCluster(options: ExportOptions, output: Output): Promise<ExitCode> {
  const { to, replace = false, allowMissing = false } = options;
  const address = isRedisAddress(to) ? parseRedisAddress(to, options) : null;
  const clock = new ClusterClock();
  const target = address === null ? await FileTarget.open(to) : await ServerTarget.open(address, replace, clock.nowMs);
  try {
    const startedMs = performance.now();
    const copy = new ExportCopy(target, clock);
    const { users = [], lacksUsers } = await withTemporaryDirectory(
      address === null ? dirname(to) : tmpdir(),
      async (directory) => {
        await whileResting(
          options,
          (nodes) => writeBackup(nodes, { to: directory, rate: 0 }, output),
          () => Nodes.withTime(options, clock),
        );
        const backup = openBackup(directory);
        await copy.run(backup, output);
        return backup.manifest;
      },
    );
    const { keys, bytes, left } = copy;
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    output.event("export", { to: address === null ? to : "redis", keys, bytes });
    output.line(`${counted(keys, "key")} in ${seconds} s`);
    const isComplete = target.report(output) && left.total === 0;
    left.report(output, "missing");
    const names = lacksUsers === true ? null : users.map(([name]) => name);
    const hasUsers = hasAllUsers([names], await target.listUsers(), options.user, output);
    if ((isComplete && hasUsers) || allowMissing) return EXIT.ok;
    output.line("The export is not complete. --allow-missing accepts that.");
    return EXIT.failed;
  } finally {
    await target.close();
  }
}

/** Ctrl-C removes it too. */
async function withTemporaryDirectory<T>(parent: string, use: (directory: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(parent, "plogdb-export-"));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  const stop = watchStopSignals(exitNow);
  void stop.wanted.then(exitNow);
  process.once("exit", remove);
  try {
    return await use(directory);
  } finally {
    stop.release();
    process.off("exit", remove);
    remove();
  }
}

class ExportCopy {
  readonly left = new Tally();
  keys = 0;
  bytes = 0;
  readonly #target: ExportTarget;
  readonly #clock: ClusterClock;
  readonly #large = new FewTasks();

  constructor(target: ExportTarget, clock: ClusterClock) {
    this.#clock = clock;
    this.#target = target;
  }

  async run(backup: OpenedBackup, output: Output): Promise<void> {
    const [saved, progress, { directory, manifest }] = [new SavedState(backup), new Progress(output), backup];
    const take = async (all: readonly SavedKey[], bytes: number): Promise<void> => {
      const nowMs = this.#clock.nowMs();
      const items = all.filter((item) => !isExpired(item, nowMs));
      await this.#write(items.flatMap((item) => (item.kind === "string" ? { ...item, kind: item.kind } : [])));
      const structures = items.filter(isStructure).map((item) => {
        const write = (): Promise<void> => this.#writeStructure(item, directory);
        return item.bytes < LARGE_BYTES ? write() : this.#large.run(write);
      });
      await Promise.all(structures);
      this.bytes += bytes;
    };
    const done = () => ({ share: this.bytes / Math.max(1, saved.bytes), keys: this.keys, bytes: this.bytes });
    try {
      await saved.load();
      await progress.during("export", done, () => saved.each(take));
    } finally {
      saved.close();
    }
    for (let count = 0; count < manifest.unreadable; count++) this.left.add("damaged");
    await this.#target.writeLibraries(librariesOf(manifest.libraries ?? []), output);
    await this.#target.finish(progress);
  }

  async #write(items: readonly ExportedKey[]): Promise<void> {
    await this.#target.write(items);
    this.keys += items.length;
  }

  async #writeStructure({ database, key, expiryMs, kind, parts }: SavedKey, directory: string): Promise<void> {
    const place = { database, key, expiryMs };
    if (kind === "log") this.left.add("Redis has no logs", place);
    if (kind === "log" || kind === "string" || kind === "absent") return;
    const spool = new Spool(directory);
    try {
      const tree = await treeOfParts(parts(), spool);
      await this.#write([
        kind === "paged" ? { ...place, kind: "string", value: stringOfTree(tree) } : { ...place, kind, tree },
      ]);
    } finally {
      spool.close();
    }
  }
}
