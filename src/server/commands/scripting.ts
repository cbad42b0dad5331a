/** EVAL and its forms, and the commands on the cache of scripts. redis/scripts runs them. */
import { type ErrorPlan, error, failure } from "../../redis/plans/data-plan.ts";
import type { ClientFacts } from "../state/client.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { READ_ONLY } from "../../redis/scripts/shebang.ts";
import { MAX_LOADED_BYTES, shaOf } from "../../redis/scripts/script-cache.ts";
import { digitsAt, keyAt, NOT_INTEGER, wordsFrom } from "../../redis/plans/arguments.ts";
import { countedKeys, flags, help, ON_ALL_NODES, tips } from "../../redis/plans/command-entry.ts";
import { writeData } from "../../redis/plans/reply-data.ts";
import { type AskPlan, type Handler, keylessEntries, OK, serverEntries } from "../calls/plan.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";

const NEGATIVE = error("ERR Number of keys can't be negative");
const TOO_MANY = error("ERR Number of keys can't be greater than number of args");
const NO_PERMISSION = "ERR The user executing the script can't run this command or subcommand";
const BAD_FLUSH = error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
const NONE_RUNNING = error("NOTBUSY No scripts in execution right now.");
const NO_DEBUGGER = error("ERR scripts cannot be debugged here");

const FIRST_KEY = 3;

/** The number of keys; an error if it does not fit the arguments. */
function keyCount(args: Arguments): number | ErrorPlan {
  const digits = digitsAt(args, 2);
  if (digits === null) return NOT_INTEGER;
  if (digits.startsWith("-")) return NEGATIVE;
  return Number(digits) > args.argc - FIRST_KEY ? TOO_MANY : Number(digits);
}

function writeRefusal({ user }: ClientFacts, isReadOnly: boolean): string | null {
  if (isReadOnly) return READ_ONLY;
  return user !== null && user.role !== "read" ? null : NO_PERMISSION;
}

/** The plan of a script whose text or SHA-1 is the first argument. */
export function evaluation(isReadOnly: boolean, isBySha: boolean): Handler {
  return (args, client, { restoreHold }) => {
    const count = keyCount(args);
    if (typeof count !== "number") return count;
    const given = isBySha ? null : args.bytes(1);
    const sha = given === null ? args.latin1(1).toLowerCase() : shaOf(given);
    const words = wordsFrom(args, FIRST_KEY);
    const keys = words.slice(0, count).map((_, index) => keyAt(args, FIRST_KEY + index, client));
    const call = {
      database: client.database,
      sha,
      keys: words.slice(0, count),
      args: words.slice(count),
      writeRefusal: writeRefusal(client, isReadOnly),
      isTracked: client.tracker?.isCaching === true,
      rights: client.user?.rights.portable ?? null,
      held: restoreHold.keysHeldFrom(client.name),
      resp3: client.resp3,
      isLoad: false,
    };
    return { kind: "script", keys, given, call };
  };
}

const ONLY_COMPILED = {
  keys: [],
  args: [],
  writeRefusal: null,
  rights: null,
  isLoad: true,
} as const;

const CACHE_FULL = failure(`ERR the loaded scripts have reached ${MAX_LOADED_BYTES} bytes; use SCRIPT FLUSH, or EVAL`);

/** SCRIPT LOAD. */
const load: Handler = (args, { database, resp3 }, { scripts: { cache } }) => {
  const given = args.bytes(2);
  const sha = shaOf(given);
  if (cache.isFull && cache.find(sha)?.isLoaded !== true) return CACHE_FULL;
  return { kind: "script", keys: [], given, call: { ...ONLY_COMPILED, database, sha, resp3 } };
};

const exists: Handler = (args, _client, { scripts: { cache } }) => {
  const all = wordsFrom(args, 2).map((sha) => sha.toLowerCase());
  const isMissing = (sha: string): boolean => cache.find(sha) === undefined;
  const render = (out: ReplyWriter): void =>
    writeData(
      out,
      all.map((sha) => (isMissing(sha) ? 0 : 1)),
    );
  return {
    kind: "ask",
    begin: (answer, _node, { sharedScripts }) => {
      if (all.some(isMissing)) sharedScripts.lookUp(new Set(all.filter(isMissing)), () => answer(""));
      else answer("");
    },
    atOnce: render,
    render,
  };
};

const forgetAll: AskPlan = {
  kind: "ask",
  begin: (answer, _node, { sharedScripts }) => sharedScripts.flush(() => answer("")),
  atOnce: (out, { sharedScripts }) => {
    sharedScripts.flush(() => undefined);
    out.simple("OK");
  },
  render: (out) => out.simple("OK"),
};

const flush: Handler = (args) => {
  const isKnown = args.argc === 2 || (args.argc === 3 && (args.is(2, "sync") || args.is(2, "async")));
  return isKnown ? forgetAll : BAD_FLUSH;
};

export const CHANGED = countedKeys(2, "RW access update");
export const READ = countedKeys(2, "RO access");

const IN_ALL_SHARDS = tips("request_policy:all_shards", "response_policy:agg_logical_and");
export const IN_ONE_SHARD = tips("request_policy:all_shards", "response_policy:one_succeeded");
export const kill: Handler = () => NONE_RUNNING;

const SCRIPT = [
  ...keylessEntries("scripting", flags("noscript"), [
    ["script|exists", -3, "2.6.0", "Returns which scripts are loaded.", exists, IN_ALL_SHARDS],
    ["script|debug", 3, "3.2.0", "Refused, except for NO.", (args) => (args.is(2, "no") ? OK : NO_DEBUGGER)],
    ["script|flush", -2, "2.6.0", "Makes all nodes forget all scripts.", flush, { ...ON_ALL_NODES, role: "write" }],
  ]),
  ...keylessEntries("scripting", flags("noscript", "stale"), [
    ["script|load", 3, "2.6.0", "Loads a script at all nodes and returns its SHA-1.", load, ON_ALL_NODES],
  ]),
  ...keylessEntries("scripting", flags("noscript", "allow_busy"), [
    ["script|kill", 2, "2.6.0", "Never needed: a script that takes too long is stopped.", kill, IN_ONE_SHARD],
  ]),
  ...serverEntries("scripting", flags("loading", "stale"), [help("script", "5.0.0")]),
];

const evalsha = evaluation(false, true);
const evalshaRo = evaluation(true, true);
export const CALLS = ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "movablekeys"] as const;

export const SCRIPTING_COMMANDS = [
  ...serverEntries("scripting", CALLS, [
    ["eval", -3, "2.6.0", "Runs a Lua script as one atomic change.", evaluation(false, false), CHANGED],
    ["evalsha", -3, "2.6.0", "Runs the script with this SHA-1.", evalsha, CHANGED],
  ]),
  ...serverEntries("scripting", flags("readonly", ...CALLS), [
    ["eval_ro", -3, "7.0.0", "Runs a Lua script that only reads.", evaluation(true, false), READ],
    ["evalsha_ro", -3, "7.0.0", "The same as EVALSHA, for a script that only reads.", evalshaRo, READ],
  ]),
  ...serverEntries("scripting", flags(), [
    ["script", -2, "2.6.0", "Commands about scripts.", null, { subcommands: SCRIPT }],
  ]),
];
