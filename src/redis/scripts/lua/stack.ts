/**
 * The stack of one Lua coroutine: Lua's C API in the types of TypeScript. Texts have one character per byte. Positive
 * indexes count from the first argument of the running function, negative ones from the top.
 */
import { shortText } from "../../../base/cursor.ts";
import { toLong } from "./c-numbers.ts";
import { LuaBroken, type LuaExports, LuaRuntime, type LuaState } from "./runtime.ts";

/** Finds its arguments on the stack, pushes its results, and returns their number. */
export type LuaFunction = (lua: LuaStack) => number;
export type Library = Readonly<Record<string, LuaFunction | string | number>>;

/** By Lua's numbers of the types. The only userdata that scripts can get is `cjson.null`. */
const TYPES = ["nil", "boolean", "userdata", "number", "string", "table", "function", "userdata", "thread"] as const;
export type LuaType = (typeof TYPES)[number];

/** Indexes of values that are not on the stack. Scripts cannot reach the registry. */
export const REGISTRY = -10_000;
export const GLOBALS = -10_002;
export const UPVALUE = -10_003;

/** A status of `lua_pcall`. */
const NO_MEMORY = 4;
/** An event of `lua_sethook`. */
const AFTER_INSTRUCTIONS = 8;
const COLLECTOR = { stop: 0, restart: 1, collect: 2, kibibytes: 3, setPause: 6, setStep: 7 } as const;

/** Strings up to this length enter Lua without an allocation of their own. */
const SCRATCH_BYTES = 64 * 1024;
/** Up to this length a loop copies faster than a call. */
const LOOP_BYTES = 32;

/** What the coroutines of one state share. */
interface Shared {
  readonly runtime: LuaRuntime;
  readonly scratch: number;
  readonly pointers: Map<LuaFunction, number>;
}

export class LuaStack {
  readonly #shared: Shared;
  readonly #api: LuaExports;
  readonly #state: LuaState;

  /** A new state, in a memory of its own. */
  static open(maxBytes: number): LuaStack {
    const runtime = new LuaRuntime(maxBytes);
    return new LuaStack({ runtime, scratch: runtime.allocate(SCRATCH_BYTES), pointers: new Map() }, runtime.open());
  }

  private constructor(shared: Shared, state: LuaState) {
    this.#shared = shared;
    this.#api = shared.runtime.api;
    this.#state = state;
  }

  /** Contains the strings at their addresses. Valid only until the next call that allocates. */
  get memory(): Buffer {
    return this.#shared.runtime.memory;
  }

  get hasGrown(): boolean {
    return this.#shared.runtime.hasGrown;
  }

  get maxBytes(): number {
    return this.#shared.runtime.maxBytes;
  }

  /** Compiles a text and pushes it as a function. False: it pushed the error instead. */
  load(text: Uint8Array, name: string): boolean {
    const { runtime } = this.#shared;
    const at = runtime.allocate(text.length + name.length + 1);
    runtime.memory.set(text, at);
    runtime.memory.write(`${name}\0`, at + text.length, "latin1");
    const status = this.#api.luaL_loadbuffer(this.#state, at, text.length, at + text.length);
    this.#api.free(at);
    return status === 0;
  }

  /**
   * Calls the function below its `args` arguments, and replaces them all by `results` results. False: the call failed,
   * and they are replaced by the error, or by what the function at the index `handler` has made of it.
   */
  call(args: number, results: number, handler = 0): boolean {
    const status = this.#api.lua_pcall(this.#state, args, results, handler);
    if (status === NO_MEMORY) throw new LuaBroken("no memory for the call");
    return status === 0;
  }

  collector(action: keyof typeof COLLECTOR, value = 0): number {
    return this.#api.lua_gc(this.#state, COLLECTOR[action], value);
  }

  /** Calls `hook` before each instruction. It may raise an error. */
  setHook(hook: () => number): void {
    this.#api.lua_sethook(this.#state, this.#shared.runtime.register(hook, "hook"), AFTER_INSTRUCTIONS, 1);
  }

  /** See LuaRuntime. */
  confine(freeBytes: number, onExhausted: () => void): void {
    this.#shared.runtime.confine(freeBytes, onExhausted);
  }

  // ---- positions

  /** False: the stack cannot take `slots` further values. */
  hasSpace(slots: number): boolean {
    return this.#api.lua_checkstack(this.#state, slots) !== 0;
  }

  top(): number {
    return this.#api.lua_gettop(this.#state);
  }

