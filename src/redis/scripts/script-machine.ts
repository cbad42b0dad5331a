/** Runs one script or function on the keys of a run, and turns its result into a reply. */
import { jobsIn, RIGHT_ENDED, stageOf } from "../../values/job-rights.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { CallStopped, type CommandReply } from "../calls/program.ts";
import { NO_TEXT, type ScriptCall, type ScriptTrace } from "../calls/script-call.ts";
import { ReplyWriter } from "../resp/reply-writer.ts";
import { LuaBroken } from "./lua/runtime.ts";
import { Sandbox } from "./lua/sandbox.ts";
import type { LuaStack } from "./lua/stack.ts";
import { isErrorOfCommand, takeText, ValueWriter } from "./lua-values.ts";
import type { WorkerSettings } from "./protocol.ts";
import { RedisLibrary } from "./redis-library.ts";
import { ScriptCommands, type ScriptEnvironment } from "./script-commands.ts";
import { NOT_READ_ONLY, READ_ONLY, readShebang } from "./shebang.ts";
import { FunctionCommands } from "./function-commands.ts";
import { checkLibrary, pushFunction } from "./libraries.ts";

const CHANGED_LIBRARY =
  "ERR the function changes a variable or table of its library, which later calls would not see; nothing was changed. " +
  "Keep state in a key, and other variables inside the function";

export class ScriptMachine {
  readonly #settings: WorkerSettings;
  readonly #environment: ScriptEnvironment;
  readonly #redis: RedisLibrary;
  readonly #out = new ReplyWriter();
  /** Null while a script runs. If an exception skips Lua's own cleanup, the next script thus gets a new sandbox. */
  #idle: Sandbox | null;

  constructor(settings: WorkerSettings, environment: ScriptEnvironment) {
    this.#settings = settings;
    this.#environment = environment;
    this.#redis = new RedisLibrary(settings);
    this.#idle = this.#newSandbox();
  }

  /** Throws if the changes of the script must be dropped. An error of the script itself keeps them, as in Redis. */
  run(call: ScriptCall, keyspace: Keyspace, traces: ScriptTrace[]): CommandReply {
    const {
      error: malformed,
      isReadOnly,
      mayWrite,
      allowsOom,
      text,
    } = readShebang(call.function === undefined ? call.text : NO_TEXT);
    if (mayWrite && call.writeRefusal === READ_ONLY) return { error: NOT_READ_ONLY };
    const writeRefusal = call.writeRefusal ?? (isReadOnly ? READ_ONLY : null);
    const commands = new ScriptCommands(this.#environment, keyspace, call, writeRefusal);
    commands.purposes.mayAdd = allowsOom;
    const sandbox = this.#idle ?? this.#newSandbox();
    this.#idle = null;
    this.#redis.begin(call, commands);
    try {
      const isScript = call.function === undefined && call.isFunctionCommand !== true;
      const error = isScript ? (malformed ?? compile(sandbox, call.sha, text)) : null;
      const reply = error === null ? this.#execute(sandbox, call, commands, keyspace) : { error };
      if (sandbox.isReusable) {
        sandbox.reset();
        this.#idle = sandbox;
      }
      if (commands.stop !== null) throw commands.stop.error;
      if (typeof reply !== "string" && commands.isFailure(reply.error)) throw new CallStopped(reply.error);
      traces.push(commands.trace.result(error !== null ? "invalid" : call.isLoad ? "compiled" : "ran"));
      return reply;
    } catch (error) {
      throw this.#explained(commands.stop?.error ?? error);
    } finally {
      this.#out.discard();
    }
  }

  #newSandbox(): Sandbox {
    return new Sandbox(this.#settings.maxMemoryBytes, this.#redis.fields, this.#environment.budget);
  }

  #explained(error: unknown): unknown {
    const stopped = "ERR the script was stopped, and nothing was changed";
    if (error instanceof RangeError) return new CallStopped(`${stopped}: ${error.message}`);
    if (!(error instanceof LuaBroken)) return error;
    const limit = `${Math.floor(this.#settings.maxMemoryBytes / 2 ** 20)} MiB`;
    return new CallStopped(`${stopped}: it needs more than ${limit} of memory`);
  }

