/** Decodes a configuration file. YAML allows UTF-8 and UTF-16, with or without a byte-order mark. */
import type { ConfigProblem } from "./config-error.ts";

/** Decodes the bytes, or returns the reason why that is impossible. */
export function decodeText(bytes: Uint8Array): { readonly text: string } | { readonly problem: string } {
  const encoding = encodingOf(bytes);
  if (encoding === "utf-32") return { problem: "is encoded as UTF-32; save it as UTF-8" };
  try {
    return { text: new TextDecoder(encoding, { fatal: true }).decode(bytes) };
  } catch {
    return { problem: `is not text in ${encoding.toUpperCase()}; save it as UTF-8` };
  }
}

/**
 * Detects the encoding by the byte-order mark. Without one, the zero bytes beside the first character show the
 * encoding, because that character is ASCII (YAML 1.2, section 5.2).
 */
function encodingOf([a = 1, b = 1, c = 1, d = 1]: Uint8Array): string {
  if ((a === 0 && b === 0) || (b === 0 && c === 0 && d === 0) || (a === 0xff && b === 0xfe && c === 0 && d === 0)) {
    return "utf-32";
  }
  if ((a === 0xff && b === 0xfe) || b === 0) return "utf-16le";
  if ((a === 0xfe && b === 0xff) || a === 0) return "utf-16be";
  return "utf-8";
}

/**
 * Characters that look like a space, but are not one in YAML. They often come with text copied from web pages and
 * chats.
 */
const SPACE_LIKE = /[\u00a0\u2000-\u200b\u202f\u205f\u3000]/u;

/** Finds SPACE_LIKE characters outside of comments. If a file is invalid, they are the likely reason. */
export function falseSpaces(text: string, name: string): readonly ConfigProblem[] {
  return text.split("\n").flatMap((line, index) => {
    const column = line.replace(/(^|\s)#.*$/, "").search(SPACE_LIKE);
    if (column < 0) return [];
    const code = line.charCodeAt(column).toString(16).toUpperCase().padStart(4, "0");
    const message = `contains a character that looks like a space (U+${code}${code === "00A0" ? ", a no-break space" : ""}); type an ordinary space`;
    return [{ where: `${name}:${index + 1}:${column + 1}`, key: "", message }];
  });
}
