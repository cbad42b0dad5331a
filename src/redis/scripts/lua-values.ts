/** Converts between replies and values of Lua, as Redis does. */
import { CallStopped } from "../calls/program.ts";
import { doubleText } from "../resp/double-text.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { toLong, wholeText } from "./lua/c-numbers.ts";
import type { LuaStack } from "./lua/stack.ts";

/** Most nested tables in a reply. */
const MAX_DEPTH = 100;
const STACK_LIMIT = "ERR reached lua stack limit";
/** The field by which Redis marks the errors of commands. */
const OF_COMMAND = "ignore_error_stats_update";

/** Pushes the reply at `from` as a value. Returns the position after it. */
export function pushReply(lua: LuaStack, text: string, from = 0): number {
  const end = text.indexOf("\r", from);
  const line = text.slice(from + 1, end);
  const next = end + 2;
  switch (text[from]) {
    case "+":
      pushNamed(lua, "ok", line);
      return next;
    case "-":
      pushNamed(lua, "err", line);
      lua.pushBoolean(true);
      lua.setField(OF_COMMAND);
      return next;
    case ":":
      lua.pushNumber(Number(line));
      return next;
    case "$":
      if (line === "-1") {
        lua.pushBoolean(false);
        return next;
      }
      lua.pushText(text.slice(next, next + Number(line)));
      return next + Number(line) + 2;
    case "*":
      if (line !== "-1") return pushItems(lua, text, next, Number(line));
      lua.pushBoolean(false);
      return next;
    case ",":
      lua.pushTable();
      lua.pushNumber(Number(line.replace("inf", "Infinity")));
      lua.setField("double");
      return next;
    case "%":
      return pushPairs(lua, text, next, Number(line), "map");
    case "~":
      return pushPairs(lua, text, next, Number(line), "set");
    default:
      // The null of RESP3. The commands of scripts have no other type of RESP3 in their replies.
      lua.pushNil();
      return next;
  }
}

/** Pushes a table with one field. */
export function pushNamed(lua: LuaStack, name: string, text: string): 1 {
  lua.pushTable();
  lua.pushText(text);
  lua.setField(name);
  return 1;
}

function pushItems(lua: LuaStack, text: string, from: number, count: number): number {
  let at = from;
  lua.pushTable(count);
  for (let item = 1; item <= count; item++) {
    at = pushReply(lua, text, at);
    lua.setItem(item);
  }
  return at;
}

function pushPairs(lua: LuaStack, text: string, from: number, count: number, kind: "map" | "set"): number {
  let at = from;
  lua.pushTable();
  lua.pushTable();
  for (let pair = 0; pair < count; pair++) {
    at = pushReply(lua, text, at);
    if (kind === "map") at = pushReply(lua, text, at);
    else lua.pushBoolean(true);
    lua.setPair();
  }
  lua.setField(kind);
  return at;
}

/** A field of the table on top, up to its first zero byte; null if it is not a string. */
export function takeText(lua: LuaStack, name: string): string | null {
  const text = lua.getField(name) === "string" ? lua.toCText(-1) : null;
  lua.pop();
  return text;
}

/** True if the table on top is the error reply of a command. */
export function isErrorOfCommand(lua: LuaStack): boolean {
  lua.getField(OF_COMMAND);
  const isMarked = lua.toBoolean(-1);
  lua.pop();
  return isMarked;
}

function tooLarge(maxBytes: number): CallStopped {
  return new CallStopped(
    `ERR the reply of the script is too large (limits.maxOutput is ${maxBytes} bytes); nothing was changed`,
  );
}

interface ReplyTarget {
  readonly out: ReplyWriter;
  /** The script has chosen RESP3, so that true and false do not become 1 and null. */
  readonly hasBooleans: boolean;
  readonly maxBytes: number;
}

/** A table with one of these fields, of this type, is not an array. The first one counts. */
const TYPED_FIELDS = [
  ["err", "string"],
  ["ok", "string"],
  ["double", "number"],
  ["big_number", "string"],
  ["verbatim_string", "table"],
  ["map", "table"],
  ["set", "table"],
] as const;

const withoutBreaks = (text: string): string => text.replaceAll(/[\r\n]/g, " ");

