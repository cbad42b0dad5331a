/** Changes the members of a cluster, as `plogdb cluster add`, `remove` and `replace` do. */
import { PlogError } from "../../base/plog-error.ts";
import type { MoveCommand } from "../../services/orders/move-slots.ts";
import { orderState } from "../../services/orders/order-state.ts";
import type { Services } from "../../services/services.ts";
import { sleep } from "../../storage/real-timers.ts";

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
  const pause = (): Promise<void> => sleep(POLL_MS, signal);
  while (node.map.map.version < version) await pause();
  for (const order = { command, map: node.map.map }; ;) {
    const reports = await node.queries.reports();
    const state = orderState(order, node.map.map, reports);
    if (state.kind === "called-off") throw new PlogError("REFUSED", state.text);
    if (state.kind === "done") return;
    await pause();
  }
}
