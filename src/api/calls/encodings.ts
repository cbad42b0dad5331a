/** How the values of a view become bytes. */
import { isOptions } from "../../config/known-options.ts";
import type { Bytes } from "../../callers/bytes.ts";

/** `decode` throws if the bytes are no such value. */
export interface Encoding<Value> {
  readonly encode: (value: Value) => Bytes;
  readonly decode: (bytes: Buffer) => Value;
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const TEXT: Encoding<string> = {
  encode: (text) => {
    if (typeof text === "string") return text;
    throw new TypeError(`a view takes text here, not ${typeof text}`);
  },
  decode: (bytes) => UTF8.decode(bytes),
};

/** A replacer of JSON.stringify. It gets each part after its `toJSON`, by which a class chooses its own form. */
function refuseLoss(this: object, name: string, part: unknown): unknown {
  const lost = lostKindOf(part, this, name);
  if (lost === null) return part;
  const where = name === "" ? "" : ` at ${JSON.stringify(name.slice(0, 100))}`;
  throw new TypeError(`JSON cannot store ${lost}${where}; convert it, or give the view an \`encoding\` of your own`);
}

/** Null: JSON keeps the part. An undefined property is left out, and so reads as undefined again. */
function lostKindOf(part: unknown, holder: object, name: string): string | null {
  if (part === null) return Reflect.get(holder, name) instanceof Date ? "an invalid Date" : null;
  if (part === undefined) return Array.isArray(holder) ? "undefined in an array" : null;
  if (typeof part === "number") return Number.isFinite(part) ? null : String(part);
  if (typeof part === "string" || typeof part === "boolean" || Array.isArray(part) || isOptions(part)) return null;
  return `a value of the type ${Object.prototype.toString.call(part).slice("[object ".length, -1)}`;
}

const JSON_TEXT: Encoding<unknown> = {
  encode: (value) => {
    const text: unknown = JSON.stringify(value, refuseLoss);
    if (typeof text === "string" && text !== "null") return text;
    throw new TypeError("a view cannot store what JSON makes null or nothing of: null means that a key is absent");
  },
  decode: (bytes): unknown => JSON.parse(UTF8.decode(bytes)),
};

/** The caller vouches for the type of the values. */
export function encodingOf<Value>(given: "text" | "json" | Encoding<Value> | undefined): Encoding<Value> {
  if (given === "text" || given === "json") return (given === "text" ? TEXT : JSON_TEXT) as Encoding<Value>;
  if (typeof given?.encode === "function" && typeof given.decode === "function") return given;
  throw new TypeError('`encoding` is "text", "json", or an object with the functions `encode` and `decode`');
}
