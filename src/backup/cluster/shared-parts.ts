/** Reads what a cluster holds beside its keys: the code of all libraries of functions, the users, and its flushes. */
import { BackupError } from "../backup-error.ts";
import { FORMAT, type Manifest } from "../manifest.ts";
import type { AskGroup } from "./calls.ts";
import { askerOf, type MemberGroup, type Members } from "./members.ts";

export type SharedParts = Pick<Manifest, "libraries" | "users" | "lacksUsers" | "needsLogin" | "lineage">;

interface SharedRead {
  readonly parts: SharedParts;
  /** If two reads have the same one, no restore has kept clients out between them. */
  readonly holdVersion?: number | undefined;
}

type Cluster = Members & { readonly groups: readonly MemberGroup[] };

const digestOf = (group: MemberGroup) =>
  ({ call: "buckets", format: FORMAT, group: group.number, first: 0, end: 1, page: null }) as const;

/** By database, the version up to which all values are flushed. Throws NotServed. */
export async function flushesOf(group: MemberGroup, ask: AskGroup): Promise<readonly number[]> {
  return (await ask({ ...digestOf(group), withFlushes: true })).flushes;
}

/** Throws NotServed, or a BackupError while the cluster has only a part of a restore. */
export async function sharedPartsOf(nodes: Cluster): Promise<SharedRead> {
  const [group] = nodes.groups;
  if (group === undefined) return { parts: {} };
  const answer = await askerOf(nodes, group, "libraries")({ ...digestOf(group), withLibraries: true, withUsers: true });
  if (answer.isRestoring === true)
    throw new BackupError(
      "refused",
      "nothing was saved: a restore has not ended, so the cluster may have only a part of its keys",
    );
  const { libraries = [], users, lacksUsers, needsLogin, lineage, holdVersion } = answer;
  const parts = { ...(libraries.length > 0 ? { libraries } : {}), users, lacksUsers, needsLogin, lineage };
  return { parts, holdVersion };
}
