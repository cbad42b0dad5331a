/** Sends an operator's order to the cluster, and waits for its end. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatAddress, type NodeEntry } from "../../config/index.ts";
import type { MoveCommand } from "../../services/orders/move-slots.ts";
import { type GivenOrder, type OrderState, orderState } from "../../services/orders/order-state.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { clusterNodes, newestMap, runningCluster } from "../../tools/common/cluster-nodes.ts";
import { CommandError, EXIT } from "../../tools/common/exit.ts";
import { type Access, askNode, canAsk } from "../../tools/common/node-client.ts";
import type { Output } from "../../tools/common/output.ts";
import { statusOfMember } from "../../tools/common/node-status.ts";

/** Time limit for the reply to an order. The nodes compare their states before the reply is sent. */
const ORDER_MS = 15_000;
/** Time limit if the nodes first measure the size of all their keys. */
const MEASURE_MS = 600_000;
const POLL_MS = 500;
/** Pause between two lines of progress while slots move. */
const SHOW_MS = 5000;

/** An order can be given twice without harm, so it goes to the next node if one does not answer. */
export async function giveOrder(options: AdminOptions, command: MoveCommand): Promise<GivenOrder> {
  const access = accessOf(options);
  const { nodes, holders } = await runningCluster(options, access);
  // A node that does not hold the map passes the order on. One that is being replaced may be down or slow.
  const rankOf = ({ id }: NodeEntry): number =>
    command.kind === "replace" && id === command.node ? 2 : Number(!holders.includes(id));
  const answerMs = command.kind === "rebalance-bytes" ? MEASURE_MS : ORDER_MS;
  const problems: string[] = [];
  for (const node of nodes.filter((one) => canAsk(one, access)).toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const { kind, text } = await askNode(node.client, ["REPLICA", ...wordsOf(command)], answerMs, access);
    if (kind === "error") throw new CommandError(EXIT.failed, `refused: ${text.replace(/^ERR /, "")}`);
    const map = kind === "text" ? await newestMap([node], access) : null;
    if (map !== null) return { command, map };
    const problem = kind === "text" ? "has taken the order, and answers no more" : text;
    problems.push(`${node.id} at ${formatAddress(node.client)}: ${problem}`);
  }
  throw new CommandError(EXIT.failed, problems.join("; "));
}

function wordsOf(command: MoveCommand): string[] {
  if (command.kind === "replace") return ["REPLACE", command.node, command.by];
  if (command.kind === "rebalance" && command.groups === "overlapping") return ["MOVES", "REBALANCE-OVERLAPPING"];
  const anyway = "isForced" in command && command.isForced === true ? "-ANYWAY" : "";
  const words = ["MOVES", command.kind.toUpperCase() + anyway];
  if (command.kind === "replicas") words.push(String(command.copies));
  if (command.kind === "move") words.push(String(command.first), String(command.last));
  return "nodes" in command ? [...words, ...command.nodes] : words;
}

/** Prints what the order waits for, and returns when it is done. Rejects if it is called off. */
export async function awaitOrder(options: AdminOptions, order: GivenOrder, output: Output): Promise<void> {
  const access = accessOf(options);
  for (let [shown, shownMs] = ["", -Infinity]; ;) {
    const state = await stateOf(options, order, access);
    if (state.kind === "done") return;
    if (state.kind === "called-off") throw new CommandError(EXIT.failed, state.text);
    const { text, slotsLeft } = state;
    if (text !== shown && (slotsLeft === 0 || performance.now() - shownMs >= SHOW_MS)) {
      output.event("moving", { slotsLeft, text });
      output.line(text);
      [shown, shownMs] = [text, performance.now()];
    }
    await sleep(POLL_MS);
  }
}

async function stateOf(options: AdminOptions, order: GivenOrder, access: Access): Promise<OrderState> {
  const nodes = await clusterNodes(options, access).catch(() => []); // the nodes may come back
  const all = await Promise.all(nodes.map((node) => statusOfMember(node, nodes, access)));
  const reports = new Map(all.flatMap((one) => (one.reached ? [[one.node, one.status] as const] : [])));
  return orderState(order, await newestMap(nodes, access), reports);
}
