/** Commands as MONITOR shows them. */
import type { Arguments } from "../resp/stored-arguments.ts";

/** A monitor sees so many arguments of each command, and so many bytes of each argument. */
const SHOWN_ARGUMENTS = 16;
const SHOWN_BYTES = 64;

export function monitorText(args: Arguments): string {
  const words: string[] = [];
  for (let index = 0; index < Math.min(args.argc, SHOWN_ARGUMENTS); index++) words.push(shown(args, index));
  if (args.argc > SHOWN_ARGUMENTS) words.push(`... (${args.argc - SHOWN_ARGUMENTS} more arguments)`);
  return words.join(" ");
}

function shown(args: Arguments, index: number): string {
  const bytes = args.bytes(index);
  let text = "";
  for (const byte of bytes.subarray(0, SHOWN_BYTES)) text += escaped(byte);
  const more = bytes.length - SHOWN_BYTES;
  return more > 0 ? `"${text}..." (${more} more bytes)` : `"${text}"`;
}

const ESCAPES: ReadonlyMap<number, string> = new Map([
  [0x07, "\\a"],
  [0x08, "\\b"],
  [0x09, "\\t"],
  [0x0a, "\\n"],
  [0x0d, "\\r"],
  [0x22, '\\"'],
  [0x5c, "\\\\"],
]);

function escaped(byte: number): string {
  if (byte >= 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x5c) return String.fromCharCode(byte);
  return ESCAPES.get(byte) ?? `\\x${byte.toString(16).padStart(2, "0")}`;
}
