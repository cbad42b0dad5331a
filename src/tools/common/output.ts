/**
 * Output of a command: either one JSON line per event, or text. Colours are used only on a terminal that supports them.
 * A closed pipe is not an error.
 */
import { styleText } from "node:util";

export interface Output {
  readonly json: boolean;
  /** Prints an event in JSON mode, and nothing otherwise. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  /** Prints a line of text, and nothing in JSON mode. */
  line(text: string): void;
  bold(text: string): string;
  dim(text: string): string;
}

/** `json`: the value of the option --json. */
export function makeOutput({ json = false }: { readonly json?: boolean }): Output {
  const stream = process.stdout;
  stream.on("error", ignoreClosedPipe);
  process.stderr.on("error", ignoreClosedPipe);
  return {
    json,
    event(event, fields) {
      if (json) stream.write(`${jsonLine({ event, ...fields })}\n`);
    },
    line(text) {
      if (!json) stream.write(`${visible(text)}\n`);
    },
    bold: (text) => styleText("bold", text),
    dim: (text) => styleText("dim", text),
  };
}

/** Control characters, which a terminal can take for commands, and characters that change the direction of text. */
const UNSEEN = /\u001b\[(?:1|2|22)m|[\u0000-\u001f\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/**
 * Text for a terminal. Messages can contain text of users, such as a server's error that repeats a key: its control
 * characters are escaped. Only the codes of `bold` and `dim` stay.
 */
export function visible(text: string): string {
  return text.replaceAll(UNSEEN, (found) => (found.length > 1 ? found : escaped(found)));
}

/** JSON in one line, without characters that a terminal could take for commands. */
export function jsonLine(fields: Readonly<Record<string, unknown>>): string {
  return JSON.stringify(fields).replaceAll(UNSEEN, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

function ignoreClosedPipe(error: Error): void {
  if (!("code" in error) || error.code !== "EPIPE") throw error;
}

/** "1 key", "2 keys". */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Aligns the columns. The last one is not padded. */
export function table(rows: readonly (readonly string[])[]): readonly string[] {
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, column) => {
      widths[column] = Math.max(widths[column] ?? 0, cell.length);
    });
  }
  return rows.map((row) =>
    row.map((cell, column) => (column === row.length - 1 ? cell : cell.padEnd(widths[column] ?? 0))).join("  "),
  );
}
