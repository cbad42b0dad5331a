/** Names of users and keys, which have one character per byte, as text for people and for Prometheus. */
import { isUtf8 } from "node:buffer";

/** These would move the cursor of a terminal, or reorder the text behind them. */
const CONTROLS = /[\p{Cc}\u202a-\u202e\u2066-\u2069]/u;

function textUnless(escaped: RegExp, latin1: string): string {
  const bytes = Buffer.from(latin1, "latin1");
  if (isUtf8(bytes) && !escaped.test(bytes.toString())) return bytes.toString();
  return latin1.replaceAll(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Text stays as it is. In any other name, `\xff` stands for a byte. */
export function readableName(latin1: string): string {
  return textUnless(CONTROLS, latin1);
}

/** Different names give different labels, because Prometheus refuses a page with two equal series. */
export function labelOf(latin1: string): string {
  return textUnless(/[\p{C}\\]/u, latin1);
}
