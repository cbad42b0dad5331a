/** The table `redis` of scripts. */
import { assert } from "../../base/assert.ts";
import type { ScriptCall } from "../calls/script-call.ts";
import { doubleText } from "../resp/double-text.ts";
import type { Library, LuaStack } from "./lua/stack.ts";
import { pushNamed, pushReply } from "./lua-values.ts";
import type { WorkerSettings } from "./protocol.ts";
import { shaOf } from "./script-cache.ts";
import type { ScriptCommands } from "./script-commands.ts";

/** Limits of redis.log in one script. Further lines and characters are dropped. */
const MAX_LINES = 16;
const MAX_LINE_LENGTH = 1024;

const LOG_LEVELS = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 };
const REPLICATION = { REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 };
const WRONG_ARGUMENTS = "ERR wrong number or type of arguments";

interface Running {
  readonly call: ScriptCall;
  readonly commands: ScriptCommands;
}

export class RedisLibrary {
  readonly fields: Library;
  /** The script has called redis.setresp(3). */
  resp3 = false;
  #running: Running | null = null;

  constructor(settings: WorkerSettings) {
    this.fields = {
      call: (lua) => (this.#command(lua) ? 1 : lua.raise()),
      pcall: (lua) => {
        this.#command(lua);
        return 1;
      },
      setresp: (lua) => this.#setResp(lua),
      log: (lua) => this.#log(lua),
      acl_check_cmd: (lua) => this.#checkCommand(lua),
      sha1hex,
      error_reply: errorReply,
      status_reply: statusReply,
      // Scripts are always replicated by their effects, and have no debugger.
      set_repl: setReplication,
      replicate_commands: (lua) => lua.pushBoolean(true),
      breakpoint: (lua) => lua.pushBoolean(false),
      debug: () => 0,
      ...LOG_LEVELS,
      ...REPLICATION,
      REDIS_VERSION: settings.redisVersion,
      REDIS_VERSION_NUM: settings.redisVersion.split(".").reduce((sum, part) => sum * 256 + Number(part), 0),
    };
  }

  begin(call: ScriptCall, commands: ScriptCommands): void {
    this.#running = { call, commands };
    this.resp3 = false;
  }

  #script(): Running {
    assert(this.#running !== null, "only a running script calls the library");
    return this.#running;
  }

  /** Runs the command in the arguments and pushes its reply. False: that is an error. */
  #command(lua: LuaStack): boolean {
    const words = wordsOf(lua);
    if (typeof words === "string") {
      pushNamed(lua, "err", words);
      return false;
    }
    const { commands } = this.#script();
    const reply = commands.run(words, this);
    if (commands.stop !== null) raise(lua, "ERR the script was stopped");
    lua.setTop(0);
    pushReply(lua, typeof reply === "string" ? reply : `-${reply.error}\r\n`);
    return typeof reply === "string";
  }

  #setResp(lua: LuaStack): number {
    if (lua.top() !== 1) raise(lua, "ERR redis.setresp() requires one argument.");
    const version = Math.trunc(lua.toNumber(1));
    if (version !== 2 && version !== 3) raise(lua, "ERR RESP version must be 2 or 3.");
    this.resp3 = version === 3;
    return 0;
  }

  /** Only users who may write can add to the log. */
  #log(lua: LuaStack): number {
    if (lua.top() < 2) raise(lua, "ERR redis.log() requires two arguments or more.");
    if (!lua.isNumber(1)) raise(lua, "ERR First argument must be a number (log level).");
    const level = Math.trunc(lua.toNumber(1));
    if (!Object.values(LOG_LEVELS).includes(level)) raise(lua, "ERR Invalid debug level.");
    const { lines } = this.#script().commands.trace;
    if (this.#script().call.writeRefusal !== null || lines.length >= MAX_LINES) return 0;
    let text = "";
    for (let index = 2; index <= lua.top() && text.length <= MAX_LINE_LENGTH; index++) {
      if (lua.isText(index)) text += ` ${lua.toBytes(index).toString("utf8")}`;
    }
    lines.push({ level, text: text.slice(1, 1 + MAX_LINE_LENGTH) });
    return 0;
  }

  #checkCommand(lua: LuaStack): number {
    const words = wordsOf(lua);
    if (typeof words === "string") raise(lua, words);
    const isAllowed = this.#script().commands.isAllowed(words);
    return isAllowed === null
      ? raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()")
      : lua.pushBoolean(isAllowed);
  }
}

function raise(lua: LuaStack, error: string): never {
  pushNamed(lua, "err", error);
  return lua.raise();
}

/** The arguments of redis.call, or the error. */
function wordsOf(lua: LuaStack): readonly string[] | string {
  const count = lua.top();
  if (count === 0) return "ERR Please specify at least one argument for this redis lib call";
  const words: string[] = [];
  let bytes = 0;
  for (let index = 1; index <= count; index++) {
    const type = lua.typeOf(index);
    if (type !== "number" && type !== "string")
      return "ERR Lua redis lib command arguments must be strings or integers";
    const word = type === "string" ? lua.toText(index) : numberWord(lua, index);
    // One string of Lua can be passed many times.
    bytes += word.length;
    if (bytes > lua.maxBytes) return `ERR command is too large (the limit in a script is ${lua.maxBytes} bytes)`;
    words.push(word);
  }
  return words;
}

/** Zero has no sign here. NaN has one, which only Lua can tell. */
function numberWord(lua: LuaStack, index: number): string {
  const value = lua.toNumber(index);
  return Number.isNaN(value) ? lua.toText(index) : value === 0 ? "0" : doubleText(value);
}

function sha1hex(lua: LuaStack): number {
  if (lua.top() !== 1) raise(lua, "ERR wrong number of arguments");
  return lua.pushText(shaOf(lua.isText(1) ? lua.view(1) : new Uint8Array(0)));
}

const hasOneString = (lua: LuaStack): boolean => lua.top() === 1 && lua.typeOf(1) === "string";

function statusReply(lua: LuaStack): number {
  return hasOneString(lua) ? pushNamed(lua, "ok", lua.toText(1)) : pushNamed(lua, "err", WRONG_ARGUMENTS);
}

/** The first word is the code, unless it is the only word. */
function errorReply(lua: LuaStack): number {
  if (!hasOneString(lua)) return pushNamed(lua, "err", WRONG_ARGUMENTS);
  const text = lua.toCText(1).replace(/^-/, "");
  const space = text.indexOf(" ");
  const message = text.slice(space + 1).replaceAll(/^[\r\n]+|(?<![\r\n])[\r\n]+$/g, "");
  return pushNamed(lua, "err", `${space < 0 ? "ERR" : text.slice(0, space)} ${message}`);
}

function setReplication(lua: LuaStack): number {
  if (lua.top() !== 1) raise(lua, "ERR redis.set_repl() requires one argument.");
  if (Object.values(REPLICATION).includes(Math.trunc(lua.toNumber(1)))) return 0;
  return raise(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}
