/**
 * `plogdb export`: writes all keys of a cluster to a Redis server, or into a file for `redis-cli --pipe`.
 */
import type { AdminOptions } from "../admin/access.js";
import { type KeyTaker, readAllKeys } from "../backup/all-keys.js";
import { Nodes } from "../backup/nodes.js";
import { Progress } from "../backup/progress.js";
import type { ExitCode } from "../exit.js";
import { counted, type Output } from "../output.js";
import { isRedisAddress, parseRedisAddress, type RedisFlags } from "./address.js";
import { type ExportTarget, FileTarget, ServerTarget } from "./export-targets.js";

export interface ExportOptions extends AdminOptions, RedisFlags {
  readonly to: string;
}

export async function exportCluster(options: ExportOptions, output: Output): Promise<ExitCode> {
  const address = isRedisAddress(options.to) ? parseRedisAddress(options.to, options) : null;
  const nodes = await Nodes.of(options);
  const target = address === null ? await FileTarget.open(options.to) : await ServerTarget.open(address);
  try {
    const startedMs = performance.now();
    const { keys, bytes } = await copyAll(nodes, target, output);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    output.event("export", { to: address === null ? options.to : "redis", keys, bytes });
    output.line(`${counted(keys, "key")} in ${seconds} s`);
    return target.report(output);
  } finally {
    await target.close();
    await nodes.close();
  }
}

async function copyAll(nodes: Nodes, target: ExportTarget, output: Output): Promise<{ keys: number; bytes: number }> {
  let [share, keys, bytes] = [0, 0, 0];
  const progress = new Progress(output);
  let last = Promise.resolve();
  const taker: KeyTaker = {
    take: async (items) => {
      // One write at a time, because each write selects its database in the shared file.
      last = last.then(() => target.write(items));
      await last;
      keys += items.length;
      for (const { value } of items) bytes += value.length;
    },
    onShare: (newShare) => {
      share = newShare;
    },
    onProblem: progress.onProblem,
    isOver: () => false,
  };
  const done = () => ({ share, keys, bytes });
  await progress.during("export", done, () => readAllKeys(nodes, taker));
  await target.finish(progress);
  return { keys, bytes };
}
