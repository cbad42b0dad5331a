/**
 * `cjson.decode`. As in Redis, it accepts more than JSON: any byte but zero in strings, and every number that C's strtod
 * reads. A zero byte ends the text. Values are built directly in Lua's memory, which is their only limit.
 */
import type { LuaStack } from "./stack.ts";
import { StringBuilder } from "./string-builder.ts";

interface DecoderSettings {
  readonly decodeDepth: number;
  /** Accepts the numbers that begin like NOT_JSON. */
  readonly decodesInvalid: boolean;
}

/** The names by which errors call these characters. */
const MARKS: Readonly<Record<string, string>> = {
  "{": "T_OBJ_BEGIN",
  "}": "T_OBJ_END",
  "[": "T_ARR_BEGIN",
  "]": "T_ARR_END",
  ":": "T_COLON",
  ",": "T_COMMA",
  "\0": "T_END",
};
const ESCAPED: Readonly<Record<string, string>> = {
  ...{ '"': '"', "\\": "\\", "/": "/" },
  ...{ b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" },
};

const PLAIN = /[^"\\\0]*/y;
/** A surrogate pair, or a code that is no surrogate. */
const UNICODE = /\\u([dD][89abAB][\da-fA-F]{2})\\u([dD][c-fC-F][\da-fA-F]{2})|\\u(?![dD][89a-fA-F])([\da-fA-F]{4})/y;
const DECIMAL = /[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?/iy;
const NOT_DECIMAL = /[+-]?(?:0x(?:[\da-f]+\.?[\da-f]*|\.[\da-f]+)(?:p[+-]?\d+)?|inf(?:inity)?|nan(?:\(\w*\))?)/iy;
const NOT_JSON = /\+|-?(?:0[x\d]|inf|nan)/iy;

export class JsonDecoder {
  readonly #lua: LuaStack;
  readonly #settings: DecoderSettings;
  readonly #text: string;
  readonly #address: number;
  #at = 0;

  /** The text is the first argument. */
  constructor(lua: LuaStack, settings: DecoderSettings) {
    this.#lua = lua;
    this.#settings = settings;
    this.#text = lua.toText(1);
    this.#address = lua.addressOf(1);
  }

  decode(): 1 {
    if (this.#text.length >= 2 && this.#text.lastIndexOf("\0", 1) >= 0) {
      this.#lua.fail("JSON parser does not support UTF-16 or UTF-32");
    }
    this.#value(1);
    this.#expect("\0", "the end");
    return 1;
  }

  /** Skips white space, and returns the next character. */
  #peek(): string {
    for (; this.#at < this.#text.length; this.#at++) {
      const next = this.#text.charAt(this.#at);
      if (next !== " " && next !== "\n" && next !== "\t" && next !== "\r") return next;
    }
    return "\0";
  }

  #takes(mark: string): boolean {
    if (this.#peek() !== mark) return false;
    this.#at++;
    return true;
  }

  #takesWord(word: string): boolean {
    if (!this.#text.startsWith(word, this.#at)) return false;
    this.#at += word.length;
    return true;
  }

  /** The end of the match that begins here; -1: there is none. */
  #endOf(pattern: RegExp): number {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text) ? pattern.lastIndex : -1;
  }

  #expect(mark: string, expected: string): void {
    if (!this.#takes(mark)) this.#unexpected(expected);
  }

  #unexpected(expected: string): never {
    const at = this.#at;
    this.#scalar(expected);
    const type = this.#lua.typeOf(-1);
    this.#at = at;
    return this.#fail(expected, type === "userdata" ? "T_NULL" : `T_${type.toUpperCase()}`);
  }

  #fail(expected: string, found: string): never {
    return this.#lua.fail(`Expected ${expected} but found ${found} at character ${this.#at + 1}`);
  }

  #value(depth: number): void {
    const first = this.#peek();
    if (first !== "{" && first !== "[") {
      this.#scalar("value");
      return;
    }
    this.#at++;
    if (depth > this.#settings.decodeDepth || !this.#lua.hasSpace(3)) {
      this.#lua.fail(`Found too many nested data structures (${depth}) at character ${this.#at}`);
    }
    this.#lua.pushTable();
    if (first === "{") this.#fields(depth);
    else this.#items(depth);
  }

  #fields(depth: number): void {
    if (this.#takes("}")) return;
    do {
      if (this.#peek() !== '"') this.#unexpected("object key string");
      this.#string("object key string");
      this.#expect(":", "colon");
      this.#value(depth + 1);
      this.#lua.setPair();
    } while (this.#takes(","));
    this.#expect("}", "comma or object end");
  }

  #items(depth: number): void {
    if (this.#takes("]")) return;
    let count = 0;
    do {
      this.#value(depth + 1);
      this.#lua.setItem(++count);
    } while (this.#takes(","));
    this.#expect("]", "comma or array end");
  }

  #scalar(expected: string): void {
    const first = this.#peek();
    if (first === '"') this.#string(expected);
    else if (first === "-" || (first >= "0" && first <= "9")) this.#number(expected);
    else if (this.#takesWord("true") || this.#takesWord("false")) this.#lua.pushBoolean(first === "t");
    else if (this.#takesWord("null")) this.#lua.pushNull();
    else if (this.#settings.decodesInvalid && this.#endOf(NOT_JSON) >= 0) this.#number(expected);
    else this.#fail(expected, MARKS[first] ?? "invalid token");
  }

  #number(expected: string): void {
    const lua = this.#lua;
    const unusualEnd = this.#endOf(NOT_DECIMAL);
    const end = unusualEnd < 0 ? this.#endOf(DECIMAL) : unusualEnd;
    if (end < 0 || (!this.#settings.decodesInvalid && this.#endOf(NOT_JSON) >= 0))
      this.#fail(expected, "invalid number");
    if (unusualEnd < 0) lua.pushNumber(Number(this.#text.slice(this.#at, end)));
    else {
      lua.pushPart(this.#address + this.#at, end - this.#at);
      const value = lua.toNumber(-1);
      lua.pop();
      lua.pushNumber(value);
    }
    this.#at = end;
  }

  #string(expected: string): void {
    const text = this.#text;
    const from = ++this.#at;
    const end = this.#endOf(PLAIN);
    if (text[end] === '"') {
      this.#lua.pushPart(this.#address + from, end - from);
      this.#at = end + 1;
      return;
    }
    const out = new StringBuilder(this.#lua);
    for (let next = text[from]; next !== '"'; next = text[this.#at]) {
      if (next === undefined || next === "\0") this.#fail(expected, "unexpected end of string");
      if (next === "\\") this.#escape(out, expected);
      else out.byte(text.charCodeAt(this.#at++));
    }
    this.#at++;
    out.push();
  }

  #escape(out: StringBuilder, expected: string): void {
    const letter = this.#text.charAt(this.#at + 1);
    if (letter !== "u") {
      out.text(ESCAPED[letter] ?? this.#fail(expected, "invalid escape code"));
      this.#at += 2;
      return;
    }
    UNICODE.lastIndex = this.#at;
    const [whole, high, low, single] = UNICODE.exec(this.#text) ?? this.#fail(expected, "invalid unicode escape code");
    out.bytes(Buffer.from(unitOf(high) + unitOf(low) + unitOf(single), "utf8"));
    this.#at += whole.length;
  }
}

function unitOf(hex: string | undefined): string {
  return hex === undefined ? "" : String.fromCharCode(Number.parseInt(hex, 16));
}
