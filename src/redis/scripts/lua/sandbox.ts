/**
 * The Lua that scripts see: the language and the libraries of Redis 7.2. All scripts share one state, which keeps their
 * compiled code. Still no script affects a later one: everything that it can reach is read-only, or is reset after it.
 * This folder knows neither commands nor keys.
 */
import { ownCopy } from "../../../buffers/kept-buffers.ts";
import { BIT } from "./bit.ts";
import type { Budget } from "./budget.ts";
import { matchCLibrary } from "./c-library.ts";
import { Cjson } from "./cjson.ts";
import { CMSGPACK } from "./cmsgpack.ts";
import { RandomNumbers } from "./random.ts";
import { makeReadOnly, pushRealGlobals } from "./read-only.ts";
import { GLOBALS, type Library, type LuaFunction, LuaStack } from "./stack.ts";
import { STRUCT } from "./struct.ts";
import { widenIntegers } from "./wide-integers.ts";
import { COMPARE_STATE, TableImages, WATCH_STATE } from "./library-state.ts";
import { REGISTRATION } from "./registration.ts";

/** The name of every script in errors, as in Redis. */
const SCRIPT_NAME = "@user_script";
const LIBRARY_NAME = "@user_function";
/** First byte of compiled code. Lua does not check such code, which could therefore leave the sandbox. */
const COMPILED = 0x1b;
const NOT_SOURCE = "compiled code is not accepted";

/** Removes what scripts must not have. Returns the error handler, which adds the place to an error. */
const PRELUDE = `
local getinfo = debug.getinfo
debug, dofile, loadfile, print, newproxy, getfenv, setfenv = nil
return function(reason)
  local place = getinfo(2, "Sl")
  if place and place.what == "C" then place = getinfo(3, "Sl") end
  if type(reason) ~= "table" then reason = { err = "ERR " .. tostring(reason) } end
  return {
    err = rawget(reason, "err"),
    ignore_error_stats_update = rawget(reason, "ignore_error_stats_update"),
    place = place and place.source .. ":" .. place.currentline,
  }
end
`;

/** All that Redis 7.4 and Valkey have of it. Scripts use the seconds only to measure a duration. */
const OS: Library = { clock: (lua) => lua.pushNumber(performance.now() / 1000) };

/** Between scripts, the stack holds the functions of WATCH_STATE, COMPARE_STATE and REGISTRATION, the error handler, and all that is kept. */
const [WATCH, COMPARE, REGISTER, HANDLER, FUNCTIONS] = [1, 2, 3, 4, 5];

/** Beyond one of these, all compiled scripts are dropped. The bytes are those of their texts. */
const MAX_COMPILED = 1024;
const MAX_COMPILED_BYTES = 2 * 2 ** 20;
/** The same for the copies of the tables that functions can reach. */
const MAX_IMAGE_BYTES = 64 * 2 ** 20;
/** Lua does not collect when its memory is full. So no script inherits more garbage than this. */
const MAX_GARBAGE_KIB = 4096;
/** With a budget, the memory is small. These take the place of the limits for garbage and for compiled scripts. */
const WITH_BUDGET = { garbageKib: 192, liveKib: 384 };
/** Lua's default for both settings of its collector. */
const COLLECTOR_PERCENT = 200;

/** A script or library that is compiled. All items are those of FUNCTIONS. */
interface Compiled {
  readonly text: Buffer;
  /** The array that last had this text. The calls of a batch share one, which is compared once. */
  given: Uint8Array;
  readonly item: number;
  /** The item with the registered functions of a library, and what each function that was called can reach. */
  readonly registeredItem: number;
  registered: Map<string, Watched> | null;
}

interface KeptFunction {
  readonly library: Compiled;
  readonly sha: string;
  readonly name: string;
}

interface Watched {
  /** The item with the function that compares the variables. */
  readonly item: number;
  readonly tables: TableImages;
}

