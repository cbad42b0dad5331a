/**
 * EVAL and its forms, and the cache of scripts. A script runs on the value of one key and commits as one conditional write;
 * server/scripts does that.
 */
import type { Key } from "../../base/key.js";
import type { ClientFacts } from "../connection/client.js";
import type { Arguments } from "../resp/stored-arguments.js";
import type { ScriptCall, ScriptReply, ScriptTrace } from "../scripts/protocol.js";
import { READ_ONLY } from "../scripts/shebang.js";
import { shaOf } from "../scripts/script-cache.js";
import { mayDo } from "../users.js";
import { digitsAt, keyAt, NOT_INTEGER, wordsFrom } from "./arguments.js";
import { countedKeys, entries, flags, help, ON_ALL_NODES, tips } from "./command-entry.js";
import { sendToMonitors } from "./diagnostics.js";
import { writeData } from "./reply-data.js";
import { refusal } from "./replies.js";
import {
  change,
  type ErrorPlan,
  error,
  type Handler,
  OK,
  type Renderer,
  reply,
  type ScriptPlan,
  type ServerState,
} from "./plan.js";

const NEGATIVE = error("ERR Number of keys can't be negative");
const TOO_MANY = error("ERR Number of keys can't be greater than number of args");
const NO_SCRIPT: ScriptReply = { kind: "error", text: "NOSCRIPT No matching script. Please use EVAL." };
const NO_PERMISSION = "ERR The user executing the script can't run this command or subcommand";
const NOT_COMPILED = "ERR Error compiling script";
const BAD_FLUSH = error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
const NONE_RUNNING = error("NOTBUSY No scripts in execution right now.");
const NO_DEBUGGER = error("ERR scripts cannot be debugged here");

const FIRST_KEY = 3;

const renderScript: Renderer<ScriptReply | null> = (out, answer) => {
  if (answer?.kind === "reply") out.raw(answer.bytes);
  else if (answer?.kind === "refused") out.error(refusal(answer.code, answer.message));
  else out.error(answer?.kind === "error" ? answer.text : "UNKNOWN the reply of the script was lost");
};

/** Adds the commands of a script to the counters of INFO, and shows them to the monitors. */
function report({ commands, errors, shown }: ScriptTrace, database: number, server: ServerState): void {
  for (const { name, calls, rejected, failed } of commands) {
    const command = server.commands.byName(name);
    if (command === null) continue;
    command.calls += calls;
    command.rejected += rejected;
    command.failed += failed;
  }
  for (const [code, count] of Object.entries(errors)) if (count > 0) server.out.countErrors(code, count);
  for (const text of shown) sendToMonitors(server, database, "lua", text);
}

/** The number of keys; an error if it does not fit the arguments. */
function keyCount(args: Arguments): number | ErrorPlan {
  const digits = digitsAt(args, 2);
  if (digits === null) return NOT_INTEGER;
  if (digits.startsWith("-")) return NEGATIVE;
  return Number(digits) > args.argc - FIRST_KEY ? TOO_MANY : Number(digits);
}

/** Copies the argument into a buffer of its own, because it is passed to the thread for scripts. */
function copyAt(args: Arguments, index: number): Uint8Array {
  return new Uint8Array(args.bytes(index));
}

function writeRefusal({ user }: ClientFacts, isReadOnly: boolean): string | null {
  if (isReadOnly) return READ_ONLY;
  return user !== null && mayDo(user, "write") ? null : NO_PERMISSION;
}

/** The plan of a script whose text or SHA-1 is the first argument. */
function evaluation(isReadOnly: boolean, isBySha: boolean): Handler {
  return (args, client) => {
    const count = keyCount(args);
    if (typeof count !== "number") return count;
    const given = isBySha ? null : copyAt(args, 1);
    const sha = given === null ? args.latin1(1).toLowerCase() : shaOf(given);
    const copies = Array.from({ length: args.argc - FIRST_KEY }, (_, index) => copyAt(args, FIRST_KEY + index));
    const keys = copies.slice(0, count).map((_, index) => keyAt(args, FIRST_KEY + index, client));
    const call = {
      database: client.database,
      sha,
      keys: copies.slice(0, count),
      args: copies.slice(count),
      writeRefusal: writeRefusal(client, isReadOnly),
      role: client.user?.role ?? "read",
      resp3: client.resp3,
      isLoad: false,
    };
    return plan(keys, given, call);
  };
}

