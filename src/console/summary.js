/** The headlines: what the whole cluster can serve, and how safe its data are. */
import { count, plural } from "./format.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").ClusterReport} ClusterReport */

/** @param {ClusterReport} cluster @returns {{ readonly tone: "good" | "warn" | "bad", readonly text: string }} */
export function summaryOf(cluster) {
  const { slots, problems } = cluster;
  const severities = problems.map(({ severity }) => severity);
  const votes = votesOf(cluster);
  if (slots.served === 0) return { tone: "bad", text: `${votes}; no key can be served here.` };
  if (slots.served < slots.total) return { tone: "bad", text: `${votes}; not all keys can be served.` };
  const reports = cluster.nodes.flatMap(({ report }) => report ?? []);
  const full = reports.filter(({ space, memory }) => space.level === "full" || memory.keys?.level === "full").length;
  if (full > 0) {
    const refusal = 2 * full > reports.length ? "writes are refused" : "writes can be refused";
    return { tone: "bad", text: `${votes}; ${refusal}, because ${plural(full, "node is", "nodes are")} full.` };
  }
  if (severities.includes("critical")) return { tone: "bad", text: `${votes}; some requests can fail.` };
  if (reports.some(({ space }) => space.level === "hard"))
    return { tone: "warn", text: `${votes}; writes wait for free space.` };
  return { tone: severities.length > 0 ? "warn" : "good", text: `${votes}; all keys can be read and written.` };
}

/** Whether the data are safe. An acknowledged write is on the disks of a majority. @param {ClusterReport} cluster */
export function copiesText({ copies: { intact, total } }) {
  if (total === 0) return "";
  if (intact === total) return `Each key has ${plural(total, "copy", "copies")}.`;
  const left = `Some keys have only ${count(intact)} of their ${plural(total, "copy", "copies")} in service.`;
  if (2 * intact <= total)
    return `${left} Their newest writes may be only on the disks of the missing nodes, so keep those disks.`;
  return `${left} No acknowledged write is lost.${2 * (intact - 1) <= total ? " One more failure can make them unavailable." : ""}`;
}

/** @param {ClusterReport} cluster */
function votesOf({ nodes }) {
  const running = nodes.filter(({ report }) => report !== null);
  const voting = running.filter(({ report }) => report?.state === "serving" && report.mode === "voter").length;
  const all = plural(nodes.length, "node", "nodes");
  if (voting === nodes.length) return nodes.length === 1 ? "The node serves" : `All ${all} vote`;
  return `${count(running.length)} of ${all} ${running.length === 1 ? "answers" : "answer"}, ${plural(voting, "votes", "vote")}`;
}