  #manage(sandbox: Sandbox, { args, resp3, job, isRepeated = false }: ScriptCall, keyspace: Keyspace): CommandReply {
    if (job !== undefined && stageOf(jobsIn(keyspace), job) !== "writing") return { error: RIGHT_ENDED };
    this.#out.resp3 = resp3;
    return (
      new FunctionCommands(keyspace, (code) => checkLibrary(sandbox, code), isRepeated).run(args, this.#out) ??
      this.#out.takeText()
    );
  }

  #execute(sandbox: Sandbox, call: ScriptCall, commands: ScriptCommands, keyspace: Keyspace): CommandReply {
    const { sha, keys, args } = call;
    if (call.isLoad) return `$${sha.length}\r\n${sha}\r\n`;
    if (call.isFunctionCommand === true) return this.#manage(sandbox, call, keyspace);
    if (call.function === undefined)
      return this.#replyOf(sandbox.run(keys, args, keyspace), sha, sandbox, call, commands);
    const found = pushFunction(sandbox, call.function, call, keyspace);
    if ("error" in found) return found;
    commands.purposes.mayAdd = found.flags.includes("allow-oom");
    if (found.flags.includes("no-writes")) commands.refuseWrites(READ_ONLY);
    else if (call.writeRefusal === READ_ONLY) return { error: NOT_READ_ONLY };
    const hasReturned = sandbox.runFunction(keys, args, keyspace);
    // After the end of its budget, the comparison has failed too, and the run is repeated in the thread.
    if (sandbox.hasChangedLibrary() && this.#environment.budget?.isExceeded !== true)
      throw new CallStopped(CHANGED_LIBRARY);
    return this.#replyOf(hasReturned, found.name, sandbox, call, commands);
  }

  #replyOf(
    hasReturned: boolean,
    name: string,
    { lua }: Sandbox,
    call: ScriptCall,
    { trace }: ScriptCommands,
  ): CommandReply {
    const isTable = lua.typeOf(-1) === "table";
    const error = hasReturned ? (isTable ? takeText(lua, "err") : null) : errorText(lua, name);
    if (error !== null) {
      if (isTable && isErrorOfCommand(lua)) trace.onPassedOn(error);
      return { error };
    }
    const out = this.#out;
    out.resp3 = call.resp3;
    const { budget } = this.#environment;
    const maxBytes = Math.min(this.#settings.limits.maxOutputBytes, budget?.replyBytes ?? Infinity);
    try {
      new ValueWriter(lua, { out, hasBooleans: this.#redis.resp3, maxBytes }).write();
    } catch (stopped) {
      // The run is dropped either way, but an exception would cost the event loop a new sandbox.
      if (budget === null || !(stopped instanceof CallStopped)) throw stopped;
      budget.isExceeded = true;
    }
    return out.takeText();
  }
}

/** Pushes the script as a function, or returns the error. */
function compile(sandbox: Sandbox, sha: string, text: Uint8Array): string | null {
  return sandbox.compile(sha, text) ? null : `ERR Error compiling script (new function): ${sandbox.lua.toCText(-1)}`;
}

/** Formats the error of `Sandbox.run` as Redis does, with the script and the line. */
function errorText(lua: LuaStack, name: string): string {
  if (lua.typeOf(-1) !== "table") return `ERR ${lua.isText(-1) ? lua.toCText(-1) : "unknown error"}`;
  const place = takeText(lua, "place");
  const text = takeText(lua, "err") ?? "ERR unknown error";
  return place === null ? text : `${text} script: ${name}, on ${place}.`;
}
