/**
 * Runs the code of a library, which registers its functions. That happens anew after a call may have changed its state, so that
 * no variable of the library carries anything from one run to the next (C6).
 */
import { BAD_NAME } from "../../rdb/libraries.ts";

/** In the order of FUNCTION LIST. */
const FLAGS = "no-writes allow-oom allow-stale no-cluster allow-cross-slot-keys";
/** Instructions of Lua. Unlike a time, this limit is the same at every node. */
const MAX_STEPS = 5_000_000;

/**
 * Returns a function of the compiled library. Its result has a table for each registered function, by number and by its
 * name in lower case. With `isNew`, the library sees no global but `redis` and `server`. One that has passed that uses no other one
 * while it registers, so its functions can later be made with the usual globals.
 */
export const REGISTRATION = `
local globals, setfenv, sethook, setmetatable, pcall = _G, setfenv, debug.sethook, setmetatable, pcall
local type, next, select, error, tostring, rawget = type, next, select, error, tostring, rawget
local find, lower, concat = string.find, string.lower, table.concat
local FLAGS = {}
for flag in string.gmatch("${FLAGS}", "%S+") do FLAGS[#FLAGS + 1], FLAGS[flag] = flag, true end
local SHARED = {
  log = true, LOG_DEBUG = true, LOG_VERBOSE = true, LOG_NOTICE = true, LOG_WARNING = true,
  REDIS_VERSION = true, REDIS_VERSION_NUM = true,
}
local registered

local function refuse(text) error({ err = "ERR " .. text }) end
local function isText(value) return type(value) == "string" or type(value) == "number" end
local function textOf(value, what)
  if not isText(value) then refuse(what .. " to redis.register_function must be a string") end
  return tostring(value)
end
local function functionOf(value, what)
  if type(value) ~= "function" then refuse(what .. " to redis.register_function must be a function") end
  return value
end

local function flagsOf(list)
  if type(list) ~= "table" then
    refuse("flags argument to redis.register_function must be a table representing function flags")
  end
  local given, all, at = {}, {}, 1
  while rawget(list, at) ~= nil do
    if not (isText(list[at]) and FLAGS[lower(list[at])]) then refuse("unknown flag given") end
    given[lower(list[at])], at = true, at + 1
  end
  for number = 1, #FLAGS do if given[FLAGS[number]] then all[#all + 1] = FLAGS[number] end end
  return concat(all, " ")
end

local function byNames(options)
  if type(options) ~= "table" then
    refuse("calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
  end
  local one = {}
  for key, value in next, options do
    if not isText(key) then refuse("named argument key given to redis.register_function is not a string") end
    local option = lower(key)
    if option == "function_name" then one.name = textOf(value, "function_name argument given")
    elseif option == "description" then one.description = textOf(value, "description argument given")
    elseif option == "callback" then one.callback = functionOf(value, "callback argument given")
    elseif option == "flags" then one.flags = flagsOf(value)
    else refuse("unknown argument given to redis.register_function") end
  end
  if not one.name then refuse("redis.register_function must get a function name argument") end
  if not one.callback then refuse("redis.register_function must get a callback argument") end
  return one
end

local function register(...)
  if not registered then refuse("redis.register_function can only be called on FUNCTION LOAD command") end
  local count, first, second = select("#", ...), ...
  if count < 1 or count > 2 then refuse("wrong number of arguments to redis.register_function") end
  local one = count == 1 and byNames(first)
    or { name = textOf(first, "first argument"), callback = functionOf(second, "second argument") }
  if not find(one.name, "^[%w_]+$") then refuse("${BAD_NAME}") end
  if registered[lower(one.name)] then refuse("Function already exists in the library") end
  registered[#registered + 1], registered[lower(one.name)] = one, one
end

local function refuseWrite() error("Attempt to modify a readonly table", 2) end
local function viewOf(valueOf)
  local function index(_, name)
    return valueOf(name) or error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end
  return setmetatable({}, { __index = index, __newindex = refuseWrite, __metatable = false })
end
local function timeOut() refuse("FUNCTION LOAD timeout") end

return function(library, isNew)
  local redis = globals.redis
  local function log(...) if isNew or not registered then redis.log(...) end end
  local early = viewOf(function(name)
    return name == "register_function" and register or name == "log" and log or SHARED[name] and redis[name]
  end)
  if isNew then
    setfenv(library, viewOf(function(name) return (name == "redis" or name == "server") and early end))
    sethook(timeOut, "", ${MAX_STEPS})
  end
  globals.redis, globals.server, globals.KEYS, globals.ARGV, registered = early, early, nil, nil, {}
  local isDone, reason = pcall(library)
  local all = registered
  globals.redis, globals.server, registered = redis, redis, nil
  if isNew then sethook() end
  if not isDone then error(reason, 0) end
  return all
end
`;
