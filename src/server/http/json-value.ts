/** The JSON form of a value: `{ "value": "...", "encoding": "utf-8" or "base64" }`. */
import { isUtf8 } from "node:buffer";
import { badRequest, type HttpError, valueTooLarge } from "./http-error.ts";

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
  const encoding = isUtf8(bytes) ? "utf-8" : "base64";
  return { value: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding), encoding };
}

/** Most characters of a body outside its strings, without white space. A valid body has about ten. */
export const MAX_STRUCTURE_CHARACTERS = 4096;
/** The contents of a string, up to its closing quote or an escape that is not complete yet. */
const CONTENTS = /^(?:[^"\\]+|\\u.{4}|\\[^u])*/s;

/**
 * Decodes a body while it arrives. So memory follows the length of the value, not that of its escapes, and a value that
 * is too long is refused early. This class only separates strings from the structure around them; JSON.parse reads both.
 * Its methods throw an HttpError.
 */
export class JsonValueReader {
  readonly #maxValueBytes: number;
  readonly #decoder = new TextDecoder("utf-8", { fatal: true });
  /** The body, with each string replaced by its index in `#strings`. */
  #structure = "";
  readonly #strings: string[] = [];
  /** The string that has not ended yet, null = none. */
  #open: string | null = null;
  /** An incomplete escape at the end of the last part. */
  #rest = "";
  #stringBytes = 0;

  constructor(maxValueBytes: number) {
    this.#maxValueBytes = maxValueBytes;
  }

  add(part: Uint8Array): void {
    let text = this.#rest + orNotJson(() => this.#decoder.decode(part, { stream: true }));
    for (;;) {
      text = text.slice(this.#open === null ? this.#takeStructure(text) : this.#takeContents(this.#open, text));
      if (!text.startsWith('"')) break;
      text = text.slice(1);
      if (this.#open !== null) this.#structure += `"${this.#strings.push(this.#open) - 1}"`;
      this.#open = this.#open === null ? "" : null;
    }
    this.#rest = text;
  }

  /** Returns the number of characters that it has taken. */
  #takeStructure(text: string): number {
    const quote = text.indexOf('"');
    const length = quote < 0 ? text.length : quote;
    this.#structure = (this.#structure + text.slice(0, length)).replaceAll(/[ \t\r\n]+/g, " ");
    if (this.#structure.length <= MAX_STRUCTURE_CHARACTERS) return length;
    throw wrong(`it has more than ${MAX_STRUCTURE_CHARACTERS} characters outside of strings; "value" must be a string`);
  }

  #takeContents(before: string, text: string): number {
    const [contents = ""] = CONTENTS.exec(text) ?? [];
    const piece = String(orNotJson((): unknown => JSON.parse(`"${contents}"`)));
    // Half of a surrogate pair at either end counts one byte too much.
    this.#stringBytes += Math.max(piece.length, Buffer.byteLength(piece) - 2);
    // The encoding may follow the value, and base64 needs four characters for three bytes.
    const maxValueBytes = this.#maxValueBytes;
    if (this.#stringBytes > (maxValueBytes * 4) / 3 + MAX_STRUCTURE_CHARACTERS) throw valueTooLarge({ maxValueBytes });
    this.#open = before + piece;
    return contents.length;
  }

  /** Returns the value, after the last part. */
  end(): Buffer {
    if (this.#open !== null) throw wrong("it is not JSON");
    const parsed = orNotJson((): unknown => JSON.parse(this.#structure + this.#decoder.decode()));
    if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) {
      throw wrong('it must be an object with "value"');
    }
    const stringAt = (index: string): string => this.#strings[Number(index)] ?? "";
    const fields = Object.entries(parsed).map(
      ([name, field]) => [stringAt(name), typeof field === "string" ? stringAt(field) : null] as const,
    );
    return decodeValue(Object.fromEntries(fields), this.#maxValueBytes);
  }
}

/** The default encoding is UTF-8. A field that is not a string is null. */
function decodeValue(fields: Readonly<Record<string, string | null>>, maxValueBytes: number): Buffer {
  const { value, encoding = "utf-8", ...others } = fields;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw wrong(`there is no field ${JSON.stringify(unknown.slice(0, 64))}`);
  if (typeof value !== "string") throw wrong('"value" must be a string');
  if (encoding !== "utf-8" && encoding !== "base64") throw wrong('"encoding" must be "utf-8" or "base64"');
  if (Buffer.byteLength(value, encoding) > maxValueBytes) throw valueTooLarge({ maxValueBytes });
  const bytes = Buffer.from(value, encoding);
  // Encoding the bytes again detects invalid input: half of a surrogate pair, or base64 without its padding, which may
  // have been truncated.
  if (bytes.toString(encoding) !== value) throw wrong(`"value" is not valid ${encoding}`);
  return bytes;
}

function orNotJson<Result>(read: () => Result): Result {
  try {
    return read();
  } catch {
    throw wrong("it is not JSON");
  }
}

function wrong(reason: string): HttpError {
  return badRequest(`the body cannot be stored as a value: ${reason}`);
}
