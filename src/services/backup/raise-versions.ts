/**
 * Before a restore, raises the horizons of empty databases above all that the saved cluster can have reached until now. So
 * each key, restored or new, gets a version that no client can know from there (E10).
 */
import type { SavedVersions } from "../../backup/saved-versions.ts";
import type { Clock } from "../../base/clock.ts";
import { DATABASES } from "../../base/key.ts";
import { runTask, type Task } from "../../base/task.ts";
import { VERSIONS_PER_POSITION } from "../../paxos/entry.ts";
import type { KeyService } from "../../replica/service.ts";
import type { ClusterKeys } from "../keys/cluster-keys.ts";
import { readLineage } from "./lineage.ts";
import type { Flush } from "../keys/flush.ts";

/** Each position takes a round of consensus, so no key keeps up this rate. Versions then fit into 53 bits for 139 years. */
const POSITIONS_PER_MS = 16;
/** No cluster is older. */
const EPOCH_MS = Date.UTC(2026, 0);
/** A wrong clock must leave room for the positions that follow (F17). */
const HIGHEST_FLOOR = 2 ** 46 - 2 ** 43;
const NOT_RAISED =
  "BUSY the restore has not begun, because too many nodes are missing, or are restoring or moving their keys";

export interface RaiseHost {
  readonly clock: Clock;
  readonly service: KeyService;
  readonly clusterKeys: ClusterKeys;
  readonly flush: Flush;
}

/** It holds by the present time alone, unless a clock is wrong or was. */
export function floorOf({ highest, startedMs }: SavedVersions, nowMs: number): number {
  const byTime = POSITIONS_PER_MS * (Math.max(nowMs, startedMs) - EPOCH_MS);
  const byBackup = highest / VERSIONS_PER_POSITION + POSITIONS_PER_MS * Math.max(0, nowMs - startedMs);
  return Math.ceil(Math.min(HIGHEST_FLOOR, Math.max(byTime, byBackup))) + 1;
}

/**
 * Returns the databases of the backup in which old versions can match again, or an error as the server replies it. That
 * cannot happen in the saved cluster itself, nor in a database that was raised after the backup.
 */
export async function raiseVersions(
  host: RaiseHost,
  saved: SavedVersions,
  isDry = false,
): Promise<readonly number[] | string> {
  const lineage = await readLineage(host.service);
  if ("problem" in lineage) return lineage.problem;
  const isOwn = saved.lineage !== undefined && saved.lineage === lineage.name;
  const low = await new Promise<readonly number[] | string>((resolve) =>
    runTask(host.clock, raise(host, saved, isDry), resolve),
  );
  return isOwn && typeof low !== "string" ? [] : low;
}

function* raise(
  { service, clusterKeys, flush }: RaiseHost,
  saved: SavedVersions,
  isDry: boolean,
): Task<readonly number[] | string> {
  const empty: number[] = [];
  for (let database = 0; database < DATABASES; database++) {
    const count = yield* clusterKeys.count({ database });
    if (typeof count !== "number") return `${count.code} ${count.message}`;
    if (count === 0) empty.push(database);
  }
  // A cluster in use is not frozen without need.
  const wanted = empty.length === DATABASES ? empty : empty.filter((database) => saved.databases.includes(database));
  const floor = floorOf(saved, service.now().wallMs);
  if (!isDry && wanted.length > 0 && !(yield* flush.raise(wanted, floor))) return NOT_RAISED;
  const horizons = yield* flush.horizons();
  if (typeof horizons === "string") return horizons;
  const isLow = (database: number): boolean => (horizons[database] ?? 0) < floorOf(saved, saved.startedMs);
  return saved.databases.filter((database) => isLow(database) && !(isDry && wanted.includes(database)));
}
