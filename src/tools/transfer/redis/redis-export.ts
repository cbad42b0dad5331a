/**
 * `plogdb export`: writes all keys of a cluster to a Redis server, or into a file.
 */
import { isStructure, type KeyValue } from "../../../codec/key-value.js";
import type { AdminOptions } from "../../common/access.js";
import { type KeyTaker, readAllKeys } from "../backup/all-keys.js";
import { KeyClient } from "../backup/key-client.js";
import { withWholeKey } from "../../../backup/restore/key-writer.js";
import { Nodes } from "../backup/nodes.js";
import { Progress } from "../backup/progress.js";
import { EXIT, type ExitCode } from "../../common/exit.js";
import { counted, type Output } from "../../common/output.js";
import { isRedisAddress, parseRedisAddress, type RedisFlags } from "./address.js";
import { type ExportTarget, FileTarget, ServerTarget } from "./export-targets.js";
import { Tally } from "./tally.js";
import { stringOfTree } from "../../../backup/restore/long-strings.js";
import type { ExportedKey } from "./export-formats.js";
import { sharedPartsOf } from "../../../backup/cluster/shared-parts.js";
import { librariesOf } from "../backup/libraries.js";

export interface ExportOptions extends AdminOptions, RedisFlags {
  readonly to: string;
}

export async function exportCluster(options: ExportOptions, output: Output): Promise<ExitCode> {
  const address = isRedisAddress(options.to) ? parseRedisAddress(options.to, options) : null;
  const nodes = await Nodes.of(options);
  const target = address === null ? await FileTarget.open(options.to) : await ServerTarget.open(address);
  try {
    const startedMs = performance.now();
    const { keys, bytes, left } = await copyAll(nodes, target, output);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    output.event("export", { to: address === null ? options.to : "redis", keys, bytes });
    output.line(`${counted(keys, "key")} in ${seconds} s`);
    const code = target.report(output);
    left.report(output, "missing");
    return left.total === 0 ? code : EXIT.failed;
  } finally {
    await target.close();
    await nodes.close();
  }
}

async function copyAll(
  nodes: Nodes,
  target: ExportTarget,
  output: Output,
): Promise<{ keys: number; bytes: number; left: Tally }> {
  let [share, keys, bytes] = [0, 0, 0];
  const progress = new Progress(output);
  const [client, left] = [new KeyClient(nodes, progress.onProblem), new Tally()];
  const write = async (some: readonly ExportedKey[]): Promise<void> => {
    await target.write(some);
    keys += some.length;
  };
  const writeStructure = (item: KeyValue): Promise<void> =>
    withWholeKey(client, item, async (whole) => {
      if (whole === "absent") return;
      if (whole === "damaged") left.add("damaged", item);
      else if (whole.kind === "log") left.add("Redis has no logs", item);
      else if (whole.kind === "paged") await write([{ ...whole, kind: "string", value: stringOfTree(whole.tree) }]);
      else await write([whole.kind === "string" ? whole : { ...whole, kind: whole.kind }]);
    });
  const taker: KeyTaker = {
    take: async (items) => {
      await write(items.flatMap((item) => (item.kind === "string" ? { ...item, kind: item.kind } : [])));
      await Promise.all(items.filter(isStructure).map(writeStructure));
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
  await target.writeLibraries(librariesOf((await sharedPartsOf(nodes)).libraries ?? []), output);
  await target.finish(progress);
  return { keys, bytes, left };
}