/** Writes the result of a script as its reply. */
export class ValueWriter {
  readonly #lua: LuaStack;
  readonly #target: ReplyTarget;
  /** The identities of the tables around the present value. */
  readonly #path: number[] = [];

  constructor(lua: LuaStack, target: ReplyTarget) {
    this.#lua = lua;
    this.#target = target;
  }

  /** Writes and pops the value on top of the stack. */
  write(): void {
    const lua = this.#lua;
    const { out, maxBytes } = this.#target;
    const type = lua.typeOf(-1);
    if (type === "string") out.bulk(lua.toBytes(-1));
    else if (type === "number") out.integerDigits(wholeText(toLong(lua.toNumber(-1))));
    else if (type === "boolean") this.#boolean(lua.toBoolean(-1));
    else if (type === "table") this.#table();
    else out.null();
    if (out.length > maxBytes) throw tooLarge(maxBytes);
    lua.pop();
  }

  #boolean(value: boolean): void {
    const { out, hasBooleans } = this.#target;
    if (hasBooleans && out.resp3) out.raw(Buffer.from(value ? "#t\r\n" : "#f\r\n"));
    else if (value || hasBooleans) out.integer(value ? 1 : 0);
    else out.null();
  }

  #table(): void {
    const lua = this.#lua;
    const path = this.#path;
    // No limit would be enough for a table that contains itself.
    if (path.includes(lua.identity(-1))) throw new CallStopped(STACK_LIMIT);
    if (path.push(lua.identity(-1)) > MAX_DEPTH || !lua.hasSpace(8)) {
      throw new CallStopped(`${STACK_LIMIT} (a reply has at most ${MAX_DEPTH} nested tables); nothing was changed`);
    }
    const isTyped = TYPED_FIELDS.some(([name, type]) => {
      const isWritten = lua.getField(name) === type && this.#typed(name);
      lua.pop();
      return isWritten;
    });
    if (!isTyped) this.#items();
    path.pop();
  }

  /** Writes the field on top. False: it is not valid. */
  #typed(name: (typeof TYPED_FIELDS)[number][0]): boolean {
    const lua = this.#lua;
    const { out } = this.#target;
    if (name === "verbatim_string") return this.#verbatim();
    if (name === "err") out.error(lua.toCText(-1));
    else if (name === "ok") out.simple(withoutBreaks(lua.toCText(-1)));
    else if (name === "double") this.#scalar(",", doubleText(lua.toNumber(-1)));
    else if (name === "big_number") this.#scalar("(", withoutBreaks(lua.toText(-1)));
    else this.#pairs(name);
    return true;
  }

  /** A type of RESP3 that is a bulk string in RESP2. */
  #scalar(head: string, text: string): void {
    const { out } = this.#target;
    if (out.resp3) out.raw(Buffer.from(`${head}${text}\r\n`, "latin1"));
    else out.bulk(Buffer.from(text, "latin1"));
  }

  #verbatim(): boolean {
    const lua = this.#lua;
    const format = takeText(lua, "format");
    const text = lua.getField("string") === "string" ? lua.toText(-1) : null;
    lua.pop();
    if (format === null || text === null) return false;
    const prefix = `${format.slice(0, 3).padEnd(3)}:`;
    this.#scalar(`=${prefix.length + text.length}\r\n${prefix}`, text);
    return true;
  }

  #pairs(kind: "map" | "set"): void {
    const lua = this.#lua;
    let count = 0;
    for (lua.pushNil(); lua.next(); count++) lua.pop();
    this.#target.out[kind](count);
    lua.pushNil();
    while (lua.next()) {
      lua.copy(-2);
      this.write();
      if (kind === "map") this.write();
      else lua.pop();
    }
  }

  /** Writes the items 1, 2 and so on, up to the first nil. */
  #items(): void {
    const lua = this.#lua;
    let count = 0;
    for (; ; count++) {
      lua.getItem(count + 1);
      const isEnd = lua.typeOf(-1) === "nil";
      lua.pop();
      if (isEnd) break;
    }
    this.#target.out.array(count);
    for (let item = 1; item <= count; item++) {
      lua.getItem(item);
      this.write();
    }
  }
}
