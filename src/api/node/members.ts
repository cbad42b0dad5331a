/** Changes the members of a cluster, as `plogdb cluster add`, `remove` and `replace` do. */
import { setTimeout as sleep } from "node:timers/promises";
import { PlogError } from "../../base/plog-error.js";
import { type MoveCommand, newNodesOf } from "../../services/orders/move-slots.js";
import { moveProgress } from "../../map/move-progress.js";
import type { Services } from "../../services/services.js";

export interface MoveOptions {
  /** Resolves when all keys have moved, however long that takes. Default: when the cluster has stored the order. */
  readonly wait?: boolean | undefined;
  /** Ends the wait, and rejects with the signal's reason. The keys move on. */
  readonly signal?: AbortSignal | undefined;
}

const POLL_MS = 100;
/** A node that was just opened needs some time to find all members. */
const CONNECT_MS = 3000;

/** Returns the version of the cluster map that contains the order. */
export async function giveOrder(node: Services, command: MoveCommand): Promise<number> {
  const result = await node.orders.give(command, CONNECT_MS);
  if ("refusal" in result) throw new PlogError("REFUSED", result.refusal);
  return result.version;
}

export async function awaitOrder(
  node: Services,
  command: MoveCommand,
  version: number,
  signal: AbortSignal,
): Promise<void> {
  while (!(await isCarriedOut(node, command, version))) await sleep(POLL_MS, undefined, { signal });
}

async function isCarriedOut(node: Services, command: MoveCommand, version: number): Promise<boolean> {
  if (node.map.map.version < version || !moveProgress(node.map.map).isDone) return false;
  const added = newNodesOf(command);
  const removed = command.kind === "remove" ? command.nodes : [];
  if (added.some((id) => !node.layout.isMember(id)) || removed.some((id) => node.layout.isMember(id))) {
    throw new PlogError("REFUSED", "a later order has called this one off");
  }
  const reports = await node.queries.reports();
  return added.every((id) => {
    const report = reports.get(id);
    return (
      report?.mode === "voter" &&
      !report.loss.open &&
      !report.loss.restoring &&
      report.mapVersion >= node.map.map.version
    );
  });
}