  setTop(top: number): void {
    this.#api.lua_settop(this.#state, top);
  }

  pop(count = 1): void {
    this.#api.lua_settop(this.#state, -count - 1);
  }

  /** Pushes a copy of a value. */
  copy(index: number): void {
    this.#api.lua_pushvalue(this.#state, index);
  }

  /** Pops a value and stores it at `index`. */
  replace(index: number): void {
    this.#api.lua_replace(this.#state, index);
  }

  // ---- reading

  typeOf(index: number): LuaType {
    const type = this.#api.lua_type(this.#state, index);
    return type < 0 ? "nil" : (TYPES[type] ?? "nil");
  }

  /** True for a number, and for a string that Lua can convert to one. */
  isNumber(index: number): boolean {
    return this.#api.lua_isnumber(this.#state, index) !== 0;
  }

  /** True for a string and for a number. */
  isText(index: number): boolean {
    const type = this.typeOf(index);
    return type === "string" || type === "number";
  }

  toBoolean(index: number): boolean {
    return this.#api.lua_toboolean(this.#state, index) !== 0;
  }

  /** 0 if the value is no number. */
  toNumber(index: number): number {
    return this.#api.lua_tonumber(this.#state, index);
  }

  /** Distinguishes tables. */
  identity(index: number): number {
    return this.#api.lua_topointer(this.#state, index);
  }

  // The functions for strings raise an error for a bad argument unless `isText` holds. They turn a number into a
  // string, on the stack too.

  /** The bytes of a string, valid only until the next call that allocates. */
  view(index: number): Uint8Array {
    const at = this.addressOf(index);
    const { runtime, scratch } = this.#shared;
    return new Uint8Array(runtime.buffer, at, runtime.memory.readUInt32LE(scratch));
  }

  toBytes(index: number): Buffer {
    const view = this.view(index);
    const bytes = Buffer.allocUnsafe(view.length);
    bytes.set(view);
    return bytes;
  }

  toText(index: number): string {
    const at = this.addressOf(index);
    const { runtime, scratch } = this.#shared;
    const end = at + runtime.memory.readUInt32LE(scratch);
    return shortText(runtime.memory, at, end) ?? runtime.memory.toString("latin1", at, end);
  }

  /** The text up to its first zero byte, as functions of C see it. */
  toCText(index: number): string {
    const text = this.toText(index);
    const end = text.indexOf("\0");
    return end < 0 ? text : text.slice(0, end);
  }

  /** The place of a string for `pushPart`, valid while the string is on the stack. */
  addressOf(index: number): number {
    return this.#api.luaL_checklstring(this.#state, index, this.#shared.scratch);
  }

  numberArgument(index: number): number {
    return this.#api.luaL_checknumber(this.#state, index);
  }

  /** An argument as a `long` of C. It is optional if there is a `fallback`. */
  longArgument(index: number, fallback?: number): number {
    return fallback !== undefined && this.typeOf(index) === "nil" ? fallback : toLong(this.numberArgument(index));
  }

  intArgument(index: number, fallback?: number): number {
    return this.longArgument(index, fallback) | 0;
  }

  // ---- pushing. These return 1, so a function with one result can end with them.

  pushNil(): 1 {
    this.#api.lua_pushnil(this.#state);
    return 1;
  }

  /** The null of JSON. */
  pushNull(): 1 {
    this.#api.lua_pushlightuserdata(this.#state, 0);
    return 1;
  }

  pushBoolean(value: boolean): 1 {
    this.#api.lua_pushboolean(this.#state, value ? 1 : 0);
    return 1;
  }

  pushNumber(value: number): 1 {
    this.#api.lua_pushnumber(this.#state, value);
    return 1;
  }

  pushBytes(bytes: Uint8Array): 1 {
    const { runtime, scratch } = this.#shared;
    const at = bytes.length <= SCRATCH_BYTES ? scratch : runtime.allocate(bytes.length);
    runtime.memory.set(bytes, at);
    try {
      return this.pushPart(at, bytes.length);
    } finally {
      if (at !== scratch) this.#api.free(at);
    }
  }

  pushText(text: string): 1 {
    if (text.length > SCRATCH_BYTES) return this.pushBytes(Buffer.from(text, "latin1"));
    const { runtime, scratch } = this.#shared;
    const { memory } = runtime;
    if (text.length > LOOP_BYTES) memory.write(text, scratch, "latin1");
    else for (let i = 0; i < text.length; i++) memory[scratch + i] = text.charCodeAt(i);
    return this.pushPart(scratch, text.length);
  }

