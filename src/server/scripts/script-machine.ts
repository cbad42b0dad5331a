/** Runs scripts on the value of a key, and turns their results into replies. */
import { ReplyWriter } from "../resp/reply-writer.js";
import { KeyCommands, OtherKey, ScriptEnvironment } from "./key-commands.js";
import { LuaBroken } from "./lua/runtime.js";
import { Sandbox } from "./lua/sandbox.js";
import type { LuaStack } from "./lua/stack.js";
import { isErrorOfCommand, ReplyRefused, takeText, ValueWriter } from "./lua-values.js";
import type { Run, RunResult, ScriptCall, ScriptReply, WorkerSettings } from "./protocol.js";
import { RedisLibrary } from "./redis-library.js";
import { NOT_READ_ONLY, READ_ONLY, readShebang } from "./shebang.js";

export class ScriptMachine {
  readonly #settings: WorkerSettings;
  readonly #environment: ScriptEnvironment;
  readonly #redis: RedisLibrary;
  readonly #out = new ReplyWriter();
  /** Null while a script runs. If an exception skips Lua's own cleanup, the next script thus gets a new sandbox. */
  #idle: Sandbox | null;

  constructor(settings: WorkerSettings) {
    this.#settings = settings;
    this.#environment = new ScriptEnvironment(settings);
    this.#redis = new RedisLibrary(settings);
    this.#idle = this.#newSandbox();
  }

  run(run: Run): RunResult {
    const { live, calls } = run;
    const replies: ScriptReply[] = [];
    const changes: boolean[] = [];
    let now = live;
    for (const call of calls) {
      const { error: malformed, isReadOnly, mayWrite, text } = readShebang(call.text);
      const error = malformed ?? (mayWrite && call.writeRefusal === READ_ONLY ? NOT_READ_ONLY : null);
      const writeRefusal = call.writeRefusal ?? (isReadOnly ? READ_ONLY : null);
      const commands = new KeyCommands(this.#environment, run, now, { ...call, writeRefusal });
      replies.push(error === null ? this.#reply(call, text, commands) : failure(error));
      const isChange = commands.live !== now;
      changes.push(isChange);
      // All changes of a run become one change of the key.
      if (isChange) now = { ...commands.live, version: live.version + 1 };
    }
    return { replies, changes, next: now === live ? null : now, lines: this.#redis.lines.splice(0) };
  }

  #newSandbox(): Sandbox {
    return new Sandbox(this.#settings.maxMemoryBytes, this.#redis.fields);
  }

  #reply(call: ScriptCall, text: Uint8Array, commands: KeyCommands): ScriptReply {
    const { live } = commands;
    const sandbox = this.#idle ?? this.#newSandbox();
    this.#idle = null;
    this.#redis.begin(call, commands);
    try {
      const reply = this.#execute(sandbox, call, text, commands);
      if (sandbox.isReusable) {
        sandbox.reset();
        this.#idle = sandbox;
      }
      if (commands.otherKey !== null) throw commands.otherKey;
      return reply;
    } catch (error) {
      commands.live = live;
      return this.#stopped(commands.otherKey ?? error, commands);
    } finally {
      this.#out.discard();
    }
  }

  /** The reply of a script whose changes were dropped. */
  #stopped(error: unknown, { isUsed }: KeyCommands): ScriptReply {
    if (error instanceof OtherKey) {
      if (!isUsed) return { kind: "other-key", key: error.key };
      return failure("CROSSKEY a script can use only one key, because each key has its own log; nothing was changed");
    }
    if (error instanceof ReplyRefused) return failure(error.message);
    if (error instanceof RangeError)
      return failure(`ERR the script was stopped, and nothing was changed: ${error.message}`);
    if (!(error instanceof LuaBroken)) throw error;
    const limit = `${Math.floor(this.#settings.maxMemoryBytes / 2 ** 20)} MiB`;
    return failure(`ERR the script was stopped, and nothing was changed: it needs more than ${limit} of memory`);
  }

  #execute(sandbox: Sandbox, call: ScriptCall, text: Uint8Array, { trace }: KeyCommands): ScriptReply {
    const { lua } = sandbox;
    const { sha } = call;
    if (!sandbox.compile(sha, text)) return failure(`ERR Error compiling script (new function): ${lua.toCText(-1)}`);
    if (call.isLoad) return { kind: "reply", bytes: Buffer.from(`$${sha.length}\r\n${sha}\r\n`) };
    const hasReturned = sandbox.run(call.keys, call.args);
    const isTable = lua.typeOf(-1) === "table";
    const error = hasReturned ? (isTable ? takeText(lua, "err") : null) : errorText(lua, sha);
    if (error !== null) {
      if (isTable && isErrorOfCommand(lua)) trace.onPassedOn(error);
      return { kind: "error", text: error, trace: trace.result() };
    }
    const out = this.#out;
    out.resp3 = call.resp3;
    new ValueWriter(lua, {
      out,
      hasBooleans: this.#redis.resp3,
      maxBytes: this.#settings.limits.maxOutputBytes,
    }).write();
    return { kind: "reply", bytes: out.take(), trace: trace.result() };
  }
}

function failure(text: string): ScriptReply {
  return { kind: "error", text };
}

/** Formats the error of `Sandbox.run` as Redis does, with the script and the line. */
function errorText(lua: LuaStack, sha: string): string {
  if (lua.typeOf(-1) !== "table") return `ERR ${lua.isText(-1) ? lua.toCText(-1) : "unknown error"}`;
  const place = takeText(lua, "place");
  const text = takeText(lua, "err") ?? "ERR unknown error";
  return place === null ? text : `${text} script: ${sha}, on ${place}.`;
}
