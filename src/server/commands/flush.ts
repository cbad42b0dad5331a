/** FLUSHDB and FLUSHALL. */
import { SYNTAX_ERROR } from "../../redis/plans/arguments.js";
import { DANGEROUS, ORDERED, tips, flags } from "../../redis/plans/command-entry.js";
import type { Arguments } from "../../redis/resp/stored-arguments.js";
import { type Plan, type Handler, serverEntries } from "../calls/plan.js";
import { ALL_DATABASES } from "./cluster-scan.js";

/** ASYNC and SYNC do the same: the reply comes when the keys are gone, and other clients are served meanwhile. */
function flush(args: Arguments, databases: readonly number[]): Plan {
  if (args.argc > 2 || (args.argc === 2 && !args.is(1, "async") && !args.is(1, "sync"))) return SYNTAX_ERROR;
  return {
    kind: "ask",
    begin: (answer, { flush: flushing }) => void flushing.begin(databases).then((problem) => answer(problem ?? "")),
    render: (out, problem) => {
      if (problem === "") out.simple("OK");
      else out.error(`UNKNOWN some keys may not be removed; repeat the command (${problem})`);
    },
  };
}

const flushdb: Handler = (args, { database }) => flush(args, [database]);

const flushall: Handler = (args) => flush(args, ALL_DATABASES);

const OF_SHARDS = {
  ...DANGEROUS,
  ...ORDERED,
  ...tips("request_policy:all_shards", "response_policy:all_succeeded"),
};

export const FLUSH_COMMANDS = serverEntries("server", flags("write", "no_multi"), [
  ["flushall", -1, "1.0.0", "Removes all keys of all databases.", flushall, { ...OF_SHARDS, reach: "databases" }],
  ["flushdb", -1, "1.0.0", "Removes all keys of the database.", flushdb, { ...OF_SHARDS, reach: "database" }],
]);