  /** Pushes bytes that are in Lua's memory already. */
  pushPart(address: number, length: number): 1 {
    this.#api.lua_pushlstring(this.#state, address, length);
    return 1;
  }

  /** Pops `upvalues` values for the function. Each distinct `fn` stays registered as long as the state exists. */
  pushFunction(fn: LuaFunction, upvalues = 0): 1 {
    const shared = this.#shared;
    let pointer = shared.pointers.get(fn);
    if (pointer === undefined) {
      pointer = shared.runtime.register((state) => fn(state === this.#state ? this : new LuaStack(shared, state)));
      shared.pointers.set(fn, pointer);
    }
    this.#api.lua_pushcclosure(this.#state, pointer, upvalues);
    return 1;
  }

  /** The table has room for `items` from the start. */
  pushTable(items = 0): 1 {
    this.#api.lua_createtable(this.#state, items, 0);
    return 1;
  }

  // ---- tables, without metamethods

  /** Pops a value into an item of the table below it, or of the one at `table`. */
  setItem(item: number, table = -2): void {
    this.#api.lua_rawseti(this.#state, table, item);
  }

  /** Pops a value and its key into the table below them. */
  setPair(): void {
    this.#api.lua_rawset(this.#state, -3);
  }

  /** Pops a value into a field of the table below it. */
  setField(name: string): void {
    this.pushText(name);
    this.#api.lua_insert(this.#state, -2);
    this.setPair();
  }

  /** Adds fields to the table on top. */
  setFields(library: Library): void {
    for (const [name, value] of Object.entries(library)) {
      if (typeof value === "function") this.pushFunction(value);
      else if (typeof value === "string") this.pushText(value);
      else this.pushNumber(value);
      this.setField(name);
    }
  }

  /** Pushes an item of the table on top, or of the one at `table`. */
  getItem(item: number, table = -1): void {
    this.#api.lua_rawgeti(this.#state, table, item);
  }

  /** Pushes a field of the table on top, and returns its type. */
  getField(name: string): LuaType {
    this.pushText(name);
    this.#api.lua_rawget(this.#state, -2);
    return this.typeOf(-1);
  }

  /** Replaces the key on top by the next key and value of the table below it. False: there are no more. */
  next(): boolean {
    return this.#api.lua_next(this.#state, -2) !== 0;
  }

  /** The keys of the table on top. Null: one of them is not a positive `int`. */
  indexes(): { readonly count: number; readonly largest: number } | null {
    let count = 0;
    let largest = 0;
    for (this.pushNil(); this.next(); count++) {
      this.pop();
      const index = this.typeOf(-1) === "number" ? this.toNumber(-1) : 0;
      if (index < 1 || index !== (index | 0)) {
        this.pop();
        return null;
      }
      largest = Math.max(largest, index);
    }
    return { count, largest };
  }

  /**
   * Replaces a function of Lua's own library, such as "pairs" or "string.sub". The original runs in the frame of its
   * replacement, so its errors still name the right function and line.
   */
  override(path: string, make: (original: LuaFunction) => LuaFunction): void {
    const api = this.#api;
    const top = this.top();
    this.copy(GLOBALS);
    for (const name of path.split(".")) this.getField(name);
    const original = api.__indirect_function_table.get(api.lua_tocfunction(this.#state, -1));
    const upvalues = api.lua_getupvalue(this.#state, -1, 1) === 0 ? 0 : 1;
    const replacement = make((lua) => original(lua.#state));
    this.pushFunction(replacement, upvalues);
    this.replace(-2);
    this.setField(path.slice(path.indexOf(".") + 1));
    this.setTop(top);
  }

  // ---- errors. Lua leaves these calls by a long jump, which its C API cannot declare.

  /** Ends the running function with the value on top as its error. */
  raise(): never {
    return this.#api.lua_error(this.#state) as never;
  }

  /** Raises a message that begins with the place of the call. */
  fail(message: string): never {
    this.setTop(0); // the stack can be full
    this.#api.luaL_where(this.#state, 1);
    this.pushText(message);
    this.#api.lua_concat(this.#state, 2);
    return this.raise();
  }

  badArgument(index: number, reason: string): never {
    this.pushText(reason);
    return this.#api.luaL_argerror(this.#state, index, this.addressOf(-1)) as never;
  }
}
