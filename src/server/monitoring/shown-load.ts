/** The causes of the load as one user may see them. The metrics, the console and REPLICA LOAD all show this. */
import { clientBytes, databaseOf } from "../../base/key.ts";
import type { Rights } from "../../redis/access/rights.ts";
import type { ClusterQueries } from "../../services/monitoring/cluster-queries.ts";
import type { LoadReport } from "../../services/monitoring/cluster-report.ts";
import type { Load } from "../../services/monitoring/traffic.ts";
import { readableName } from "./readable-name.ts";

/** The command whose right a viewer needs. */
export const LOAD_COMMAND = "replica|load";

/** A prefix is a part of the names under it, so the viewer must be allowed to read them all. */
export function shownLoad(
  { users, prefixes }: Load,
  viewer: Rights,
  textOf: (latin1: string) => string,
): Pick<LoadReport, "users" | "prefixes"> {
  return {
    users: users.map((user) => ({ ...user, name: textOf(user.name) })),
    prefixes: prefixes
      .filter(({ prefix }) => viewer.mayReadAllUnder(prefix))
      .map(({ prefix, operationsPerSecond }) => ({
        prefix: textOf(clientBytes(prefix)),
        database: databaseOf(prefix),
        operationsPerSecond,
      })),
  };
}

export async function loadReport(queries: ClusterQueries, viewer: Rights): Promise<LoadReport> {
  const { load, missing } = await queries.load();
  return { ...shownLoad(load, viewer, readableName), missing };
}
