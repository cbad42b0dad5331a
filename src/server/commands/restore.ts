/** REPLICA RESTORE: the steps of `plogdb restore` that concern users and clients (backup/cluster/restore-calls.ts). */
import { decodeCall, encodeCall } from "../../backup/cluster/calls.ts";
import { type RestoreAnswer, type RestoreRequest, restoreRequestShape } from "../../backup/cluster/restore-calls.ts";
import { rulesText, type UserRules } from "../../redis/access/rules.ts";
import { SYNTAX_ERROR } from "../../redis/plans/arguments.ts";
import { type Entry, VARYING } from "../../redis/plans/command-entry.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import { raiseVersions } from "../../services/backup/raise-versions.ts";
import type { Services } from "../../services/services.ts";
import { awaiting, type Handler } from "../calls/plan.ts";
import { logAction } from "../state/client-lines.ts";
import { HELD, type RestoreHold } from "../state/restore-hold.ts";
import { restricts, type Users } from "../state/users.ts";
import { runTask } from "../../base/task.ts";
import type { Clock } from "../../base/clock.ts";
import { mayDemandLogins, OPEN_PEER_PORT, type PeerFacts } from "../state/access/peer-guard.ts";

interface Server extends PeerFacts {
  readonly clock: Clock;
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
    checksJobs: true,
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

async function mark({ importing, job }: RestoreRequest, { restoreHold }: Server): Promise<string | null> {
  if (restoreHold.isHeld) return `LOADING ${HELD}`;
  const isNeeded = importing !== null || restoreHold.importing !== undefined;
  return isNeeded ? restoreHold.mark(importing ?? undefined, job) : null;
}

/** Returns the users that keep other rules, or an error. A repetition after the end of the job only compares (W2). */
async function storeUsers(request: RestoreRequest, { clock, users, restoreHold }: Server): Promise<string[] | string> {
  const { job } = request;
  const isOver = job !== undefined && (await restoreHold.rightOf(job, "finished")()) === null;
  let different: string[] = [];
  const add = (stored: Map<string, UserRules>): null => {
    different = addUsers(isOver ? new Map(stored) : stored, request);
    return null;
  };
  const update = users.update([], add, restoreHold.rightOf(job, isOver ? "finished" : "writing"));
  return (await new Promise<string | null>((resolve) => runTask(clock, update, resolve))) ?? different;
}

/** Users and the end of the hold are one command, because the new rules can lock the restore out. */
async function finish(request: RestoreRequest, server: Server, node: Services): Promise<RestoreAnswer | string> {
  const different = request.users.length > 0 ? await storeUsers(request, server) : [];
  if (typeof different === "string") return different;
  const isWhole = different.length === 0 || request.policy === "keep" || request.isLenient === true;
  const releases = isWhole && request.releases;
  let problem = request.job !== undefined || releases ? await node.backups.endJob(request.job) : null;
  if (problem === null && releases) problem = await server.restoreHold.end(request);
  return problem ?? answerTo(request, server, different);
}

async function carryOut(request: RestoreRequest, server: Server, node: Services): Promise<RestoreAnswer | string> {
  if (request.step === "versions" && request.versions !== undefined) {
    const low = await raiseVersions(node, request.versions, request.isDry);
    return typeof low === "string" ? low : { ...answerTo(request, server, []), lowDatabases: low };
  }
  if (request.importing !== undefined) return (await mark(request, server)) ?? answerTo(request, server, []);
  if (restrictsAfter(request, server) && !mayDemandLogins(server)) return `ERR ${OPEN_PEER_PORT}`;
  if (request.step === "finish") return finish(request, server, node);
  const problem = request.step === "hold" ? await server.restoreHold.begin(request) : null;
  return problem ?? answerTo(request, server, []);
}

/** The request comes in pieces, because it can be longer than an argument. */
const restore: Handler = (args, client, { users }) => {
  const { user } = client;
  const pieces = Array.from({ length: args.argc - 2 }, (_, at) => args.bytes(at + 2));
  const request = decodeCall(restoreRequestShape, Buffer.concat(pieces));
  if (request === null) return SYNTAX_ERROR;
  const isDry =
    (request.step === "check" && request.importing === undefined) ||
    (request.step === "versions" && request.isDry === true);
  if (!isDry && user?.rights.mayWriteAll !== true) return error("NOPERM No permissions to access a key");
  if (request.users.length > 0 && !users.mayRun(user, "acl|setuser"))
    return error(
      "NOPERM this user may not run ACL SETUSER: restore as an admin, or leave the users out with --no-users",
    );
  return awaiting(
    (server, node) => {
      if (request.begins !== undefined) logAction(server.log, client, `begins a restore of ${request.begins}`);
      return carryOut(request, server, node);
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
