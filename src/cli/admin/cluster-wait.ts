/** `plogdb cluster wait`: ends when the cluster can spare the next node, for example during a rolling restart. */
import { setTimeout as sleep } from "node:timers/promises";
import { apartFromLackingKeys, reasonToWait } from "../../services/monitoring/readiness.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { clusterNodes } from "../../tools/common/cluster-nodes.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import type { Output } from "../../tools/common/output.ts";
import { statusOfMember } from "../../tools/common/node-status.ts";

const POLL_MS = 250;
const REPORT_MS = 5000;

export interface WaitOptions extends AdminOptions {
  /** In seconds. */
  readonly timeout: string;
}

export async function clusterWait(options: WaitOptions, output: Output): Promise<ExitCode> {
  await untilAllReady(options, output);
  output.event("ready", {});
  output.line("All nodes vote, are up to date and have loaded their values.");
  return EXIT.ok;
}

/** Returns the nodes that lack keys and may do so. Throws a CommandError after the timeout. */
export async function untilAllReady(
  options: WaitOptions,
  output: Output,
  mayLackKeys: (node: string) => boolean = () => false,
): Promise<readonly string[]> {
  const { timeout } = options;
  if (!/^\d+$/.test(timeout)) throw new CommandError(EXIT.usage, `--timeout ${timeout}: use a whole number of seconds`);
  const endMs = performance.now() + 1000 * Number(timeout);
  const access = accessOf(options);
  for (let reportMs = 0; ;) {
    const nodes = await clusterNodes(options, access);
    const all = await Promise.all(nodes.map((node) => statusOfMember(node, nodes, access)));
    const reasons = all.flatMap((one) => {
      if (!one.reached) return `${one.node}: ${one.why}.`;
      return reasonToWait(mayLackKeys(one.node) ? apartFromLackingKeys(one.status) : one.status) ?? [];
    });
    if (reasons.length === 0)
      return all.filter((one) => one.reached && one.status.catchUp.lacksKeys).map(({ node }) => node);
    const refusal = reasons.find((reason) => /\b(NOAUTH|WRONGPASS|NOPERM)\b/.test(reason));
    if (refusal !== undefined) throw new CommandError(EXIT.failed, refusal);
    if (performance.now() >= endMs)
      throw new CommandError(EXIT.failed, `not ready after ${timeout} s. ${reasons.join(" ")}`);
    await sleep(POLL_MS);
    if (performance.now() < reportMs) continue;
    reportMs = performance.now() + REPORT_MS;
    output.event("waiting", { reasons });
    output.line(reasons.join(" "));
  }
}
