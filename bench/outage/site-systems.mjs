// Systems in three sites, each with one copy of a key per site. Both report, without repairing anything, which version
// of a key the site of the outage holds.
import { startEtcd } from "../lib/clusters/etcd-system.mjs";
import { startPlogdb } from "../lib/clusters/plogdb-system.mjs";

export const ZONES = ["a", "b", "c"];
export const HOSTS = 6;

/** Null: no answer in time, or an error. */
async function fetchJson(url, options = {}) {
  try {
    const response = await fetch(url, { ...options, signal: AbortSignal.timeout(3000) });
    const body = await response.json();
    return response.ok ? body : null;
  } catch {
    return null;
  }
}

/** Six nodes. `site`: the nodes that will be cut off. `versionAtSite` is null if the site does not answer. */
export async function plogdbInSites(home, hosts, zone, command) {
  const system = await startPlogdb(home, { size: "1GiB", nodes: HOSTS, hosts, command });
  const site = [ZONES.indexOf(zone), ZONES.indexOf(zone) + ZONES.length];
  const isAtSite = ({ node }) => site.some((index) => node === `n${index + 1}`);
  const healthy = (site[0] + 1) % ZONES.length;
  const versionAtSite = async (key) => {
    const report = await fetchJson(`http://${hosts[healthy].address}:${system.httpPorts[healthy]}/v1/plog/${key}`);
    return report?.replicas.find(isAtSite)?.chosenIndex ?? null;
  };
  return { ...system, site, versionAtSite };
}

/** Three nodes, in etcd's best case: its leader stays, and with pre-vote the returning node forces no election. */
export async function etcdInSites(home, hosts) {
  const system = await startEtcd(home, { hosts, flags: ["--pre-vote"] });
  const node = ((await system.leader()) + 1) % ZONES.length;
  const versionAtSite = async (key) => {
    const body = JSON.stringify({ key: btoa(key), serializable: true });
    const answer = await fetchJson(`http://${hosts[node].address}:${system.ports[node]}/v3/kv/range`, {
      method: "POST",
      body,
    });
    return answer === null ? null : Number(answer.kvs?.[0].version ?? 0);
  };
  return { ...system, site: [node], versionAtSite };
}
