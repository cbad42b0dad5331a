/** A node's part in an exact restore: it lists the keys of a prefix, and deletes those that the backup lacks. */
import type { RequestOf, ShortAnswer } from "../../backup/cluster/calls.ts";
import type { Clock } from "../../base/clock.ts";
import { clientBytes, databaseOf } from "../../base/key.ts";
import { runTask } from "../../base/task.ts";
import type { ListProblem } from "../../executor/lists/list-loads.ts";
import type { ReachedParts } from "../../executor/reach.ts";
import type { KeyService } from "../../replica/service.ts";
import type { RankedPage } from "../../values/key-lists.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { ClusterKeys } from "../keys/cluster-keys.ts";
import { checkJob, runCall } from "./job-checks.ts";
import { readHeldKeys } from "./restore-hold.ts";

const PAGE_NAMES = 2000;

export interface ExtraKeysHost {
  readonly clock: Clock;
  readonly service: KeyService & Pick<ReachedParts, "executor">;
  readonly clusterKeys: Pick<ClusterKeys, "page">;
}

export async function listNames(host: ExtraKeysHost, { prefix, from }: RequestOf<"names">): Promise<ShortAnswer> {
  const filter = { database: databaseOf(prefix), pattern: `${clientBytes(prefix).replaceAll(/[\\*?[\]]/g, "\\$&")}*` };
  const page = await new Promise<RankedPage | ListProblem>((resolve) =>
    runTask(host.clock, host.clusterKeys.page(filter, from, PAGE_NAMES), resolve),
  );
  return "code" in page
    ? { problem: `${page.code} ${page.message}` }
    : { keys: [...page.keys], next: String(page.next) };
}

/** The stamps were read before the right and the hold are checked here (W2). */
export async function deleteHeld(
  { service }: ExtraKeysHost,
  { job, keys, stamps }: RequestOf<"delete">,
): Promise<ShortAnswer> {
  const problem = await checkJob(service, job);
  if (problem !== null) return { problem };
  const held = await readHeldKeys(service);
  if (typeof held === "string") return { problem: held };
  if (!keys.every((key) => held?.has({ database: databaseOf(key), key: clientBytes(key) })))
    return { problem: "ERR clients were let in during the restore, so it deletes no further keys: run it again" };
  const run = (keyspace: Keyspace): null => {
    for (const [at, key] of keys.entries())
      if (keyspace.isUnchanged(key, stamps[at] ?? -1) && keyspace.delete(key)) keyspace.notify(key, "g", "del");
    return null;
  };
  const failure = await runCall(service, { keys, access: "write", run });
  return failure === null ? {} : { problem: failure };
}
