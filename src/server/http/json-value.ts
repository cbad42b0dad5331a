/** The JSON form of a value: `{ "value": "...", "encoding": "utf-8" or "base64" }`. */
import { badRequest, type HttpError } from "./http-error.js";

export const JSON_TYPE = "application/json";

/**
 * Returns whether a Content-Type is JSON. Media types are case-insensitive and can have parameters (RFC 9110 section
 * 8.3.1).
 */
export function isJson(contentType: string | undefined): boolean {
  return /^\s*application\/json\s*(?:;|$)/i.test(contentType ?? "");
}

/** Uses text if the bytes are valid UTF-8, else base64. */
export function encodeValue(bytes: Uint8Array): { readonly value: string; readonly encoding: "utf-8" | "base64" } {
  try {
    return { value: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes), encoding: "utf-8" };
  } catch {
    return { value: Buffer.from(bytes).toString("base64"), encoding: "base64" };
  }
}

/** The default encoding is UTF-8. Throws an HttpError. */
export function decodeValue(body: Buffer): Buffer {
  const { value, encoding = "utf-8", ...others } = fieldsOf(body);
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw wrong(`there is no field ${JSON.stringify(unknown.slice(0, 64))}`);
  if (typeof value !== "string") throw wrong('"value" must be a string');
  if (encoding !== "utf-8" && encoding !== "base64") throw wrong('"encoding" must be "utf-8" or "base64"');
  const bytes = Buffer.from(value, encoding);
  // Encoding the bytes again detects invalid input: half of a surrogate pair, or base64 without its padding, which may
  // have been truncated.
  if (bytes.toString(encoding) !== value) throw wrong(`"value" is not valid ${encoding}`);
  return bytes;
}

function fieldsOf(body: Buffer): Record<string, unknown> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    throw wrong("it is not JSON");
  }
  if (typeof parsed !== "object" || parsed === null) throw wrong('it must be an object with "value"');
  return parsed as Record<string, unknown>; // an array has no "value", so it is rejected later
}

function wrong(reason: string): HttpError {
  return badRequest(`the body cannot be stored as a value: ${reason}`);
}
