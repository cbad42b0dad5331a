/**
 * `plogdb cluster replace OLD NEW`: another machine takes the place of a node while clients continue. The nodes do all steps by
 * themselves (P33). This command only sends the order, and with --wait it shows the progress until the end.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { formatAddress, hasClientPort } from "../../config/index.js";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.js";
import { askNode } from "../../tools/common/node-client.js";
import type { Output } from "../../tools/common/output.js";
import { accessOf, type AdminOptions } from "../../tools/common/access.js";
import { statusOfMember } from "./cluster-admin.js";
import { clusterNodes, newestMap } from "../../tools/common/cluster-nodes.js";
import { machineOf, workerId, workerOf } from "../../base/workers.js";

/** Time limit for the reply to the order. The node checks the states of the other nodes before it replies. */
const ORDER_MS = 15_000;
const POLL_MS = 500;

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
  const access = accessOf(options);
  const nodes = await clusterNodes(options, access);
  const problems: string[] = [];
  // The old node may be down or slow, so it is tried last.
  for (const node of nodes.filter(hasClientPort).toSorted((a, b) => Number(a.id === old) - Number(b.id === old))) {
    const answer = await askNode(node.client, ["REPLICA", "REPLACE", old, by], ORDER_MS, access);
    if (answer.kind === "text") {
      output.event("replace", { node: old, by });
      if (by === old) {
        output.line(`${old} keeps its place`);
        return EXIT.ok;
      }
      output.line(`${by} takes the place of ${old}. Clients continue. See: plogdb cluster status`);
      return options.wait === true ? await waitForVotes(options, old, by, output) : EXIT.ok;
    }
    problems.push(`${node.id} at ${formatAddress(node.client)}: ${answer.text}`);
    if (answer.kind === "error") break; // the other nodes would refuse the order too
  }
  throw new CommandError(EXIT.failed, problems.join("; "));
}

/** Returns when the new node votes for every key. Until then, prints what it waits for. */
async function waitForVotes(options: AdminOptions, old: string, by: string, output: Output): Promise<ExitCode> {
  let shown = "";
  for (;;) {
    const reason = await missing(options, old, by);
    if (reason === null) break;
    if (reason !== shown) output.line(reason);
    shown = reason;
    await sleep(POLL_MS);
  }
  output.event("replaced", { node: old, by });
  // Stopping one worker would stop its whole machine.
  output.line(`${by} votes for every key${machineOf(old) === old ? `. ${old} holds nothing any more: stop it` : ""}`);
  return EXIT.ok;
}

async function missing(options: AdminOptions, old: string, by: string): Promise<string | null> {
  const access = accessOf(options);
  const map = await newestMap(await clusterNodes(options, access), access);
  if (map === null) return "no node answers";
  const nodes = await clusterNodes(options, access);
  const member = nodes.find(({ id }) => id === by);
  if (map.replacement !== undefined) return `${old} keeps its place until all other nodes are reached and vote`;
  if (member === undefined)
    throw new CommandError(EXIT.failed, `${old} keeps its place: the replacement was called off`);
  const one = await statusOfMember(member, nodes, access);
  if (!one.reached) return `${by} is not reached`;
  return one.status.mode === "voter" && !one.status.loss.open ? null : `${by} copies the keys from the others`;
}
