/** REPLICA RESTORE: the steps of `plogdb restore` that concern users and clients (backup/cluster/restore-calls.ts). */
import { decodeCall, encodeCall } from "../../backup/cluster/calls.ts";
import { type RestoreAnswer, type RestoreRequest, restoreRequestShape } from "../../backup/cluster/restore-calls.ts";
import { rulesText, type UserRules } from "../../redis/access/rules.ts";
import { SYNTAX_ERROR } from "../../redis/plans/arguments.ts";
import { type Entry, VARYING } from "../../redis/plans/command-entry.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import { type RaiseHost, raiseVersions } from "../../services/backup/raise-versions.ts";
import { awaiting, type Handler } from "../calls/plan.ts";
import { logAction } from "../state/client-lines.ts";
import { HELD, type RestoreHold } from "../state/restore-hold.ts";
import { restricts, type Users } from "../state/users.ts";
import { runTask } from "../../base/task.ts";
import type { Clock } from "../../base/clock.ts";
import { mayDemandLogins, OPEN_PEER_PORT, type PeerFacts } from "../state/access/peer-guard.ts";

interface Server extends PeerFacts {
  readonly clock: Clock;
  readonly node: RaiseHost | null;
  readonly users: Users;
  readonly restoreHold: RestoreHold;
}

/** Returns the users that keep other rules. */
function addUsers(stored: Map<string, UserRules>, { users, policy }: RestoreRequest): string[] {
  for (const [name, rules] of users) if (policy === "replace" || !stored.has(name)) stored.set(name, rules);
  return users
    .filter(([name, rules]) => rulesText(stored.get(name) ?? rules) !== rulesText(rules))
    .map(([name]) => name);
}

function answerTo(request: RestoreRequest, { users, restoreHold }: Server, different: string[]): RestoreAnswer {
  const isOpen = users.initial !== null;
  const saved = request.users.find(([name]) => name === "default")?.[1];
  const isReplaced = saved !== undefined && (request.policy === "replace" || !users.isStored("default"));
  return {
    knowsExact: true,
    isHeld: restoreHold.isHeld,
    heldFor: restoreHold.isHeld ? undefined : restoreHold.keys?.stored,
    importing: restoreHold.importing,
    isOpen,
    staysOpen: isReplaced && !users.areConfigured ? saved.isOn && saved.passwords === null : isOpen,
    different,
    hidden: request.users.map(([name]) => name).filter((name) => users.find(name)?.entry),
    lowDatabases: [],
  };
}

function restrictsAfter({ users: saved, policy }: RestoreRequest, { users }: Server): boolean {
  const rules = saved.find(([name]) => name === "default")?.[1];
  const isReplaced =
    rules !== undefined && !users.areConfigured && (policy === "replace" || !users.isStored("default"));
  return isReplaced ? restricts(rules) : users.restrictsAnyone;
}

async function mark(source: string | null, { restoreHold }: Server): Promise<string | null> {
  if (restoreHold.isHeld) return `LOADING ${HELD}`;
  return source !== null || restoreHold.importing !== undefined ? restoreHold.mark(source ?? undefined) : null;
}

/** Users and the end of the hold are one command, because the new rules can lock the restore out. */
async function carryOut(request: RestoreRequest, server: Server): Promise<RestoreAnswer | string> {
  const { users, restoreHold } = server;
  if (request.step === "versions" && request.versions !== undefined) {
    const low =
      server.node === null
        ? "LOADING the node is recovering its data"
        : await raiseVersions(server.node, request.versions, request.isDry);
    return typeof low === "string" ? low : { ...answerTo(request, server, []), lowDatabases: low };
  }
  if (request.importing !== undefined) return (await mark(request.importing, server)) ?? answerTo(request, server, []);
  if (restrictsAfter(request, server) && !mayDemandLogins(server)) return `ERR ${OPEN_PEER_PORT}`;
  let different: string[] = [];
  let problem = request.step === "hold" ? await restoreHold.begin(request) : null;
  if (request.step === "finish") {
    const add = (stored: Map<string, UserRules>): null => {
      different = addUsers(stored, request);
      return null;
    };
    if (request.users.length > 0)
      problem = await new Promise((resolve) => runTask(server.clock, users.update([], add), resolve));
    const isWhole =
      problem === null && (different.length === 0 || request.policy === "keep" || request.isLenient === true);
    if (isWhole && request.releases) problem = await restoreHold.end(request);
  }
  return problem ?? answerTo(request, server, different);
}

/** The request comes in pieces, because it can be longer than an argument. */
const restore: Handler = (args, client, { users }) => {
  const { user } = client;
  const pieces = Array.from({ length: args.argc - 2 }, (_, at) => args.bytes(at + 2));
  const request = decodeCall(restoreRequestShape, Buffer.concat(pieces));
  if (request === null) return SYNTAX_ERROR;
  const isDry = request.step === "check" || (request.step === "versions" && request.isDry === true);
  if (!isDry && user?.rights.mayWriteAll !== true) return error("NOPERM No permissions to access a key");
  // An import of some keys by a user without rights to all cannot be continued.
  if (user?.rights.mayWriteAll !== true) delete request.importing;
  if (request.users.length > 0 && !users.mayRun(user, "acl|setuser"))
    return error(
      "NOPERM this user may not run ACL SETUSER: restore as an admin, or leave the users out with --no-users",
    );
  return awaiting(
    (server) => {
      if (request.begins !== undefined) logAction(server.log, client, `begins a restore of ${request.begins}`);
      return carryOut(request, server);
    },
    (out, answer) => writeData(out, encodeCall(answer)),
  );
};

export const RESTORE_ENTRY: Entry<Handler> = [
  "replica|restore",
  -3,
  "0.5.0",
  "Stores the users of a backup, and keeps clients out during a restore.",
  restore,
  VARYING,
];
