// @ts-check
// The nodes that hold each slot. CLUSTER SLOTS names no master as a replica, so the others come from the configuration.
// That is right only until slots move.
import { loadConfig } from "../../src/config/index.ts";

/**
 * Indexes of nodes: the master that the node `through` names, the other masters of the slot's first group, then its replicas.
 * @param {import("./cluster.mjs").Cluster} cluster
 * @param {number} through
 * @returns {Promise<number[][]>}
 */
export async function holdersBySlot(cluster, through) {
  const reply = await cluster.node(through).ask(["CLUSTER", "SLOTS"]);
  const ranges = /** @type {[number, number, [string, number], ...[string, number][]][]} */ (reply);
  const { groups } = loadConfig(cluster.node(0).plan.configFile, {}, {}).placement;
  const plans = cluster.nodes.map(({ plan }) => plan);
  /** @param {[string, number]} address */
  const indexOf = ([, port]) => plans.findIndex((plan) => (plan.clusterClientPort ?? plan.clientPort) === Number(port));
  const masters = ranges.map(([, , master]) => indexOf(master));
  return ranges.flatMap(([first, last, ...named], at) => {
    const master = masters[at] ?? -1;
    const ids = groups.find((group) => group.first <= first && first <= group.last)?.members ?? [];
    const configured = ids.map((id) => plans.findIndex((plan) => plan.id === id));
    const holders = named.length < ids.length ? configured : named.map(indexOf).sort((a, b) => a - b);
    const others = holders.filter((node) => node !== master);
    if (at % 2 === 1) others.reverse(); // the two shares of a node go to different ones
    others.sort((a, b) => Number(masters.includes(b)) - Number(masters.includes(a)));
    return Array.from({ length: last - first + 1 }, () => [master, ...others]);
  });
}
