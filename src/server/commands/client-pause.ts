/** CLIENT PAUSE and UNPAUSE, and which commands a pause holds back. */
import { SYNTAX_ERROR, timeoutAt } from "../../redis/plans/arguments.js";
import { flags } from "../../redis/plans/command-entry.js";
import type { Command } from "../../redis/plans/command-table.js";
import { error } from "../../redis/plans/data-plan.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import { readShebang } from "../../redis/scripts/shebang.js";
import { awaiting, type Handler, keylessEntries, type Plan, type ServerState } from "../calls/plan.js";
import type { Transaction } from "./transactions.js";

/** Logins and the commands of operators always run, because a pause outlasts a restart. */
export function isPaused(
  command: Command,
  args: Arguments,
  transaction: Transaction | null,
  server: ServerState,
): boolean {
  if (!command.needsUser || command.role === "admin") return false;
  if (server.pause.mode === "all") return true;
  if (transaction === null) return mayWrite(command, args, server);
  return command.spec.name === "exec" && transaction.queued.some((one) => mayWrite(one.command, one.args, server));
}

function mayWrite({ role, spec }: Command, args: Arguments, { scripts }: ServerState): boolean {
  if (spec.name === "pfcount") return true; // as in Redis, where it stores the count
  if (spec.group !== "scripting" || spec.keys.length === 0 || spec.flags.includes("readonly")) return role === "write";
  const text = spec.name === "eval" ? args.bytes(1) : scripts.cache.find(args.latin1(1).toLowerCase())?.text;
  return spec.name === "fcall" || text === undefined || !readShebang(text).isReadOnly;
}

function changing(work: (server: ServerState) => Promise<string | null>): Plan {
  return {
    ...awaiting(work, (out) => out.simple("OK")),
    atOnce: (out, server) => {
      void work(server);
      out.simple("OK");
    },
  };
}

const begin: Handler = (args) => {
  if (args.argc > 4) return SYNTAX_ERROR;
  const mode = args.argc === 3 ? "all" : (["write", "all"] as const).find((word) => args.is(3, word));
  if (mode === undefined) return error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const durationMs = timeoutAt(args, 2);
  return typeof durationMs === "number" ? changing(({ pause }) => pause.begin(mode, durationMs)) : durationMs;
};

export const PAUSE_ENTRIES = keylessEntries("connection", flags("admin", "noscript", "stale"), [
  ["client|pause", -3, "3.0.0", "Holds back the writes or all commands of clients, at all nodes.", begin],
  ["client|unpause", 2, "6.2.0", "Ends CLIENT PAUSE.", () => changing(({ pause }) => pause.end())],
]);
