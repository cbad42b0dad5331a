/**
 * Bounds the time of the scripts in a sandbox that nobody can stop from outside (C44). A hook counts instructions, time and
 * memory. It cannot interrupt a function of a library, so only those remain whose time is bounded by that little memory.
 * Once the budget is exceeded, every instruction fails, so `pcall` gains nothing. The result of such a script is worthless.
 */
import { GLOBALS, type LuaStack } from "./stack.ts";

/** What one script may allocate. It bounds the size of every string and table. */
const SCRIPT_KIB = 48;
/** A single instruction can join many strings. It fails at this size, before the hook could notice. */
const HEAP_BYTES = 1 << 20;
/** The clock is read after so many instructions. */
const CLOCK_STEPS = 4;
const MAX_JSON_BYTES = 4096;

const ALWAYS_SHORT = new RegExp(
  `^(${[
    "assert|error|pcall|type|tonumber|tostring|select|unpack|next|i?pairs|raw(get|set|equal)|[gs]etmetatable",
    "string.(len|sub|lower|upper|reverse|byte)",
    "table.(getn|maxn)",
    "redis.(sha1hex|status_reply|setresp|set_repl|replicate_commands)",
  ].join("|")})$`,
);

const hasAtMost =
  (count: number) =>
  (lua: LuaStack): boolean =>
    lua.top() <= count;

/** Many arguments can name the same long string. With a position, `insert` and `remove` count up to any number. */
const SHORT_IF: readonly (readonly [RegExp, (lua: LuaStack) => boolean])[] = [
  [/^redis.p?call$/, hasAtMost(32)],
  [/^(math.\w+|bit.\w+|string.(format|char))$/, hasAtMost(8)],
  [/^table.insert$/, hasAtMost(2)],
  [/^table.remove$/, hasAtMost(1)],
  [/^(cjson.decode|redis.error_reply)$/, (lua) => lua.isText(1) && lua.view(1).length <= MAX_JSON_BYTES],
];

export class Budget {
  isExceeded = false;
  /** No hook interrupts the conversion of a script's result, and a few tables can stand for a huge one. */
  readonly replyBytes = 2048;
  readonly #nowMs: () => number;
  #untilMs = Infinity;
  #stepsPerScript = 0;
  #stepsLeft = 0;
  #maxKib = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The scripts of a run share its time. */
  beginRun(ms: number, stepsPerScript: number): void {
    this.isExceeded = false;
    this.#untilMs = this.#nowMs() + ms;
    this.#stepsPerScript = stepsPerScript;
  }

  /** The collector pauses, so that freed garbage hides no new string. */
  beginScript(lua: LuaStack): void {
    lua.collector("stop");
    this.#stepsLeft = this.#stepsPerScript;
    this.#maxKib = lua.collector("kibibytes") + SCRIPT_KIB;
  }

  /** False if the budget is exceeded, or is from now on, because the time is over or the next step is not short. */
  allows(isShort: boolean): boolean {
    this.isExceeded ||= !isShort || this.#nowMs() > this.#untilMs;
    return !this.isExceeded;
  }

  /** Call it while the libraries can still be changed. */
  guardLibraries(state: LuaStack): void {
    state.copy(GLOBALS);
    const paths = functionsIn(state, "").filter((path) => !ALWAYS_SHORT.test(path));
    state.pop();
    for (const path of paths) {
      const isShort = SHORT_IF.find(([pattern]) => pattern.test(path))?.[1];
      if (isShort === undefined) state.override(path, () => this.#stop);
      else state.override(path, (original) => (lua) => (isShort(lua) ? original(lua) : this.#stop(lua)));
    }
  }

  /** Call it when the sandbox is complete. */
  watch(lua: LuaStack): void {
    lua.confine(HEAP_BYTES, () => (this.isExceeded = true));
    lua.setHook(() => {
      const isWithin = --this.#stepsLeft >= 0 && !this.isExceeded && lua.collector("kibibytes") <= this.#maxKib;
      return isWithin && (this.#stepsLeft % CLOCK_STEPS > 0 || this.allows(true)) ? 0 : this.#stop(lua);
    });
  }

  readonly #stop = (lua: LuaStack): never => {
    this.isExceeded = true;
    lua.pushNil();
    return lua.raise();
  };
}

/** The names of the functions in the table on top, and for the globals also of those in their libraries. */
function functionsIn(lua: LuaStack, prefix: string): string[] {
  const paths: string[] = [];
  for (lua.pushNil(); lua.next();) {
    const name = lua.toText(-2);
    if (lua.typeOf(-1) === "function") paths.push(prefix + name);
    else if (lua.typeOf(-1) === "table" && prefix === "" && name !== "_G") paths.push(...functionsIn(lua, `${name}.`));
    lua.pop();
  }
  return paths;
}
