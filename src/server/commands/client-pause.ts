/** CLIENT PAUSE and UNPAUSE. */
import { SYNTAX_ERROR, timeoutAt } from "../../redis/plans/arguments.ts";
import { flags } from "../../redis/plans/command-entry.ts";
import { error } from "../../redis/plans/data-plan.ts";
import { awaiting, type Handler, keylessEntries, type Plan, type ServerState } from "../calls/plan.ts";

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
