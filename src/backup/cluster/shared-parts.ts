/** Reads the code of all libraries of functions from a cluster. */
import { FORMAT } from "../manifest.js";
import { askerOf, type MemberGroup, type Members } from "./members.js";

/** The question is one for a digest, which every release answers. Throws NotServed. */
export async function librariesOfCluster(
  nodes: Members & { readonly groups: readonly MemberGroup[] },
): Promise<readonly string[]> {
  const [group] = nodes.groups;
  if (group === undefined) return [];
  const digest = { call: "buckets", format: FORMAT, group: group.number, first: 0, end: 1, page: null } as const;
  return (await askerOf(nodes, group, "libraries")({ ...digest, withLibraries: true })).libraries ?? [];
}
