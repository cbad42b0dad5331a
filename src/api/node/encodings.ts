/** How the values of a view become bytes. */
import type { Bytes } from "../../kv/bytes.js";

/** `decode` throws if the bytes are no such value. */
export interface Encoding<Value> {
  readonly encode: (value: Value) => Bytes;
  readonly decode: (bytes: Uint8Array) => Value;
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const TEXT: Encoding<string> = {
  encode: (text) => {
    if (typeof text === "string") return text;
    throw new TypeError(`a view takes text here, not ${typeof text}`);
  },
  decode: (bytes) => UTF8.decode(bytes),
};

const JSON_TEXT: Encoding<unknown> = {
  encode: (value) => {
    const text: unknown = JSON.stringify(value);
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
