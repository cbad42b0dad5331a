/** The library `cjson` and its settings. `cjson.new` makes a copy of the library with settings of its own. */
import { LUA_DIGITS } from "./c-numbers.ts";
import { JsonDecoder } from "./json-decoder.ts";
import { JsonEncoder } from "./json-encoder.ts";
import { type LuaFunction, type LuaStack, UPVALUE } from "./stack.ts";

const MAX_INT = 2 ** 31 - 1;

class JsonSettings {
  sparseAsObject = false;
  sparseRatio = 2;
  sparseFrom = 10;
  encodeDepth = 1000;
  decodeDepth = 1000;
  digits = LUA_DIGITS;
  /** Has no effect. */
  keepsBuffer = true;
  encodesInvalid: boolean | "null" = false;
  decodesInvalid = true;
}

type NameOf<Value> = {
  [Name in keyof JsonSettings]: Value extends JsonSettings[Name] ? Name : never;
}[keyof JsonSettings];

/** Takes a setting from the argument `index`, unless that is nil, and pushes the setting. */
type Option = (lua: LuaStack, index: number, settings: JsonSettings) => void;

function integer(name: NameOf<number>, min: number, max = MAX_INT): Option {
  return (lua, index, settings) => {
    const value = lua.intArgument(index, settings[name]);
    if (value < min || value > max) lua.badArgument(1, `expected integer between ${min} and ${max}`);
    settings[name] = value;
    lua.pushNumber(value);
  };
}

function choice(name: NameOf<boolean>): Option {
  return (lua, index, settings) => {
    const type = lua.typeOf(index);
    if (type === "boolean") settings[name] = lua.toBoolean(index);
    else if (type !== "nil") {
      const word = lua.toCText(index);
      if (word === "on" || word === "off") settings[name] = word === "on";
      else if (word === "null" && name === "encodesInvalid") settings[name] = word;
      else lua.badArgument(index, `invalid option '${word}'`);
    }
    const value = settings[name];
    if (value === "null") lua.pushText(value);
    else lua.pushBoolean(value);
  };
}

export class Cjson {
  /** By the number of the copy, which is the upvalue of its functions. The global `cjson` has the number 0. */
  readonly #settings: JsonSettings[] = [];
  #copies = 0;

  readonly #functions: Readonly<Record<string, LuaFunction>> = {
    encode: (lua) => new JsonEncoder(lua, this.#forOneArgument(lua)).encode(),
    decode: (lua) => new JsonDecoder(lua, this.#forOneArgument(lua)).decode(),
    encode_sparse_array: this.#setter(choice("sparseAsObject"), integer("sparseRatio", 0), integer("sparseFrom", 0)),
    encode_max_depth: this.#setter(integer("encodeDepth", 1)),
    decode_max_depth: this.#setter(integer("decodeDepth", 1)),
    encode_number_precision: this.#setter(integer("digits", 1, LUA_DIGITS)),
    encode_keep_buffer: this.#setter(choice("keepsBuffer")),
    encode_invalid_numbers: this.#setter(choice("encodesInvalid")),
    decode_invalid_numbers: this.#setter(choice("decodesInvalid")),
    new: (lua) => this.push(lua, ++this.#copies),
  };

  /** Pushes the library. */
  push(lua: LuaStack, copy = 0): 1 {
    lua.pushTable();
    for (const [name, fn] of Object.entries(this.#functions)) {
      lua.pushNumber(copy);
      lua.pushFunction(fn, 1);
      lua.setField(name);
    }
    lua.pushNull();
    lua.setField("null");
    lua.setFields({ _NAME: "cjson", _VERSION: "2.1.0" });
    return 1;
  }

  /** Forgets the settings of a script. */
  reset(): void {
    this.#settings.length = 0;
    this.#copies = 0;
  }

  #settingsOf(lua: LuaStack): JsonSettings {
    return (this.#settings[lua.toNumber(UPVALUE)] ??= new JsonSettings());
  }

  #forOneArgument(lua: LuaStack): JsonSettings {
    if (lua.top() !== 1) lua.badArgument(1, "expected 1 argument");
    return this.#settingsOf(lua);
  }

  #setter(...options: readonly Option[]): LuaFunction {
    return (lua) => {
      if (lua.top() > options.length) lua.badArgument(options.length + 1, "found too many arguments");
      lua.setTop(options.length);
      for (const [index, option] of options.entries()) option(lua, index + 1, this.#settingsOf(lua));
      return options.length;
    };
  }
}
