/** `cjson.encode`. Bytes above 127 are copied, so every string can be encoded, and UTF-8 stays as it is. */
import { generalText } from "./c-numbers.ts";
import type { LuaStack } from "./stack.ts";
import { StringBuilder } from "./string-builder.ts";

interface EncoderSettings {
  /** An array is sparse if it is longer than `sparseFrom`, and than `sparseRatio` times its items. Ratio 0: never. */
  readonly sparseRatio: number;
  readonly sparseFrom: number;
  /** False: a sparse array is an error. */
  readonly sparseAsObject: boolean;
  readonly encodeDepth: number;
  readonly digits: number;
  /** For NaN and infinity. False: they are an error. */
  readonly encodesInvalid: boolean | "null";
}

const QUOTE = 0x22;

/** By byte; empty if the byte stands for itself. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x2f) return "\\/";
  if (byte === 0x7f) return "\\u007f";
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? escaped : "";
});

export class JsonEncoder {
  readonly #lua: LuaStack;
  readonly #settings: EncoderSettings;
  readonly #out: StringBuilder;

  constructor(lua: LuaStack, settings: EncoderSettings) {
    this.#lua = lua;
    this.#settings = settings;
    this.#out = new StringBuilder(lua);
  }

  /** Replaces the value on top of the stack by its JSON. */
  encode(): 1 {
    this.#value(1);
    return this.#out.push();
  }

  /** Writes and pops the value on top. */
  #value(depth: number): void {
    const lua = this.#lua;
    const type = lua.typeOf(-1);
    if (type === "string") this.#string(lua.view(-1));
    else if (type === "number") this.#out.text(this.#numberText(lua.toNumber(-1)));
    else if (type === "table") this.#table(depth);
    else if (type === "boolean") this.#out.text(String(lua.toBoolean(-1)));
    else if (type === "nil" || type === "userdata") this.#out.text("null");
    else lua.fail(`Cannot serialise ${type}: type not supported`);
    lua.pop();
  }

  #string(bytes: Uint8Array): void {
    const out = this.#out;
    out.byte(QUOTE);
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] ?? 0;
      const escaped = ESCAPES[byte] ?? "";
      if (escaped.length === 0) out.byte(byte);
      else out.text(escaped);
    }
    out.byte(QUOTE);
  }

  #numberText(value: number): string {
    const { encodesInvalid, digits } = this.#settings;
    if (Number.isFinite(value) || encodesInvalid === true) return generalText(value, digits);
    return encodesInvalid === "null" ? "null" : this.#lua.fail("Cannot serialise number: must not be NaN or Inf");
  }

  #table(depth: number): void {
    const lua = this.#lua;
    if (depth > this.#settings.encodeDepth || !lua.hasSpace(3))
      lua.fail(`Cannot serialise, excessive nesting (${depth})`);
    const length = this.#arrayLength();
    if (length === 0) {
      this.#object(depth);
      return;
    }
    for (let item = 1; item <= length; item++) {
      this.#out.text(item === 1 ? "[" : ",");
      lua.getItem(item);
      this.#value(depth + 1);
    }
    this.#out.text("]");
  }

  #object(depth: number): void {
    const lua = this.#lua;
    const out = this.#out;
    out.text("{");
    lua.pushNil();
    for (let separator = ""; lua.next(); separator = ",") {
      out.text(separator);
      const type = lua.typeOf(-2);
      if (type === "string") this.#string(lua.view(-2));
      else if (type === "number") out.text(`"${this.#numberText(lua.toNumber(-2))}"`);
      else lua.fail(`Cannot serialise ${type}: table key must be a number or string`);
      out.text(":");
      this.#value(depth + 1);
    }
    out.text("}");
  }

  /** The largest index of the table on top, or 0 if the table becomes an object. */
  #arrayLength(): number {
    const lua = this.#lua;
    const { count, largest } = lua.indexes() ?? { count: 0, largest: 0 };
    const { sparseRatio, sparseFrom, sparseAsObject } = this.#settings;
    if (sparseRatio === 0 || largest <= Math.max(count * sparseRatio, sparseFrom)) return largest;
    return sparseAsObject ? 0 : lua.fail("Cannot serialise table: excessively sparse array");
  }
}
