/**
 * Lua 5.1, the version that Redis uses, as a WebAssembly module with limited memory. All imported functions for files,
 * processes and the environment fail. This file does not know Redis.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

// The types of Node 20 do not declare WebAssembly.
interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}
interface WasmTable {
  readonly length: number;
  get(index: number): (...args: readonly number[]) => number;
  set(index: number, value: unknown): void;
  grow(count: number): number;
}
interface WasmImport {
  readonly module: string;
  readonly name: string;
}
type HostFunction = (...args: readonly number[]) => number;
declare const WebAssembly: {
  readonly Module: {
    new (bytes: Uint8Array): object;
    imports(module: object): readonly WasmImport[];
  };
  readonly Instance: new (
    module: object,
    imports: Record<string, Record<string, unknown>>,
  ) => {
    readonly exports: unknown;
  };
};

/** A state of Lua: an address in the module's memory. */
export type LuaState = number;

/** The used functions of Lua's C API. Addresses and sizes are numbers. */
interface LuaExports {
  readonly memory: WasmMemory;
  readonly __indirect_function_table: WasmTable;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  stackSave(): number;
  stackRestore(at: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(address: number): void;
  luaL_newstate(): LuaState;
  lua_close(state: LuaState): void;
  luaopen_base(state: LuaState): number;
  luaopen_table(state: LuaState): number;
  luaopen_string(state: LuaState): number;
  luaopen_math(state: LuaState): number;
  luaopen_debug(state: LuaState): number;
  luaL_loadbuffer(state: LuaState, text: number, bytes: number, name: number): number;
  lua_pcall(state: LuaState, args: number, results: number, handler: number): number;
  lua_checkstack(state: LuaState, slots: number): number;
  lua_gettop(state: LuaState): number;
  lua_settop(state: LuaState, top: number): void;
  lua_type(state: LuaState, index: number): number;
  lua_isnumber(state: LuaState, index: number): number;
  lua_toboolean(state: LuaState, index: number): number;
  lua_tonumber(state: LuaState, index: number): number;
  lua_tolstring(state: LuaState, index: number, lengthAt: number): number;
  lua_pushnil(state: LuaState): void;
  lua_pushboolean(state: LuaState, value: number): void;
  lua_pushnumber(state: LuaState, value: number): void;
  lua_pushlstring(state: LuaState, text: number, bytes: number): void;
  lua_pushcclosure(state: LuaState, fn: number, upvalues: number): void;
  lua_pushvalue(state: LuaState, index: number): void;
  lua_createtable(state: LuaState, items: number, fields: number): void;
  lua_rawget(state: LuaState, index: number): void;
  lua_rawset(state: LuaState, index: number): void;
  lua_rawgeti(state: LuaState, index: number, item: number): void;
  lua_rawseti(state: LuaState, index: number, item: number): void;
  lua_next(state: LuaState, index: number): number;
  lua_error(state: LuaState): number;
  luaL_where(state: LuaState, level: number): void;
  lua_concat(state: LuaState, count: number): void;
  lua_pushlightuserdata(state: LuaState, address: number): void;
}

/** "null" is a value for the null of JSON. In Lua's C API it is light userdata. */
export type LuaType = "nil" | "boolean" | "null" | "number" | "string" | "table" | "function" | "userdata" | "thread";
const TYPES: readonly LuaType[] = [
  ...(["nil", "boolean", "null", "number", "string", "table"] as const),
  ...(["function", "userdata", "thread"] as const),
];

/** The module ran out of memory or stack. The runtime cannot be used again. */
export class LuaBroken extends Error {}

/** Lua throws this through the frames of JavaScript to return to its `lua_pcall`. */
const LONG_JUMP = { isLongJump: true };

const PAGE_BYTES = 64 * 1024;
/**
 * A WebAssembly module that imports a function of one number and exports it. Only exported functions can be put into
 * the function table, where Lua finds them.
 */
const CALLABLE = Uint8Array.from([
  ...[0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
  ...[1, 6, 1, 0x60, 1, 0x7f, 1, 0x7f],
  ...[2, 7, 1, 1, 0x65, 1, 0x66, 0, 0],
  ...[7, 5, 1, 1, 0x66, 0, 0],
]);
/** Result of functions for files and processes: not supported. */
const NO_SUCH_CALL = -52;
/** Size of a buffer for names and for the lengths of strings that Lua returns. */
const SCRATCH_BYTES = 64;

let compiled: object | null = null;

function moduleOfLua(): object {
  const path = createRequire(import.meta.url).resolve("wasmoon-lua5.1/dist/liblua5.1.wasm");
  return (compiled ??= new WebAssembly.Module(readFileSync(path)));
}

export class LuaRuntime {
  readonly #lua: LuaExports;
  readonly #maxBytes: number;
  readonly #scratch: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
    const wasm = moduleOfLua();
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name } of WebAssembly.Module.imports(wasm)) {
      (imports[module] ??= {})[name] = this.#imports[name] ?? (() => NO_SUCH_CALL);
    }
    this.#lua = new WebAssembly.Instance(wasm, imports).exports as LuaExports;
    this.#lua.emscripten_stack_init();
    this.#lua.__wasm_call_ctors();
    this.#scratch = this.#lua.malloc(SCRATCH_BYTES);
  }

  readonly #imports: Readonly<Record<string, HostFunction>> = {
    invoke_vii: (fn = 0, first = 0, second = 0) => {
      const lua = this.#lua;
      const stack = lua.stackSave();
      try {
        lua.__indirect_function_table.get(fn)(first, second);
      } catch (error) {
        if (error !== LONG_JUMP) throw error;
        lua.stackRestore(stack);
        lua.setThrew(1, 0);
      }
      return 0;
    },
    _emscripten_throw_longjmp: () => {
      // eslint-disable-next-line @typescript-eslint/only-throw-error -- not an error: Lua unwinds its own stack
      throw LONG_JUMP;
    },
    emscripten_memcpy_js: (to = 0, from = 0, bytes = 0) => {
      this.#bytes().copyWithin(to, from, from + bytes);
      return 0;
    },
    emscripten_resize_heap: (wanted = 0) => {
      const { memory } = this.#lua;
      const bytes = wanted >>> 0;
      if (bytes > this.#maxBytes) return 0;
      memory.grow(Math.ceil((bytes - memory.buffer.byteLength) / PAGE_BYTES));
      return 1;
    },
    environ_sizes_get: () => 0,
    environ_get: () => 0,
    exit: () => {
      throw new LuaBroken("Lua called exit");
    },
  };

  #bytes(): Uint8Array {
    return new Uint8Array(this.#lua.memory.buffer);
  }

  /**
   * Registers a function for `pushFunction`. It finds its arguments on the stack and returns the number of results that
   * it pushed.
   */
  register(fn: (state: LuaState) => number): number {
    const table = this.#lua.__indirect_function_table;
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(CALLABLE), { e: { f: fn } });
    const index = table.grow(1);
    table.set(index, (exports as { readonly f: unknown }).f);
    return index;
  }

  /** Opens a state without the libraries for files, processes and modules. */
  open(): LuaState {
    const lua = this.#lua;
    const state = lua.luaL_newstate();
    if (state === 0) throw new LuaBroken("no memory for a state");
    lua.luaopen_base(state);
    lua.luaopen_table(state);
    lua.luaopen_string(state);
    lua.luaopen_math(state);
    lua.luaopen_debug(state);
    lua.lua_settop(state, 0);
    return state;
  }

  close(state: LuaState): void {
    this.#lua.lua_close(state);
  }

  /** Compiles a text and pushes it as a function. False: it pushed the error instead. */
  load(state: LuaState, text: Uint8Array, name: string): boolean {
    const at = this.#store(text);
    this.#bytes().set(Buffer.from(`${name}\0`, "latin1").subarray(0, SCRATCH_BYTES), this.#scratch);
    const status = this.#lua.luaL_loadbuffer(state, at, text.length, this.#scratch);
    this.#lua.free(at);
    return status === 0;
  }

  /**
   * Calls the function that is on the stack below its `args` arguments. Replaces the function and the arguments by
   * `results` results. False: the call failed, and they are replaced by the error.
   */
  call(state: LuaState, args: number, results: number): boolean {
    return this.#lua.lua_pcall(state, args, results, 0) === 0;
  }

  // ---- the stack of a state

  /** False: the stack cannot take `slots` further values. */
  hasStackSpace(state: LuaState, slots: number): boolean {
    return this.#lua.lua_checkstack(state, slots) !== 0;
  }

  top(state: LuaState): number {
    return this.#lua.lua_gettop(state);
  }

  pop(state: LuaState, count: number): void {
    this.#lua.lua_settop(state, -count - 1);
  }

  typeOf(state: LuaState, index: number): LuaType {
    return TYPES[this.#lua.lua_type(state, index)] ?? "nil";
  }

  /** True for a number, and for a string that Lua can convert to one. */
  isNumber(state: LuaState, index: number): boolean {
    return this.#lua.lua_isnumber(state, index) !== 0;
  }

  toBoolean(state: LuaState, index: number): boolean {
    return this.#lua.lua_toboolean(state, index) !== 0;
  }

  toNumber(state: LuaState, index: number): number {
    return this.#lua.lua_tonumber(state, index);
  }

  /** A copy of a string, or a number as text. On the stack, the number becomes a string too. */
  toBytes(state: LuaState, index: number): Buffer {
    const at = this.#lua.lua_tolstring(state, index, this.#scratch);
    const { buffer } = this.#lua.memory;
    const length = new DataView(buffer).getUint32(this.#scratch, true);
    return Buffer.from(Buffer.from(buffer, at, at === 0 ? 0 : length));
  }

  /** Pushes a copy of a value. */
  copy(state: LuaState, index: number): void {
    this.#lua.lua_pushvalue(state, index);
  }

  pushNil(state: LuaState): void {
    this.#lua.lua_pushnil(state);
  }

  pushNull(state: LuaState): void {
    this.#lua.lua_pushlightuserdata(state, 0);
  }

  pushBoolean(state: LuaState, value: boolean): void {
    this.#lua.lua_pushboolean(state, value ? 1 : 0);
  }

  pushNumber(state: LuaState, value: number): void {
    this.#lua.lua_pushnumber(state, value);
  }

  pushBytes(state: LuaState, value: Uint8Array): void {
    const at = this.#store(value);
    this.#lua.lua_pushlstring(state, at, value.length);
    this.#lua.free(at);
  }

  pushFunction(state: LuaState, fn: number): void {
    this.#lua.lua_pushcclosure(state, fn, 0);
  }

  pushTable(state: LuaState): void {
    this.#lua.lua_createtable(state, 0, 0);
  }

  /** Moves the value on top of the stack to item `item` of the table below it. */
  setItem(state: LuaState, item: number): void {
    this.#lua.lua_rawseti(state, -2, item);
  }

  /** Moves the value on top of the stack to a field of the table below it. */
  setField(state: LuaState, name: string): void {
    this.pushBytes(state, Buffer.from(name, "latin1"));
    this.#lua.lua_pushvalue(state, -2);
    this.#lua.lua_rawset(state, -4);
    this.pop(state, 1);
  }

  /** Pushes an item of the table on top of the stack. */
  getItem(state: LuaState, item: number): void {
    this.#lua.lua_rawgeti(state, -1, item);
  }

  /** Pushes a field of the table on top of the stack. */
  getField(state: LuaState, name: string): void {
    this.pushBytes(state, Buffer.from(name, "latin1"));
    this.#lua.lua_rawget(state, -2);
  }

  /** Ends the running function with the value on top of the stack as its error. Never returns. */
  raise(state: LuaState): number {
    return this.#lua.lua_error(state);
  }

  /** Like `raise`, with a message that begins with the place of the call. Never returns. */
  fail(state: LuaState, message: string): number {
    this.#lua.luaL_where(state, 1);
    this.pushBytes(state, Buffer.from(message));
    this.#lua.lua_concat(state, 2);
    return this.raise(state);
  }

  /** Replaces the key on top of the stack by the next key and value of the table below it. False: there are no more. */
  next(state: LuaState): boolean {
    return this.#lua.lua_next(state, -2) !== 0;
  }

  #store(bytes: Uint8Array): number {
    const at = this.#lua.malloc(Math.max(1, bytes.length));
    if (at === 0) throw new LuaBroken("no memory for a value");
    this.#bytes().set(bytes, at);
    return at;
  }
}
