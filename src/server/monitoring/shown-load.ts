/** The causes of the load as one user may see them. The metrics, the console and REPLICA LOAD all show this. */
import { isUtf8 } from "node:buffer";
import { clientBytes, databaseOf } from "../../base/key.ts";
import type { Rights } from "../../redis/access/rights.ts";
import type { ClusterQueries } from "../../services/monitoring/cluster-queries.ts";
import type { LoadReport } from "../../services/monitoring/cluster-report.ts";
import type { Load } from "../../services/monitoring/traffic.ts";

/** The command whose right a viewer needs. */
export const LOAD_COMMAND = "replica|load";

/** A prefix is a part of the names under it, so the viewer must be allowed to read them all. */
export function shownLoad({ users, prefixes }: Load, viewer: Rights): Pick<LoadReport, "users" | "prefixes"> {
  return {
    users: users.map((user) => ({ ...user, name: printable(user.name) })),
    prefixes: prefixes
      .filter(({ prefix }) => viewer.mayReadAllUnder(prefix))
      .map(({ prefix, operationsPerSecond }) => ({
        prefix: printable(clientBytes(prefix)),
        database: databaseOf(prefix),
        operationsPerSecond,
      })),
  };
}

export async function loadReport(queries: ClusterQueries, viewer: Rights): Promise<LoadReport> {
  const { load, missing } = await queries.load();
  return { ...shownLoad(load, viewer), missing };
}

/** Different names give different texts, because Prometheus refuses a page with two equal series. */
function printable(latin1: string): string {
  const bytes = Buffer.from(latin1, "latin1");
  if (isUtf8(bytes) && !/[\p{C}\\]/u.test(bytes.toString())) return bytes.toString();
  return latin1.replaceAll(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}
