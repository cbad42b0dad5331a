/** Asks one node of a running cluster for its state, or for a comparison of its keys. */
import { RELEASES } from "../../base/levels.ts";
import { formatAddress, hasClientPort, type NodeEntry } from "../../config/index.ts";
import { needsDecision } from "../../replica/repair/findings.ts";
import type { Findings } from "../../services/monitoring/cluster-report.ts";
import type { JudgedStatus } from "../../services/monitoring/problems.ts";
import { type Access, type Answer, askNode, canAsk } from "./node-client.ts";

const ASK_MS = 5000;
/** A full comparison has a limited speed, so it can take long. */
const VERIFY_MS = 3_600_000;

export type NodeStatus =
  | { readonly node: string; readonly address: string; readonly reached: true; readonly status: JudgedStatus }
  | {
      readonly node: string;
      readonly address: string;
      readonly reached: false;
      readonly why: string;
      readonly mayRun: boolean;
    };

/** A node that answers with an error runs, and so does one that takes part in a TLS handshake. */
function showsLife({ kind, text }: Answer): boolean {
  return kind === "error" || /certificate|ssl routines|\balert\b/i.test(text);
}

const TOO_OLD =
  `a plogdb before ${RELEASES[0].version} runs there, which does not work beside this release. ` +
  "Stop all such nodes, and start them with this release: see docs/operate/upgrade.md";

/** The status of an unsupported release lacks fields, and perhaps its version. */
function readStatus(place: Pick<NodeStatus, "node" | "address">, text: string): NodeStatus {
  const status = JSON.parse(text) as Partial<JudgedStatus>; // the format of our own server
  const isTooOld = (status.version ?? "0").localeCompare(RELEASES[0].version, "en", { numeric: true }) < 0;
  return isTooOld
    ? { ...place, reached: false, why: TOO_OLD, mayRun: true }
    : { ...place, reached: true, status: status as JudgedStatus };
}

export async function statusOf({ id, client }: Pick<NodeEntry, "id" | "client">, access: Access): Promise<NodeStatus> {
  const address = formatAddress(client);
  const answer = await askNode(client, ["REPLICA", "STATUS"], ASK_MS, access);
  if (answer.kind !== "text") return { node: id, address, reached: false, why: answer.text, mayRun: showsLife(answer) };
  return readStatus({ node: id, address }, answer.text);
}

/** Like `statusOf`. A node inside a program has no Redis port, so one of the servers among `nodes` asks it. */
export async function statusOfMember(
  node: NodeEntry,
  nodes: readonly NodeEntry[],
  access: Access,
): Promise<NodeStatus> {
  if (canAsk(node, access)) return statusOf(node, access);
  const place = { node: node.id, address: formatAddress(node.peer) };
  let why = "it has no Redis port; --peers reaches it";
  for (const { client } of nodes.filter(hasClientPort)) {
    const { kind, text } = await askNode(client, ["REPLICA", "STATUS", node.id], ASK_MS, access);
    if (kind === "text") return readStatus(place, text);
    if (kind === "error") why = text;
  }
  // Only a server that has accepted the question knows that the node is silent.
  return { ...place, reached: false, why, mayRun: !why.startsWith("ERR ") };
}

/** A comparison ends early if a peer restarts, or is slower than before. */
const VERIFY_REPEATS = 3;

/** After a double loss, no comparison can finish until an operator has decided. */
function canFinishLater(findings: string): boolean {
  const found = JSON.parse(findings) as Findings;
  return "unfinished" in found && !needsDecision(found);
}

/** Runs a full comparison at one node. The text of the answer is its findings. */
export async function compareAt({ client }: NodeEntry, access: Access): Promise<Answer> {
  let answer = await askNode(client, ["REPLICA", "VERIFY"], VERIFY_MS, access);
  for (let left = VERIFY_REPEATS; left > 0 && answer.kind === "text" && canFinishLater(answer.text); left--)
    answer = await askNode(client, ["REPLICA", "VERIFY"], VERIFY_MS, access);
  return answer;
}
