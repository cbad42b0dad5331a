/**
 * Lua 5.1, the version that Redis uses, as a WebAssembly module with limited memory. All imported functions for files,
 * processes and the environment fail. This file does not know Redis.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

// The types of Node do not declare WebAssembly.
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
export interface LuaExports {
  readonly memory: WasmMemory;
  readonly __indirect_function_table: WasmTable;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(at: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(address: number): void;
  luaL_newstate(): LuaState;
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
  lua_sethook(state: LuaState, hook: number, events: number, count: number): number;
  luaL_where(state: LuaState, level: number): void;
  lua_concat(state: LuaState, count: number): void;
  lua_pushlightuserdata(state: LuaState, address: number): void;
  lua_topointer(state: LuaState, index: number): number;
  lua_tocfunction(state: LuaState, index: number): number;
  lua_getupvalue(state: LuaState, index: number, upvalue: number): number;
  lua_replace(state: LuaState, index: number): void;
  lua_insert(state: LuaState, index: number): void;
  lua_gc(state: LuaState, action: number, value: number): number;
  luaL_argerror(state: LuaState, index: number, message: number): number;
  luaL_checknumber(state: LuaState, index: number): number;
  luaL_checklstring(state: LuaState, index: number, lengthAt: number): number;
}

/** The module ran out of memory or stack. The runtime cannot be used again. */
export class LuaBroken extends Error {}

/** Lua throws this through the frames of JavaScript to return to its `lua_pcall`. */
const LONG_JUMP = { isLongJump: true };

const PAGE_BYTES = 64 * 1024;
const GROWTH = 1.25;
/** The types of a function of C (one number to one number), and of a hook (two numbers to nothing). */
const SIGNATURES = { function: [1, 0x7f, 1, 0x7f], hook: [2, 0x7f, 0x7f, 0] } as const;
type Signature = keyof typeof SIGNATURES;

/**
 * A WebAssembly module that imports a function and exports it. Only exported functions can be put into the function
 * table, where Lua finds them.
 */
function callableModule(signature: Signature): object {
  const sections = [
    [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    [1, 6, 1, 0x60, ...SIGNATURES[signature]],
    [2, 7, 1, 1, 0x65, 1, 0x66, 0, 0],
    [7, 5, 1, 1, 0x66, 0, 0],
  ];
  return (callables[signature] ??= new WebAssembly.Module(Uint8Array.from(sections.flat())));
}

/** Result of functions for files and processes: not supported. */
const NO_SUCH_CALL = -52;

let compiled: object | null = null;
const callables: Partial<Record<Signature, object>> = {};

function moduleOfLua(): object {
  const path = createRequire(import.meta.url).resolve("wasmoon-lua5.1/dist/liblua5.1.wasm");
  return (compiled ??= new WebAssembly.Module(readFileSync(path)));
}

export class LuaRuntime {
  readonly api: LuaExports;
  readonly maxBytes: number;
  /** The memory of the module. Each call that allocates can replace this view. */
  memory: Buffer;
  /** The same as `memory.buffer`, which is a slow call. */
  buffer: ArrayBuffer;
  /** The memory is larger than the module began with. */
  hasGrown = false;

  /** Set once the memory may not grow any more. */
  #onExhausted: (() => void) | null = null;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
    const wasm = moduleOfLua();
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name } of WebAssembly.Module.imports(wasm)) {
      (imports[module] ??= {})[name] = this.#imports[name] ?? (() => NO_SUCH_CALL);
    }
    this.api = new WebAssembly.Instance(wasm, imports).exports as LuaExports;
    this.buffer = this.api.memory.buffer;
    this.memory = Buffer.from(this.buffer);
    this.api.emscripten_stack_init();
    this.api.__wasm_call_ctors();
  }

  readonly #imports: Readonly<Record<string, HostFunction>> = {
    invoke_vii: (fn = 0, first = 0, second = 0) => {
      const lua = this.api;
      const stack = lua.emscripten_stack_get_current();
      try {
        lua.__indirect_function_table.get(fn)(first, second);
      } catch (error) {
        if (error !== LONG_JUMP) throw error;
        lua._emscripten_stack_restore(stack);
        lua.setThrew(1, 0);
      }
      return 0;
    },
    _emscripten_throw_longjmp: () => {
      // oxlint-disable-next-line typescript/only-throw-error -- not an error: Lua unwinds its own stack
      throw LONG_JUMP;
    },
    emscripten_resize_heap: (wanted = 0) => {
      const { memory } = this.api;
      const bytes = wanted >>> 0;
      this.#onExhausted?.();
      if (bytes > this.maxBytes || this.#onExhausted !== null) return 0;
      // Each growth is slow, so the memory grows by more than is needed now.
      const ample = Math.min(this.maxBytes, bytes * GROWTH);
      memory.grow(Math.ceil((ample - memory.buffer.byteLength) / PAGE_BYTES));
      this.hasGrown = true;
      this.buffer = memory.buffer;
      this.memory = Buffer.from(this.buffer);
      return 1;
    },
    environ_sizes_get: () => 0,
    environ_get: () => 0,
    __assert_fail: () => {
      throw new LuaBroken("an assertion of Lua's C library failed");
    },
    exit: () => {
      throw new LuaBroken("Lua called exit");
    },
  };

  /** Returns a pointer by which Lua can call `fn` as a function of C. */
  register(fn: (state: LuaState) => number, signature: Signature = "function"): number {
    const table = this.api.__indirect_function_table;
    const { exports } = new WebAssembly.Instance(callableModule(signature), { e: { f: fn } });
    const index = table.grow(1);
    table.set(index, (exports as { readonly f: unknown }).f);
    return index;
  }

  /** Opens a state without the libraries for files, processes and modules. */
  open(): LuaState {
    const lua = this.api;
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

  /** Leaves about `freeBytes` of the memory to Lua. The rest is never touched, so the process does not pay for it. */
  confine(freeBytes: number, onExhausted: () => void): void {
    const kept = this.allocate(freeBytes);
    this.#onExhausted = () => undefined;
    for (let bytes = this.memory.length; bytes >= PAGE_BYTES; bytes >>>= 1) this.api.malloc(bytes);
    this.api.free(kept);
    this.#onExhausted = onExhausted;
  }

  allocate(bytes: number): number {
    const at = this.api.malloc(bytes);
    if (at === 0) throw new LuaBroken("no memory for a value");
    return at;
  }
}