/** If the call does not name exactly one key, the script's key becomes known only while the script runs. */
function plan(
  keys: readonly Key[],
  given: Uint8Array | null,
  call: Omit<ScriptCall, "text" | "isMonitored">,
): ScriptPlan {
  const [key = null] = keys;
  return {
    kind: "script",
    keys,
    bytes: [...call.keys, ...call.args].reduce((sum, { length }) => sum + length, given?.length ?? 0),
    isBarrier: keys.length !== 1,
    begin: (done, service, server) => {
      const { scripts, monitors } = server;
      const { cache } = scripts;
      const text = given ?? cache.get(call.sha);
      if (text === null) {
        done(NO_SCRIPT);
        return;
      }
      cache.add(call.sha, text);
      const isMonitored = monitors.size > 0;
      scripts.run({ call: { ...call, text, isMonitored }, key, mayUseOthers: keys.length !== 1 }, service, (answer) => {
        if (answer.kind === "error" && answer.text.startsWith(NOT_COMPILED)) cache.delete(call.sha);
        if ("trace" in answer) report(answer.trace, call.database, server);
        done(answer);
      });
    },
    render: renderScript,
  };
}

const ONLY_COMPILED = {
  keys: [],
  args: [],
  writeRefusal: null,
  role: "read",
  isMonitored: false,
  isLoad: true,
} as const;

/** SCRIPT LOAD. Later commands wait for it, because they may name the script by its SHA-1. */
const load: Handler = (args, { database, resp3 }) => {
  const text = copyAt(args, 2);
  const sha = shaOf(text);
  const call = { ...ONLY_COMPILED, database, text, sha, resp3 };
  return {
    kind: "script",
    keys: [],
    bytes: text.length,
    isBarrier: true,
    begin: (done, service, { scripts }) => {
      scripts.runWithoutKey(call, service, (answer) => {
        if (answer.kind === "reply") scripts.cache.add(sha, text);
        done(answer);
      });
    },
    render: renderScript,
  };
};

const exists: Handler = (args) => {
  const all = wordsFrom(args, 2);
  return reply((out, { scripts }) => {
    const known = all.map((sha) => (scripts.cache.has(sha.toLowerCase()) ? 1 : 0));
    writeData(out, known);
  });
};

const forgetAll = change((out, _client, { scripts }) => {
  scripts.cache.clear();
  out.simple("OK");
});

const flush: Handler = (args) => {
  const isKnown = args.argc === 2 || (args.argc === 3 && (args.is(2, "sync") || args.is(2, "async")));
  return isKnown ? forgetAll : BAD_FLUSH;
};

const CHANGED = countedKeys(2, "RW access update");
const READ = countedKeys(2, "RO access");

const IN_ALL_SHARDS = tips("request_policy:all_shards", "response_policy:agg_logical_and");
const IN_ONE_SHARD = tips("request_policy:all_shards", "response_policy:one_succeeded");
const kill: Handler = () => NONE_RUNNING;

const SCRIPT = [
  ...entries("scripting", flags("noscript"), [
    ["script|exists", -3, "2.6.0", "Returns which scripts are in the cache of this node.", exists, IN_ALL_SHARDS],
    ["script|debug", 3, "3.2.0", "Refused, except for NO.", (args) => (args.is(2, "no") ? OK : NO_DEBUGGER)],
    ["script|flush", -2, "2.6.0", "Makes this node forget all scripts.", flush, { ...ON_ALL_NODES, role: "write" }],
  ]),
  ...entries("scripting", flags("noscript", "stale"), [
    ["script|load", 3, "2.6.0", "Stores a script at this node and returns its SHA-1.", load, ON_ALL_NODES],
  ]),
  ...entries("scripting", flags("noscript", "allow_busy"), [
    ["script|kill", 2, "2.6.0", "Never needed: a script that takes too long is stopped.", kill, IN_ONE_SHARD],
  ]),
  ...entries("scripting", flags("loading", "stale"), [help("script", "5.0.0")]),
];

const evalsha = evaluation(false, true);
const evalshaRo = evaluation(true, true);
const CALLS = ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "movablekeys", "no_multi"] as const;

export const SCRIPTING_COMMANDS = [
  ...entries("scripting", CALLS, [
    ["eval", -3, "2.6.0", "Runs a Lua script on one key, as one atomic change.", evaluation(false, false), CHANGED],
    ["evalsha", -3, "2.6.0", "Runs the script with this SHA-1 from the cache of this node.", evalsha, CHANGED],
  ]),
  ...entries("scripting", flags("readonly", ...CALLS), [
    ["eval_ro", -3, "7.0.0", "Runs a Lua script that only reads.", evaluation(true, false), READ],
    ["evalsha_ro", -3, "7.0.0", "The same as EVALSHA, for a script that only reads.", evalshaRo, READ],
  ]),
  ...entries("scripting", flags(), [["script", -2, "2.6.0", "Commands about scripts.", null, { subcommands: SCRIPT }]]),
];
