/**
 * Notices whether a call has changed anything that its function can reach: the variables and tables of its library. While
 * nothing has changed, the library is as good as new, and need not run again (C6). A call that changes it is refused (C51).
 *
 * Lua has no barrier for writes to tables, and a walk over a large one would cost as much as making it. So tables are
 * compared as bytes, by the layout of Lua 5.1 in WebAssembly. Bytes that differ without a change cost a new run, which shows that.
 */
import { ownCopy } from "../../../buffers/kept-buffers.ts";
import type { LuaStack } from "./stack.ts";

/**
 * Returns a function of a callback. Its results are a function that compares all variables, and the list of all tables. It has
 * none if the callback can reach state of another kind. The comparing function keeps all values alive, so that no new value
 * gets the address of an old one.
 */
export const WATCH_STATE = `
local getinfo, getupvalue, next, type, rawequal = debug.getinfo, debug.getupvalue, next, type, rawequal
return function(callback)
  local values, seen, tables, owners, indexes, olds = {}, {}, {}, {}, {}, {}
  local function reach(value)
    local kind = type(value)
    if kind ~= "nil" and kind ~= "number" and kind ~= "boolean" and not seen[value] then
      seen[value], values[#values + 1] = true, value
    end
  end
  reach(callback)
  local at = 1
  while values[at] do
    local value, kind = values[at], type(values[at])
    if kind == "table" then
      tables[#tables + 1] = value
      for key, item in next, value do reach(key) reach(item) end
    elseif kind == "function" then
      local info = getinfo(value, "Su")
      if info.what == "C" and info.nups > 0 then return end
      for index = 1, info.nups do
        local count, _, old = #owners + 1, getupvalue(value, index)
        owners[count], indexes[count], olds[count] = value, index, old
        reach(old)
      end
    elseif kind ~= "string" then return end
    at = at + 1
  end
  return function()
    for count = 1, #owners do
      local old, _, now = olds[count], getupvalue(owners[count], indexes[count])
      if not rawequal(now, old) or (now == 0 and 1 / now ~= 1 / old) then return false end
    end
    return seen ~= nil
  end, tables
end
`;

/**
 * Returns a function of two registrations of one library, which tells whether all that they reach is alike. Keys that are
 * tables or functions have no counterpart, so those are only counted.
 */
export const COMPARE_STATE = `
local getinfo, getupvalue, getmetatable = debug.getinfo, debug.getupvalue, debug.getmetatable
local next, type, rawequal, rawget = next, type, rawequal, rawget
return function(used, fresh)
  local lefts, rights, partners = { used }, { fresh }, { [used] = fresh }
  local function pair(left, right)
    local kind = type(left)
    if kind ~= type(right) then return false end
    if kind == "number" then return (left == right and 1 / left == 1 / right) or (left ~= left and right ~= right) end
    if rawequal(left, right) then return true end
    if kind ~= "table" and kind ~= "function" then return false end
    if partners[left] == nil then partners[left], lefts[#lefts + 1], rights[#rights + 1] = right, left, right end
    return rawequal(partners[left], right)
  end
  local at = 1
  while lefts[at] do
    local left, right = lefts[at], rights[at]
    if type(left) == "table" then
      local surplus = 0
      for key, value in next, left do
        surplus = surplus + 1
        if type(key) ~= "table" and type(key) ~= "function" and not pair(value, rawget(right, key)) then return false end
      end
      for _ in next, right do surplus = surplus - 1 end
      if surplus ~= 0 or (getmetatable(left) == nil) ~= (getmetatable(right) == nil) then return false end
    else
      local one, other = getinfo(left, "Su"), getinfo(right, "Su")
      if one.what == "C" or one.linedefined ~= other.linedefined or one.nups ~= other.nups then return false end
      for index = 1, one.nups do
        local _, value = getupvalue(left, index)
        local _, counterpart = getupvalue(right, index)
        if not pair(value, counterpart) then return false end
      end
    end
    at = at + 1
  end
  return true
end
`;

// Offsets in Lua's struct Table. The bytes from SIZE_LOG to END_OF_PARTS name its metatable and its two parts.
const [SIZE_LOG, ARRAY, NODES, END_OF_PARTS, ARRAY_SIZE] = [7, 12, 16, 20, 28];
const [VALUE_BYTES, NODE_BYTES] = [16, 32];
/** Shorter pieces are compared without a call into C++. */
const SHORT_BYTES = 128;

/** The bytes of some tables at one moment. */
export class TableImages {
  byteLength = 0;
  readonly #pieces: { readonly at: number; readonly bytes: Buffer }[] = [];

  /** Takes the tables of the list on top of the stack. */
  constructor(lua: LuaStack) {
    for (let item = 1; ; item++) {
      lua.getItem(item);
      const table = lua.typeOf(-1) === "table" ? lua.identity(-1) : 0;
      lua.pop();
      if (table === 0) return;
      const { memory } = lua;
      const keep = (at: number, length: number): void => {
        this.byteLength += length;
        if (length > 0) this.#pieces.push({ at, bytes: ownCopy(memory.subarray(at, at + length)) });
      };
      keep(table + SIZE_LOG, END_OF_PARTS - SIZE_LOG);
      keep(table + ARRAY_SIZE, 4);
      keep(memory.readUInt32LE(table + ARRAY), memory.readUInt32LE(table + ARRAY_SIZE) * VALUE_BYTES);
      keep(memory.readUInt32LE(table + NODES), NODE_BYTES << memory.readUInt8(table + SIZE_LOG));
    }
  }

  areUnchanged({ memory }: LuaStack): boolean {
    return this.#pieces.every(({ at, bytes }) => {
      if (bytes.length > SHORT_BYTES) return bytes.compare(memory, at, at + bytes.length) === 0;
      for (let offset = 0; offset < bytes.length; offset++) if (bytes[offset] !== memory[at + offset]) return false;
      return true;
    });
  }
}
