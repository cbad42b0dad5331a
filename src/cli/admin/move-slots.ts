/**
 * `plogdb cluster add`, `remove`, `replicas`, `move`, `rebalance` and `moves`: change which nodes hold which slots. The nodes
 * move the slots by themselves. These commands only send the order, and with --wait they show the progress until the end.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { listed } from "../../base/listed.js";
import { formatAddress, hasClientPort } from "../../config/index.js";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.js";
import { type Access, askNode } from "../../tools/common/node-client.js";
import type { Output } from "../../tools/common/output.js";
import { accessOf, type AdminOptions } from "../../tools/common/access.js";
import { clusterNodes, newestMap, runningCluster } from "../../tools/common/cluster-nodes.js";
import { currentMoves } from "./move-progress.js";
import { moveProgress } from "../../map/move-progress.js";

/** Time limit for the reply to an order. The nodes compare their states before the reply is sent. */
const ORDER_MS = 15_000;
/** Time limit if the nodes first measure the size of all their keys. */
const MEASURE_MS = 600_000;
const POLL_MS = 500;
/** Pause between two lines of progress. */
const SHOW_MS = 5000;
const SLOT_RANGE = /^(\d{1,5})(?:-(\d{1,5}))?$/;

export interface MoveOptions extends AdminOptions {
  readonly wait?: boolean;
  /** Move the slots even if the keys are then less safe, or less evenly spread. */
  readonly anyway?: boolean;
  /** For `rebalance`: what is to be equal, slots or bytes. */
  readonly by?: string;
}

export async function addNodes(options: MoveOptions, nodes: readonly string[], output: Output): Promise<ExitCode> {
  const access = accessOf(options);
  await order(options, ["ADD", ...nodes], access);
  const left = await slotsToMove(options, access);
  output.event("add", { nodes, slotsLeft: left });
  output.line(`${listed(nodes)} will hold keys: ${left} slots move. Clients continue. See: plogdb cluster status`);
  const verb = nodes.length === 1 ? "holds its share" : "hold their share";
  return options.wait === true ? waitForMoves(options, access, output, `${listed(nodes)} ${verb}`) : EXIT.ok;
}

export async function removeNodes(options: MoveOptions, nodes: readonly string[], output: Output): Promise<ExitCode> {
  const access = accessOf(options);
  await order(options, [options.anyway === true ? "REMOVE-ANYWAY" : "REMOVE", ...nodes], access);
  const left = await slotsToMove(options, access);
  output.event("remove", { nodes, slotsLeft: left });
  output.line(
    `${listed(nodes)} will hold no keys: ${left} slots move. Clients continue. Stop no node while plogdb cluster status shows moves`,
  );
  const verb = nodes.length === 1 ? "holds nothing any more: stop it" : "hold nothing any more: stop them";
  return options.wait === true ? waitForMoves(options, access, output, `${listed(nodes)} ${verb}`) : EXIT.ok;
}

export async function changeCopies(options: MoveOptions, copies: string, output: Output): Promise<ExitCode> {
  if (copies !== "3" && copies !== "5") throw new CommandError(EXIT.usage, `${copies}: use 3 or 5`);
  const access = accessOf(options);
  await order(options, [options.anyway === true ? "REPLICAS-ANYWAY" : "REPLICAS", copies], access);
  const left = await slotsToMove(options, access);
  output.event("replicas", { copies: Number(copies), slotsLeft: left });
  output.line(`each key gets ${copies} copies: ${left} slots move. Clients continue. See: plogdb cluster status`);
  return options.wait === true ? waitForMoves(options, access, output, `each key has ${copies} copies`) : EXIT.ok;
}

export async function moveSlots(options: MoveOptions, slots: string, nodes: string, output: Output): Promise<ExitCode> {
  const [, first, last = first] = SLOT_RANGE.exec(slots) ?? [];
  if (first === undefined || last === undefined)
    throw new CommandError(EXIT.usage, `${slots}: name slots as in 0-1023`);
  const access = accessOf(options);
  const members = nodes.split(",");
  await order(options, ["MOVE", first, last, ...members], access);
  output.event("move", { first: Number(first), last: Number(last), nodes: members });
  output.line(`slots ${slots} move to ${listed(members)}, and stay there until plogdb cluster rebalance`);
  return options.wait === true ? waitForMoves(options, access, output, `${listed(members)} hold the slots`) : EXIT.ok;
}

export async function rebalance(options: MoveOptions, output: Output): Promise<ExitCode> {
  const { by = "slots" } = options;
  if (by !== "slots" && by !== "bytes") throw new CommandError(EXIT.usage, `--by ${by}: use slots or bytes`);
  const access = accessOf(options);
  if (by === "slots") await order(options, ["REBALANCE"], access);
  else await order(options, ["REBALANCE-BYTES"], access, MEASURE_MS);
  const left = await slotsToMove(options, access);
  output.event("rebalance", { by, slotsLeft: left });
  output.line(`every group gets an equal share of the ${by}: ${left} slots move`);
  return options.wait === true ? waitForMoves(options, access, output, "the shares are equal") : EXIT.ok;
}

export async function switchMoves(options: AdminOptions, word: string, output: Output): Promise<ExitCode> {
  if (word !== "pause" && word !== "resume") throw new CommandError(EXIT.usage, `${word}: use pause or resume`);
  await order(options, [word.toUpperCase()], accessOf(options));
  output.event("moves", { paused: word === "pause" });
  output.line(word === "pause" ? "no slots move until you resume the moves" : "slots move again");
  return EXIT.ok;
}

/** Sends an order to one of the nodes that hold the cluster map. */
async function order(
  options: AdminOptions,
  words: readonly string[],
  access: Access,
  answerMs = ORDER_MS,
): Promise<void> {
  const { nodes, holders } = await runningCluster(options, access);
  const problems: string[] = [];
  const servers = nodes.filter(hasClientPort);
  const holding = servers.filter(({ id }) => holders.includes(id));
  // If only nodes inside programs hold the map, a server passes the order on.
  for (const node of holding.length > 0 ? holding : servers) {
    const answer = await askNode(node.client, ["REPLICA", "MOVES", ...words], answerMs, access);
    if (answer.kind === "text") return;
    if (answer.kind === "error") throw new CommandError(EXIT.failed, `refused: ${answer.text.replace(/^ERR /, "")}`);
    problems.push(`${node.id} at ${formatAddress(node.client)}: ${answer.text}`);
  }
  throw new CommandError(EXIT.failed, problems.join("; "));
}

async function slotsToMove(options: AdminOptions, access: Access): Promise<string> {
  const map = await newestMap(await clusterNodes(options, access), access);
  return map === null ? "some" : String(moveProgress(map).slotsLeft);
}

async function waitForMoves(options: AdminOptions, access: Access, output: Output, end: string): Promise<ExitCode> {
  let shown = "";
  let shownMs = -Infinity;
  for (;;) {
    const now = await currentMoves(options, access).catch(() => null);
    const progress = now === null ? null : moveProgress(now.map, now.waitsFor);
    if (progress?.isDone === true) break;
    const text = progress?.text ?? "no node answers";
    if (text !== shown && performance.now() - shownMs > SHOW_MS) {
      output.event("moving", { slotsLeft: progress?.slotsLeft ?? null, text });
      output.line(text);
      [shown, shownMs] = [text, performance.now()];
    }
    await sleep(POLL_MS);
  }
  output.event("moved", {});
  output.line(end);
  return EXIT.ok;
}
