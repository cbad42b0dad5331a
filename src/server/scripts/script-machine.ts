/** Runs scripts on the value of a key. Each script has a new Lua state, so it cannot affect later scripts. */
import { createHash } from "node:crypto";
import { ReplyWriter } from "../resp/reply-writer.js";
import { KeyCommands, ScriptEnvironment, OtherKey } from "./key-commands.js";
import { Libraries } from "./libraries.js";
import { LuaBroken, LuaRuntime, type LuaState } from "./lua-runtime.js";
import { numberText, pushNamed, pushReply, takeText, TooDeep, TooLarge, writeValue } from "./lua-values.js";
import { PRELUDE, SCRIPT_NAME } from "./prelude.js";
import { NOT_READ_ONLY, READ_ONLY, readShebang } from "./shebang.js";
import type { Run, RunResult, ScriptCall, ScriptLine, ScriptReply, WorkerSettings } from "./protocol.js";

/** First byte of compiled code. Such code is refused, because Lua does not check it. */
const COMPILED = 0x1b;

const MAX_LINES = 16;
const MAX_LINE_LENGTH = 1024;

export class ScriptMachine {
  readonly #environment: ScriptEnvironment;
  readonly #maxMemoryBytes: number;
  readonly #maxReplyBytes: number;
  readonly #redisVersion: Buffer;
  #lua: LuaRuntime | null;
  /** Functions for the prelude, in the order of its arguments. */
  #functions: readonly number[] = [];
  #prelude: Uint8Array = new Uint8Array(0);
  readonly #out = new ReplyWriter();
  /** Encodes the replies that the script gets from commands. */
  readonly #answers = new ReplyWriter();
  #commands: KeyCommands | null = null;
  #lines: ScriptLine[] = [];
  /** Only users who may write can use redis.log. */
  #mayLog = false;

  constructor(settings: WorkerSettings) {
    this.#environment = new ScriptEnvironment(settings);
    this.#maxMemoryBytes = settings.maxMemoryBytes;
    this.#maxReplyBytes = settings.limits.maxOutputBytes;
    this.#redisVersion = Buffer.from(settings.redisVersion);
    this.#lua = this.#start();
  }