export class Sandbox {
  readonly lua: LuaStack;
  readonly #cjson = new Cjson();
  readonly #random = new RandomNumbers();
  /** By SHA-1. Two texts can have the same one, so the text decides. */
  readonly #compiled = new Map<string, Compiled>();
  /** The function that is about to run on a kept library, and the one that has. */
  #running: KeptFunction | null = null;
  #called: KeptFunction | null = null;
  #items = 0;
  #compiledCount = 0;
  #compiledBytes = 0;
  #imageBytes = 0;
  #liveKib = 0;
  #isCollectorChanged = false;
  readonly #budget: Budget | null;

  constructor(maxBytes: number, redis: Library, budget: Budget | null = null) {
    this.#budget = budget;
    const lua = LuaStack.open(maxBytes);
    this.lua = lua;
    lua.load(Buffer.from(WATCH_STATE), "=state");
    lua.call(0, 1);
    lua.load(Buffer.from(COMPARE_STATE), "=comparison");
    lua.call(0, 1);
    lua.load(Buffer.from(REGISTRATION), "=registration");
    lua.call(0, 1);
    lua.load(Buffer.from(PRELUDE), "=prelude");
    lua.call(0, 1);
    lua.pushTable();
    lua.copy(GLOBALS);
    for (const [name, library] of Object.entries({ redis, os: OS, bit: BIT, struct: STRUCT, cmsgpack: CMSGPACK })) {
      lua.pushTable();
      lua.setFields(library);
      lua.setField(name);
    }
    this.#cjson.push(lua);
    lua.setField("cjson");
    lua.setFields({ load: loadPieces });
    lua.getField("math");
    lua.setFields(this.#random.library);
    lua.setTop(FUNCTIONS);
    lua.override("loadstring", () => (inner) => loadText(inner, inner.toBytes(1), inner.toCText(1)));
    lua.override("pcall", withTextErrors);
    lua.override("collectgarbage", (original) => (inner) => {
      this.#isCollectorChanged = true;
      return original(inner);
    });
    matchCLibrary(lua);
    widenIntegers(lua);
    budget?.guardLibraries(lua);
    makeReadOnly(lua);
    pushRealGlobals(lua);
    lua.getField("redis");
    lua.setField("server"); // its name in Valkey
    lua.pop();
    budget?.watch(lua);
  }

  /** Pushes a script as a function. False: it pushed the error instead. */
  compile(sha: string, text: Uint8Array, name = SCRIPT_NAME): boolean {
    const { lua } = this;
    const known = this.#compiled.get(sha);
    if (known !== undefined && (known.given === text || known.text.equals(text))) {
      known.given = text;
      lua.getItem(known.item, FUNCTIONS);
      return true;
    }
    if (!loadSource(lua, text, name)) return false;
    const [item, registeredItem] = [++this.#items, ++this.#items];
    lua.copy(-1);
    lua.setItem(item, FUNCTIONS);
    this.#compiledCount++;
    this.#compiled.set(sha, { text: ownCopy(text), given: text, item, registeredItem, registered: null });
    this.#compiledBytes += text.length;
    return true;
  }

  /**
   * Replaces the script on top of the stack by its result. False: by its error, which is a table of the handler, or a
   * string if the handler failed too.
   */
  run(keys: readonly string[], args: readonly string[], seeds: RandomNumbers["seeds"]): boolean {
    this.#random.seeds = seeds;
    this.#budget?.beginScript(this.lua);
    this.#setArguments(keys, args);
    return this.lua.call(0, 1, HANDLER);
  }

  /**
   * Pushes the functions of a library (registration.ts), or else an error. `text` lacks its first line. `sha` is null for a
   * library that has not been checked yet.
   */
  register(sha: string | null, text: Uint8Array): "registered" | "not compiled" | "failed" {
    const { lua } = this;
    lua.copy(REGISTER);
    const isCompiled = sha === null ? loadSource(lua, text, LIBRARY_NAME) : this.compile(sha, text, LIBRARY_NAME);
    if (!isCompiled) return "not compiled";
    lua.pushBoolean(sha === null);
    return lua.call(2, 1, HANDLER) ? "registered" : "failed";
  }

  /** Like `register`, for a call of the function `name`. It uses the last registration while no call has changed its state. */
  registerFor(name: string, sha: string, text: Uint8Array): ReturnType<Sandbox["register"]> {
    const { lua } = this;
    const known = this.#compiled.get(sha);
    if (known?.registered && known.text.equals(text)) lua.getItem(known.registeredItem, FUNCTIONS);
    else {
      const end = this.register(sha, text);
      const library = this.#compiled.get(sha);
      if (end !== "registered" || library === undefined) return end;
      lua.copy(-1);
      lua.setItem(library.registeredItem, FUNCTIONS);
      library.registered = new Map();
    }
    const library = this.#compiled.get(sha);
    this.#running = library === undefined ? null : { library, sha, name };
    return "registered";
  }

  /** Notes what the callback on top of the stack can reach, before its first call. */
  #watch({ registered }: Compiled, name: string): void {
    const { lua } = this;
    if (registered === null || registered.has(name)) return;
    const top = lua.top();
    lua.copy(WATCH);
    lua.copy(top);
    if (lua.call(1, 2) && lua.typeOf(-1) === "table") {
      const tables = new TableImages(lua);
      this.#imageBytes += tables.byteLength;
      registered.set(name, { tables, item: ++this.#items });
      lua.pop();
      lua.setItem(this.#items, FUNCTIONS);
    }
    lua.setTop(top);
  }

  /** Call it after each `runFunction`. It leaves the stack as it is. */
  hasChangedLibrary(): boolean {
    const [{ lua }, called] = [this, this.#called];
    if (called === null) return false;
    const [{ library, sha, name }, top] = [called, lua.top()];
    const watched = library.registered?.get(name);
    const isUntouched = watched?.tables.areUnchanged(lua) === true && this.#hasSameVariables(watched);
    let isAlike = isUntouched;
    if (!isUntouched) {
      lua.copy(COMPARE);
      lua.getItem(library.registeredItem, FUNCTIONS);
      isAlike = this.register(sha, library.text) === "registered" && lua.call(2, 1) && lua.toBoolean(-1);
      this.#dropRegistration(library);
    }
    lua.setTop(top);
    return !isAlike;
  }

  #hasSameVariables({ item }: Watched): boolean {
    const { lua } = this;
    lua.getItem(item, FUNCTIONS);
    return lua.call(0, 1) && lua.toBoolean(-1);
  }

  #dropRegistration(library: Compiled): void {
    const { lua } = this;
    for (const item of [library.registeredItem, ...[...(library.registered?.values() ?? [])].map((one) => one.item)]) {
      lua.pushNil();
      lua.setItem(item, FUNCTIONS);
    }
    library.registered = null;
  }

  /** Like `run`, for a function of a library. */
  runFunction(keys: readonly string[], args: readonly string[], seeds: RandomNumbers["seeds"]): boolean {
    this.#random.seeds = seeds;
    this.#called = this.#running;
    if (this.#called !== null) this.#watch(this.#called.library, this.#called.name);
    pushRealGlobals(this.lua);
    for (const name of ["KEYS", "ARGV"]) {
      this.lua.pushNil();
      this.lua.setField(name);
    }
    this.lua.pop();
    pushList(this.lua, keys);
    pushList(this.lua, args);
    return this.lua.call(2, 1, HANDLER);
  }

  /** False after a large script. It leaves the free memory in pieces, which can be too small for the next one. */
  get isReusable(): boolean {
    return !this.lua.hasGrown || this.lua.memory.length <= this.lua.maxBytes / 2;
  }

  /** Removes every trace of the last script. */
  reset(): void {
    const { lua } = this;
    this.#running = this.#called = null;
    lua.setTop(FUNCTIONS);
    this.#cjson.reset();
    this.#random.reset();
    if (
      this.#compiledCount > MAX_COMPILED ||
      this.#compiledBytes > MAX_COMPILED_BYTES ||
      this.#imageBytes > MAX_IMAGE_BYTES ||
      (this.#budget !== null && this.#liveKib > WITH_BUDGET.liveKib)
    ) {
      lua.pushTable();
      lua.replace(FUNCTIONS);
      this.#compiled.clear();
      this.#items = this.#compiledCount = this.#compiledBytes = this.#imageBytes = this.#liveKib = 0;
    }
    const garbageKib = this.#budget === null ? MAX_GARBAGE_KIB : WITH_BUDGET.garbageKib;
    if (this.#isCollectorChanged || lua.collector("kibibytes") > this.#liveKib + garbageKib) this.#collect();
  }

  #collect(): void {
    const { lua } = this;
    this.#setArguments([], []);
    lua.collector("setPause", COLLECTOR_PERCENT);
    lua.collector("setStep", COLLECTOR_PERCENT);
    lua.collector("restart");
    // Each collection only halves Lua's own buffers.
    let beforeKib: number;
    do {
      beforeKib = lua.collector("kibibytes");
      lua.collector("collect");
      this.#liveKib = lua.collector("kibibytes");
    } while (beforeKib - this.#liveKib > MAX_GARBAGE_KIB / 4);
    this.#isCollectorChanged = false;
  }

  #setArguments(keys: readonly string[], args: readonly string[]): void {
    pushRealGlobals(this.lua);
    setList(this.lua, "KEYS", keys);
    setList(this.lua, "ARGV", args);
    this.lua.pop();
  }
}

function setList(lua: LuaStack, name: string, all: readonly string[]): void {
  pushList(lua, all);
  lua.setField(name);
}

function pushList(lua: LuaStack, all: readonly string[]): void {
  lua.pushTable(all.length);
  let item = 0;
  for (const text of all) {
    lua.pushText(text);
    lua.setItem(++item);
  }
}

function loadSource(lua: LuaStack, text: Uint8Array, name: string): boolean {
  if (text[0] !== COMPILED) return lua.load(text, name);
  lua.pushText(NOT_SOURCE);
  return false;
}

/** The results of `load` and `loadstring`, whose second argument names the code. */
function loadText(lua: LuaStack, text: Uint8Array, defaultName: string): number {
  return loadSource(lua, text, lua.typeOf(2) === "nil" ? defaultName : lua.toCText(2)) ? 1 : nilAndError(lua);
}

function nilAndError(lua: LuaStack): 2 {
  lua.pushNil();
  lua.copy(-2);
  return 2;
}

/** `load`. It gets all pieces first, because Lua's parser is not safe while the collector runs in a reader. */
function loadPieces(lua: LuaStack): number {
  const type = lua.top() === 0 ? "no value" : lua.typeOf(1);
  if (type !== "function") lua.badArgument(1, `function expected, got ${type}`);
  lua.setTop(2);
  let text = "";
  for (;;) {
    lua.copy(1);
    if (!lua.call(0, 1)) return nilAndError(lua);
    const piece = lua.isText(-1) ? lua.toText(-1) : null;
    if (piece === "" || lua.typeOf(-1) === "nil") return loadText(lua, Buffer.from(text, "latin1"), "=(load)");
    if (piece === null || text.length + piece.length > lua.maxBytes / 2) {
      lua.pushText(piece === null ? "reader function must return a string" : "not enough memory");
      return nilAndError(lua);
    }
    text += piece;
    lua.pop();
  }
}

/** `pcall` returns the error of a command as text, not as a table. */
function withTextErrors(pcall: LuaFunction): LuaFunction {
  return (lua) => {
    const count = pcall(lua);
    if (lua.toBoolean(1) || lua.typeOf(2) !== "table") return count;
    lua.getField("err");
    if (lua.isText(-1)) lua.replace(2);
    return lua.top();
  };
}
