/**
 * Finds the users that an import or export leaves out. It copies none, so the target must have a user of each name.
 * Every server has `default`, and the command's own login is known to its operator.
 */
import { counted, type Output } from "../../common/output.ts";
import { listOf } from "../../common/reply-parser.ts";
import { isRefusal, type SubcommandCall } from "../backup/libraries.ts";
import type { RedisServers } from "./redis-servers.ts";

const SHOWN_NAMES = 20;

/** Names have one character per byte. Null: the login may not list them. */
export type UserNames = readonly string[] | null;

/** `acl` sends a subcommand of ACL. A server without that command has no users. */
export async function listUsers(acl: SubcommandCall): Promise<UserNames> {
  try {
    return listOf(await acl("USERS")).flatMap((name) => (Buffer.isBuffer(name) ? name.toString("latin1") : []));
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return error.code === "NOPERM" ? null : [];
  }
}

/** One list for each master, because those of a Redis Cluster do not share their users. */
export async function usersOfMasters(servers: RedisServers): Promise<readonly UserNames[]> {
  const masters = await servers.masters();
  return Promise.all(masters.map(({ keys }) => listUsers((...words) => keys.call(0, ["ACL", ...words], false))));
}

/** True if each target has all users of the sources. Otherwise it says which are left out. */
export function hasAllUsers(
  sources: readonly UserNames[],
  targets: readonly UserNames[],
  login: string | undefined,
  output: Output,
): boolean {
  const isMissing = (name: string): boolean =>
    name !== "default" && name !== login && targets.some((names) => names?.includes(name) !== true);
  const missing = [...new Set(sources.flatMap((names) => names ?? []))].filter(isMissing);
  const areListed = !sources.includes(null);
  if (areListed && missing.length === 0) return true;
  const names = missing.map((name) => Buffer.from(name, "latin1").toString());
  output.event("users", { missing: names, areListed });
  if (!areListed) output.line("left out: any users of the source, because its login may not list them");
  if (names.length > 0) {
    const shown = names.slice(0, SHOWN_NAMES).map((name) => JSON.stringify(name));
    const why = targets.includes(null) ? "the login of the target may not run ACL USERS" : "create them in the target";
    output.line(`left out: ${counted(names.length, "user")} (${why}), such as ${shown.join(", ")}`);
  }
  return false;
}
