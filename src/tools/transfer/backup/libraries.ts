/** Copies libraries of functions to a cluster or a Redis server, and reads them back. Code has one character per byte. */
import { setTimeout as sleep } from "node:timers/promises";
import { RetryLimit } from "../../../backup/cluster/retry-limit.ts";
import { libraryNameOf } from "../../../redis/rdb/libraries.ts";
import type { Output } from "../../common/output.ts";
import { listOf, type Reply, ReplyError } from "../../common/reply-parser.ts";
import type { Policy } from "../../../backup/restore/key-writer.ts";
import { type Nodes, transientProblem } from "./nodes.ts";

const RETRY_MS = 100;
const REFUSALS: ReadonlySet<string> = new Set(["ERR", "NOPERM", "OOM", "DISKFULL"]);

/** Sends a subcommand, such as one of FUNCTION. Rejects with a ReplyError if that is refused. */
export type SubcommandCall = (...words: readonly string[]) => Promise<Reply>;

/** The code by the name of its library. */
export type Libraries = ReadonlyMap<string, string>;

export function isRefusal(error: unknown): error is ReplyError {
  return error instanceof ReplyError && REFUSALS.has(error.code);
}

/** A library without a valid first line goes by that line, and is refused when it is loaded. */
export function nameOfLibrary(code: string): string {
  const name = libraryNameOf(code);
  return typeof name === "string" ? name : (/name=(\w+)/.exec(code)?.[1] ?? code.slice(0, 60));
}

export function librariesOf(codes: readonly string[]): Libraries {
  return new Map(codes.map((code) => [nameOfLibrary(code), code]));
}

/** Tries the nodes in turn. `startOf` gives the words before a subcommand. */
function callsAt(nodes: Nodes, startOf: (subcommand?: string) => readonly [string, ...string[]]): SubcommandCall {
  let turn = 0;
  return async (...words) => {
    for (const retries = new RetryLimit(); ; turn++) {
      try {
        const connection = await nodes.connect(nodes.entries[turn % nodes.entries.length]?.id ?? "", "libraries");
        return await connection.call(...startOf(words[0]), ...words);
      } catch (error) {
        if (isRefusal(error)) throw error;
        retries.onFailure(transientProblem(error));
        await sleep(RETRY_MS);
      }
    }
  };
}

export function aclCallsOf(nodes: Nodes): SubcommandCall {
  return callsAt(nodes, () => ["ACL"]);
}

/** The subcommands of FUNCTION. Those that write need the right of the job. */
export function functionCallsOf(nodes: Nodes, job: string): SubcommandCall {
  return callsAt(nodes, (subcommand) => (subcommand === "LIST" ? ["FUNCTION"] : ["REPLICA", "FUNCTION", job]));
}

/** A server without the command has none. */
export async function listLibraries(call: SubcommandCall): Promise<Libraries | ReplyError> {
  try {
    const all = listOf(await call("LIST", "WITHCODE")).map((fields) => listOf(fields).at(-1));
    return librariesOf(all.filter((code) => Buffer.isBuffer(code)).map((code) => code.toString("latin1")));
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return /unknown command/i.test(error.message) ? new Map() : error;
  }
}

/** Returns the text of a refusal, or null. */
async function tryCall(call: SubcommandCall, ...words: readonly string[]): Promise<string | null> {
  try {
    await call(...words);
    return null;
  } catch (error) {
    if (isRefusal(error)) return error.message;
    throw error;
  }
}

/** False: the target lacks a library. With the policy "keep", another one of the same name is enough. */
export async function copyLibraries(
  call: SubcommandCall,
  libraries: Libraries,
  policy: Policy,
  output: Output,
): Promise<boolean> {
  if (libraries.size === 0) return true;
  const refusals = new Map<string, string | null>();
  // A function can have moved to an earlier library, which loads only when the later one is replaced.
  for (let [left, before] = [[...libraries], Infinity]; left.length < before;) {
    for (const [name, code] of left)
      refusals.set(name, await tryCall(call, "LOAD", ...(policy === "replace" ? ["REPLACE"] : []), code));
    [left, before] = [left.filter(([name]) => refusals.get(name) !== null), left.length];
  }
  const held = await listLibraries(call);
  const isThere = ([name, code]: [string, string]): boolean =>
    !(held instanceof ReplyError) && (policy === "keep" ? held.has(name) : held.get(name) === code);
  const missing = [...libraries].filter((one) => !isThere(one)).map(([name]) => name);
  output.event("libraries", { count: libraries.size, missing });
  output.line(`libraries of functions: ${libraries.size - missing.length} of ${libraries.size} are there`);
  for (const name of missing) {
    const why = refusals.get(name) ?? (held instanceof ReplyError ? held.message : "it has changed meanwhile");
    output.line(`not copied: the library ${JSON.stringify(name)} (${why})`);
  }
  return missing.length === 0;
}