  run(run: Run): RunResult {
    const { live, calls } = run;
    const replies: ScriptReply[] = [];
    const changes: boolean[] = [];
    let now = live;
    this.#lines = [];
    for (const call of calls) {
      const { error: malformed, isReadOnly, mayWrite } = readShebang(call.text);
      const error = malformed ?? (mayWrite && call.writeRefusal === READ_ONLY ? NOT_READ_ONLY : null);
      const writeRefusal = call.writeRefusal ?? (isReadOnly ? READ_ONLY : null);
      const commands = new KeyCommands(this.#environment, run, now, { ...call, writeRefusal });
      this.#commands = commands;
      this.#mayLog = call.writeRefusal === null;
      const reply = error === null ? this.#reply(call, commands) : failure(error);
      replies.push(reply);
      const isChange = reply.kind !== "other-key" && commands.live !== now;
      changes.push(isChange);
      if (!isChange) continue;
      // All changes of a run become one change of the key.
      now = { ...commands.live, version: live.version + 1 };
    }
    return { replies, changes, next: now === live ? null : now, lines: this.#lines };
  }

  #reply(call: ScriptCall, commands: KeyCommands): ScriptReply {
    const { live } = commands;
    try {
      return this.#execute(call);
    } catch (error) {
      // The exception skipped Lua's own cleanup, so this runtime cannot be used again.
      this.#lua = null;
      commands.live = live;
      if (error instanceof OtherKey) {
        if (!commands.isUsed) return { kind: "other-key", key: error.key };
        return failure("CROSSKEY a script can use only one key, because each key has its own log; nothing was changed");
      }
      if (error instanceof TooLarge) return failure("ERR the reply of the script is too large; nothing was changed");
      if (error instanceof TooDeep) return failure("ERR reached lua stack limit");
      if (error instanceof LuaBroken || error instanceof RangeError) {
        const limit = `${this.#maxMemoryBytes / 2 ** 20} MiB`;
        return failure(`ERR the script was stopped, and nothing was changed: it needs more than ${limit} of memory`);
      }
      throw error;
    } finally {
      this.#out.discard();
    }
  }

  #execute(call: ScriptCall): ScriptReply {
    const lua = (this.#lua ??= this.#start());
    this.#answers.resp3 = false;
    const state = lua.open();
    lua.load(state, this.#prelude, "=prelude");
    for (const fn of this.#functions) lua.pushFunction(state, fn);
    lua.pushBytes(state, this.#redisVersion);
    pushList(lua, state, call.keys);
    pushList(lua, state, call.args);
    if (!lua.call(state, this.#functions.length + 3, 1)) throw new LuaBroken("the prelude has failed");
    const reply = this.#runText(lua, state, call);
    lua.close(state);
    return reply;
  }

  /** The top of the stack must be the function that the prelude returned, which runs a script. */
  #runText(lua: LuaRuntime, state: LuaState, { text: given, sha, resp3, isLoad }: ScriptCall): ScriptReply {
    const { text } = readShebang(given);
    if (text[0] === COMPILED)
      return failure("ERR Error compiling script (new function): compiled code is not accepted");
    if (!lua.load(state, text, `@${SCRIPT_NAME}`)) {
      return failure(`ERR Error compiling script (new function): ${lua.toBytes(state, -1).toString("latin1")}`);
    }
    if (isLoad) return { kind: "reply", bytes: Buffer.from(`$${sha.length}\r\n${sha}\r\n`) };
    if (!lua.call(state, 1, 2)) throw new LuaBroken("no memory for the error");
    if (!lua.toBoolean(state, -2)) return failure(errorText(lua, state, sha));
    const out = this.#out;
    out.resp3 = resp3;
    if (lua.typeOf(state, -1) === "table") {
      const error = takeText(lua, state, "err");
      if (error !== null) return failure(error);
    }
    writeValue(lua, state, { out, hasBooleans: this.#answers.resp3, maxBytes: this.#maxReplyBytes });
    return { kind: "reply", bytes: out.take() };
  }

  #start(): LuaRuntime {
    const lua = new LuaRuntime(this.#maxMemoryBytes);
    const libraries = new Libraries(lua);
    this.#functions = [
      (state: LuaState) => (this.#command(lua, state) ? lua.raise(state) : 1),
      (state: LuaState) => {
        this.#command(lua, state);
        return 1;
      },
      (state: LuaState) => this.#setResp(lua, state),
      (state: LuaState) => {
        lua.pushBytes(state, Buffer.from(createHash("sha1").update(lua.toBytes(state, 1)).digest("hex")));
        return 1;
      },
      (state: LuaState) => {
        const text = lua.toBytes(state, 2).toString("utf8").slice(0, MAX_LINE_LENGTH);
        if (this.#mayLog && this.#lines.length < MAX_LINES) this.#lines.push({ level: lua.toNumber(state, 1), text });
        return 0;
      },
      (state: LuaState) => {
        const isName = lua.typeOf(state, 1) === "string";
        libraries.push(state, isName ? lua.toBytes(state, 1).toString("latin1") : "");
        return 1;
      },
    ].map((fn) => lua.register(fn));
    this.#prelude = compile(lua);
    return lua;
  }

  /**
   * redis.call and redis.pcall. The arguments are on the stack. Pushes the reply and returns true if it is an error.
   */
  #command(lua: LuaRuntime, state: LuaState): boolean {
    const answers = this.#answers;
    const { errors } = answers;
    const words = wordsOf(lua, state);
    if (typeof words === "string") answers.error(words);
    else this.#commands?.run(words, answers);
    if (answers.length > this.#maxReplyBytes) {
      answers.discard();
      throw new TooLarge();
    }
    pushReply(lua, state, answers.take());
    return answers.errors > errors;
  }

  #setResp(lua: LuaRuntime, state: LuaState): number {
    const version = lua.top(state) === 1 ? lua.toNumber(state, 1) : null;
    if (version === 2 || version === 3) {
      this.#answers.resp3 = version === 3;
      return 0;
    }
    const wrong = version === null ? "redis.setresp() requires one argument." : "RESP version must be 2 or 3.";
    pushNamed(lua, state, "err", Buffer.from(`ERR ${wrong}`));
    return lua.raise(state);
  }
}

/** Compiles the prelude, because compiled code loads faster. */
function compile(lua: LuaRuntime): Uint8Array {
  const state = lua.open();
  lua.load(state, Buffer.from("return string.dump(...)"), "=dump");
  lua.load(state, Buffer.from(PRELUDE), "=prelude");
  if (!lua.call(state, 1, 1)) throw new LuaBroken(`the prelude is broken: ${lua.toBytes(state, -1).toString()}`);
  const code = lua.toBytes(state, -1);
  lua.close(state);
  return code;
}

/** The arguments of redis.call, or the error. */
function wordsOf(lua: LuaRuntime, state: LuaState): readonly Buffer[] | string {
  const count = lua.top(state);
  if (count === 0) return "ERR Please specify at least one argument for this redis lib call";
  const words: Buffer[] = [];
  for (let index = 1; index <= count; index++) {
    const type = lua.typeOf(state, index);
    if (type === "number") words.push(Buffer.from(numberText(lua.toNumber(state, index))));
    else if (type === "string") words.push(lua.toBytes(state, index));
    else return "ERR Lua redis lib command arguments must be strings or integers";
  }
  return words;
}

function failure(text: string): ScriptReply {
  return { kind: "error", text };
}

function pushList(lua: LuaRuntime, state: LuaState, all: readonly Uint8Array[]): void {
  lua.pushTable(state);
  for (const [index, bytes] of all.entries()) {
    lua.pushBytes(state, bytes);
    lua.setItem(state, index + 1);
  }
}

/**
 * Formats the error on top of the stack as Redis does, with the script and the line. The error handler of the prelude
 * has stored the place in the error.
 */
function errorText(lua: LuaRuntime, state: LuaState, sha: string): string {
  const type = lua.typeOf(state, -1);
  // An error in the handler itself, for example when the stack of Lua is used up.
  if (type !== "table") return `ERR ${type === "string" ? lua.toBytes(state, -1).toString("latin1") : "unknown error"}`;
  const text = takeText(lua, state, "err") ?? "ERR unknown error";
  const source = takeText(lua, state, "source");
  if (source === null) return `${text} script: ${sha}`;
  lua.getField(state, "line");
  const line = lua.toNumber(state, -1);
  lua.pop(state, 1);
  return `${text} script: ${sha}, on @${source}:${line}.`;
}
