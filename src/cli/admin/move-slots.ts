/**
 * `plogdb cluster add`, `remove`, `replicas`, `move`, `rebalance` and `moves`: change which nodes hold which slots. The nodes
 * move the slots by themselves. These commands only send the order, and with --wait they show the progress until the end.
 */
import { listed } from "../../base/listed.ts";
import type { GivenOrder } from "../../services/orders/order-state.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import type { Output } from "../../tools/common/output.ts";
import type { AdminOptions } from "../../tools/common/access.ts";
import { moveProgress } from "../../map/move-progress.ts";
import { warningOfGain } from "../../map/order-gain.ts";
import { awaitOrder, giveOrder } from "./orders.ts";
import { awaitSpares } from "./spares.ts";

const SLOT_RANGE = /^(\d{1,5})(?:-(\d{1,5}))?$/;

export interface MoveOptions extends AdminOptions {
  readonly wait?: boolean;
  /** Move the slots even if the keys are then less safe, or less evenly spread. */
  readonly anyway?: boolean;
  /** For `rebalance`: what is to be equal, slots or bytes. */
  readonly by?: string;
  readonly overlapping?: boolean;
}

export async function addNodes(options: MoveOptions, nodes: readonly string[], output: Output): Promise<ExitCode> {
  if (options.wait === true) await awaitSpares(options, nodes, output);
  const order = await giveOrder(options, { kind: "add", nodes });
  const left = slotsToMove(order);
  const warning = warningOfGain(order.map);
  output.event("add", { nodes, slotsLeft: left, warning });
  output.line(`${listed(nodes)} will hold keys: ${left} slots move. Clients continue. See: plogdb cluster status`);
  if (warning !== null) output.line(warning);
  const verb = nodes.length === 1 ? "holds its share" : "hold their share";
  return finish(options, order, output, `${listed(nodes)} ${verb}`);
}

export async function removeNodes(options: MoveOptions, nodes: readonly string[], output: Output): Promise<ExitCode> {
  const order = await giveOrder(options, { kind: "remove", nodes, isForced: options.anyway });
  const left = slotsToMove(order);
  output.event("remove", { nodes, slotsLeft: left });
  output.line(
    `${listed(nodes)} will hold no keys: ${left} slots move. Clients continue. Stop no node while plogdb cluster status shows moves`,
  );
  const verb = nodes.length === 1 ? "holds nothing any more: stop it" : "hold nothing any more: stop them";
  return finish(options, order, output, `${listed(nodes)} ${verb}`);
}

export async function changeCopies(options: MoveOptions, copies: string, output: Output): Promise<ExitCode> {
  if (copies !== "3" && copies !== "5") throw new CommandError(EXIT.usage, `${copies}: use 3 or 5`);
  const order = await giveOrder(options, { kind: "replicas", copies: Number(copies), isForced: options.anyway });
  const left = slotsToMove(order);
  output.event("replicas", { copies: Number(copies), slotsLeft: left });
  output.line(`each key gets ${copies} copies: ${left} slots move. Clients continue. See: plogdb cluster status`);
  return finish(options, order, output, `each key has ${copies} copies`);
}

export async function moveSlots(options: MoveOptions, slots: string, nodes: string, output: Output): Promise<ExitCode> {
  const [, first, last = first] = SLOT_RANGE.exec(slots) ?? [];
  if (first === undefined || last === undefined)
    throw new CommandError(EXIT.usage, `${slots}: name slots as in 0-1023`);
  const members = nodes.split(",");
  const order = await giveOrder(options, { kind: "move", first: Number(first), last: Number(last), nodes: members });
  output.event("move", { first: Number(first), last: Number(last), nodes: members });
  output.line(`slots ${slots} move to ${listed(members)}, and stay there until plogdb cluster rebalance`);
  return finish(options, order, output, `${listed(members)} hold the slots`);
}

export async function rebalance(options: MoveOptions, output: Output): Promise<ExitCode> {
  const { by = "slots", overlapping = false } = options;
  if (by !== "slots" && by !== "bytes") throw new CommandError(EXIT.usage, `--by ${by}: use slots or bytes`);
  if (by === "bytes" && overlapping)
    throw new CommandError(EXIT.usage, "--by bytes keeps the groups: use --overlapping alone first");
  const bySlots = overlapping
    ? ({ kind: "rebalance", groups: "overlapping" } as const)
    : ({ kind: "rebalance" } as const);
  const order = await giveOrder(options, by === "slots" ? bySlots : { kind: "rebalance-bytes" });
  const left = slotsToMove(order);
  output.event("rebalance", { by, slotsLeft: left });
  output.line(`every group gets an equal share of the ${by}: ${left} slots move`);
  return finish(options, order, output, "the shares are equal");
}

export async function switchMoves(options: AdminOptions, word: string, output: Output): Promise<ExitCode> {
  if (word !== "pause" && word !== "resume") throw new CommandError(EXIT.usage, `${word}: use pause or resume`);
  await giveOrder(options, { kind: word });
  output.event("moves", { paused: word === "pause" });
  output.line(word === "pause" ? "no slots move until you resume the moves" : "slots move again");
  return EXIT.ok;
}

function slotsToMove({ map }: GivenOrder): string {
  return String(moveProgress(map).slotsLeft);
}

async function finish(options: MoveOptions, order: GivenOrder, output: Output, end: string): Promise<ExitCode> {
  if (options.wait !== true) return EXIT.ok;
  await awaitOrder(options, order, output);
  output.event("moved", {});
  output.line(end);
  return EXIT.ok;
}
