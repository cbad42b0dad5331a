/**
 * Before a restore, raises the horizons of empty databases above all that the saved cluster can have reached until now. So
 * each key, restored or new, gets a version that no client can know from there (E10).
 */
import type { SavedVersions } from "../../backup/saved-versions.js";
import type { Clock } from "../../base/clock.js";
import { DATABASES } from "../../base/key.js";
import { runTask, type Task } from "../../base/task.js";
import { VERSIONS_PER_POSITION } from "../../paxos/entry.js";
import type { KeyService } from "../../replica/service.js";
import type { ClusterKeys } from "../keys/cluster-keys.js";
import type { Flush } from "../keys/flush.js";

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
  readonly service: Pick<KeyService, "now">;
  readonly clusterKeys: ClusterKeys;
  readonly flush: Flush;
}

/** It holds by the present time alone, unless a clock is wrong or was. */
export function floorOf({ highest, startedMs }: SavedVersions, nowMs: number): number {
  const byTime = POSITIONS_PER_MS * (Math.max(nowMs, startedMs) - EPOCH_MS);
  const byBackup = highest / VERSIONS_PER_POSITION + POSITIONS_PER_MS * Math.max(0, nowMs - startedMs);
  return Math.ceil(Math.min(HIGHEST_FLOOR, Math.max(byTime, byBackup))) + 1;
}

/** Returns the databases of the backup that were not raised, or an error as the server replies it. */
export function raiseVersions(host: RaiseHost, saved: SavedVersions): Promise<readonly number[] | string> {
  return new Promise((resolve) => runTask(host.clock, raise(host, saved), resolve));
}

function* raise({ service, clusterKeys, flush }: RaiseHost, saved: SavedVersions): Task<readonly number[] | string> {
  const before = yield* flush.horizons();
  if (before === null || typeof before === "string") return before ?? saved.databases;
  const empty: number[] = [];
  for (let database = 0; database < DATABASES; database++) {
    const count = yield* clusterKeys.count({ database });
    if (typeof count !== "number") return `${count.code} ${count.message}`;
    if (count === 0) empty.push(database);
  }
  // A cluster in use is not frozen without need.
  const wanted = empty.length === DATABASES ? empty : empty.filter((database) => saved.databases.includes(database));
  const floor = floorOf(saved, service.now().wallMs);
  if (wanted.length > 0 && !(yield* flush.raise(wanted, floor))) return NOT_RAISED;
  const horizons = (yield* flush.horizons()) ?? before;
  if (typeof horizons === "string") return horizons;
  return saved.databases.filter((database) => (horizons[database] ?? 0) < floor);
}
