/** Libraries of functions as Redis writes them: their first line, their entry in an RDB file, and FUNCTION DUMP. */
import { splitInline } from "../resp/inline.ts";
import { DamagedRdb } from "./bytes.ts";
import { openPayload, payloadOf, rdbString } from "./payload.ts";
import { VERSIONS } from "./writer.ts";

export const LIBRARY_OPCODE = 245;
export const BAD_NAME =
  "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";
/** The first line is parsed up to this length. */
const MAX_LINE_BYTES = 64 << 10;

export interface Refused {
  readonly error: string;
}

/** From a first line such as `#!lua name=mine`. */
export function libraryNameOf(code: string): string | Refused {
  if (!code.startsWith("#!")) return { error: "ERR Missing library metadata" };
  const end = code.indexOf("\n");
  const words = end < 0 || end > MAX_LINE_BYTES ? null : splitInline(Buffer.from(code.slice(0, end), "latin1"), 0, end);
  if (words === null) return { error: "ERR Invalid library metadata" };
  const [engine = "", ...options] = words.map((word) => word.toString("latin1"));
  let name: string | null = null;
  for (const option of options) {
    if (!/^name=/i.test(option)) return { error: `ERR Invalid metadata value given: ${option}` };
    if (name !== null) return { error: "ERR Invalid metadata value, name argument was given multiple times" };
    name = option.slice("name=".length);
  }
  if (name === null) return { error: "ERR Library name was not given" };
  if (!/^\w+$/.test(name)) return { error: `ERR ${BAD_NAME}` };
  return engine.toLowerCase() === "#!lua" ? name : { error: `ERR Engine '${engine.slice(2)}' not found` };
}

export function libraryEntry(code: string): string {
  return String.fromCharCode(LIBRARY_OPCODE) + rdbString(code);
}

export function dumpOfLibraries(codes: readonly string[]): Buffer {
  return payloadOf(codes.map(libraryEntry).join(""), VERSIONS.functions);
}

export function librariesOfDump(payload: Uint8Array): readonly string[] | Refused {
  const body = openPayload(payload)?.body;
  if (body === undefined) return { error: "ERR DUMP payload version or checksum are wrong" };
  const codes: string[] = [];
  try {
    while (body.remaining > 0) {
      if (body.u8() !== LIBRARY_OPCODE) return { error: "ERR given type is not a function" };
      codes.push(body.text());
    }
    return codes;
  } catch (error) {
    if (error instanceof DamagedRdb) return { error: "ERR Failed loading library payload" };
    throw error;
  }
}
