/** Makes the functions of a library in the sandbox. */
import type { Keyspace } from "../../values/keyspace.ts";
import { codeKey, type FunctionFacts, librariesByFunction, librariesIn } from "../../values/libraries.ts";
import { NO_FUNCTION, type ScriptCall } from "../calls/script-call.ts";
import type { Refused } from "../rdb/libraries.ts";
import type { Sandbox } from "./lua/sandbox.ts";
import type { LuaStack } from "./lua/stack.ts";
import { takeText } from "./lua-values.ts";

const NEWLINE = 0x0a;

/** The first line is left empty, so that errors name the right line. */
function register(sandbox: Sandbox, code: Uint8Array, call?: { name: string; sha: string }): Refused | null {
  const [text, { lua }] = [code.subarray(code.indexOf(NEWLINE)), sandbox];
  const end = call === undefined ? sandbox.register(null, text) : sandbox.registerFor(call.name, call.sha, text);
  if (end === "registered") return null;
  const reason = lua.typeOf(-1) === "table" ? (takeText(lua, "err") ?? "unknown error") : lua.toCText(-1);
  return { error: `ERR Error ${end === "failed" ? "registering functions" : "compiling function"}: ${reason}` };
}

function factsOnTop(lua: LuaStack): FunctionFacts {
  const flags = (takeText(lua, "flags") ?? "").split(" ").filter(Boolean);
  return { name: takeText(lua, "name") ?? "", description: takeText(lua, "description"), flags };
}

export function checkLibrary(sandbox: Sandbox, code: Uint8Array): readonly FunctionFacts[] | Refused {
  const [refused, { lua }] = [register(sandbox, code), sandbox];
  if (refused !== null) return refused;
  const all: FunctionFacts[] = [];
  lua.getItem(1);
  while (lua.typeOf(-1) === "table") {
    all.push(factsOnTop(lua));
    lua.pop();
    lua.getItem(all.length + 1);
  }
  lua.pop(2);
  return all;
}

export function pushFunction(
  sandbox: Sandbox,
  name: string,
  call: ScriptCall,
  keyspace: Keyspace,
): FunctionFacts | Refused {
  const { lua } = sandbox;
  const stored = call.text.length > 0 ? undefined : librariesByFunction(librariesIn(keyspace)).get(name.toLowerCase());
  const code = (stored && keyspace.string(codeKey(stored))) ?? call.text;
  const refused =
    code.length === 0
      ? { error: NO_FUNCTION }
      : register(sandbox, code, { name: name.toLowerCase(), sha: (stored ?? call).sha });
  if (refused !== null || lua.getField(name.toLowerCase()) !== "table") return refused ?? { error: NO_FUNCTION };
  const facts = factsOnTop(lua);
  lua.getField("callback");
  return facts;
}
