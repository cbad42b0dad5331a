/**
 * Makes the globals and the libraries read-only, so that scripts can share a state. Lua has no read-only tables. So
 * scripts get *views*: empty tables whose metatable reads from the real table and refuses writes. The functions that
 * ignore metatables are replaced by ones that know the views.
 */
import { assert } from "../../../base/assert.ts";
import { GLOBALS, type LuaFunction, type LuaStack, REGISTRY } from "./stack.ts";

const READ_ONLY = "Attempt to modify a readonly table";

/** Returns the view of the globals. `remember` gets each view with its table. */
const MAKE_VIEWS = `
local remember, refuse, missing = ...
local function view(real)
  local shown = setmetatable({}, { __index = real, __newindex = refuse })
  remember(shown, real)
  return shown
end
local globals = _G
for name, value in pairs(globals) do
  if type(value) == "table" then globals[name] = view(value) end
end
getmetatable("").__metatable = view({ __index = string })
setmetatable(globals, { __index = missing, __metatable = view({ __index = missing }) })
return _G
`;

/** None of them hands its first argument to the script. */
const READERS = ["next", "rawget", "getmetatable", "table.foreach"];
/** `table.remove` and `table.sort` write nothing to an empty table. */
const WRITERS = ["rawset", "setmetatable", "table.insert"];

function missingGlobal(lua: LuaStack): never {
  if (!lua.isText(2)) lua.fail("Second argument to luaProtectedTableError must be a string or number");
  return lua.fail(`Script attempted to access nonexistent global variable '${lua.toCText(2)}'`);
}

export function makeReadOnly(state: LuaStack): void {
  /** The identities of the views. The registry has each real table under the identity of its view. */
  const views = new Set<number>();
  const remember: LuaFunction = (lua) => {
    views.add(lua.identity(1));
    lua.setItem(lua.identity(1), REGISTRY);
    return 0;
  };
  const forViews = (path: string, instead: (lua: LuaStack, original: LuaFunction) => number): void =>
    state.override(path, (original) => (lua) => (views.has(lua.identity(1)) ? instead(lua, original) : original(lua)));
  for (const path of READERS) forViews(path, readReal);
  for (const path of WRITERS) forViews(path, refuseWrite);
  forViews("pairs", pairsOfView);
  state.load(Buffer.from(MAKE_VIEWS), "=views");
  for (const fn of [remember, (lua: LuaStack) => lua.fail(READ_ONLY), missingGlobal]) state.pushFunction(fn);
  const isDone = state.call(3, 1);
  assert(isDone, "the views can be made");
  state.replace(GLOBALS);
}

/** Pushes the table behind the view of the globals. */
export function pushRealGlobals(lua: LuaStack): void {
  lua.getItem(lua.identity(GLOBALS), REGISTRY);
}

function readReal(lua: LuaStack, original: LuaFunction): number {
  lua.getItem(lua.identity(1), REGISTRY);
  lua.replace(1);
  return original(lua);
}

function refuseWrite(lua: LuaStack): never {
  lua.pushText(READ_ONLY);
  return lua.raise();
}

function pairsOfView(lua: LuaStack): number {
  pushRealGlobals(lua);
  lua.getField("next");
  lua.copy(1);
  lua.pushNil();
  return 3;
}
