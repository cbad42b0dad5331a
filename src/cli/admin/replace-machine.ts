/**
 * `plogdb cluster replace OLD NEW`: another machine takes the place of a node while clients continue. The nodes do all steps by
 * themselves (P33). This command only sends the order, and with --wait it shows the progress until the end.
 */
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import type { Output } from "../../tools/common/output.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { clusterNodes, newestMap } from "../../tools/common/cluster-nodes.ts";
import { machineOf, workerId, workerOf } from "../../base/workers.ts";
import { awaitOrder, giveOrder } from "./orders.ts";
import { awaitSpares } from "./spares.ts";

export interface ReplaceOptions extends AdminOptions {
  readonly wait?: boolean;
}

/** Replaces the workers of a machine one after the other. A repeated command continues with those that are left. */
export async function replaceMachine(
  options: ReplaceOptions,
  old: string,
  by: string,
  output: Output,
): Promise<ExitCode> {
  const nodes = await clusterNodes(options);
  const workers = nodes.map(({ id }) => id).filter((id) => id !== old && machineOf(id) === old);
  if (workers.length === 0) return replaceNode(options, old, by, output);
  if (by === old) {
    const map = await newestMap(nodes, accessOf(options));
    const leaving = workers.find((id) => id === map?.replacement?.node);
    if (leaving === undefined) throw new CommandError(EXIT.failed, `no worker of ${old} waits for its replacement`);
    return replaceNode(options, leaving, leaving, output);
  }
  for (const id of workers) {
    const { number, count } = workerOf(id);
    await replaceNode({ ...options, wait: true }, id, workerId(by, number, count), output);
  }
  output.line(`${old} holds nothing any more: stop it`);
  return EXIT.ok;
}

async function replaceNode(options: ReplaceOptions, old: string, by: string, output: Output): Promise<ExitCode> {
  if (options.wait === true) await awaitSpares(options, [by], output);
  const order = await giveOrder(options, { kind: "replace", node: old, by });
  output.event("replace", { node: old, by });
  if (by === old) {
    output.line(`${old} keeps its place`);
    return EXIT.ok;
  }
  output.line(`${by} takes the place of ${old}. Clients continue. See: plogdb cluster status`);
  if (options.wait !== true) return EXIT.ok;
  await awaitOrder(options, order, output);
  output.event("replaced", { node: old, by });
  // Stopping one worker would stop its whole machine.
  output.line(`${by} votes for every key${machineOf(old) === old ? `. ${old} holds nothing any more: stop it` : ""}`);
  return EXIT.ok;
}
