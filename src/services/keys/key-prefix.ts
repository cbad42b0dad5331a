/** Converts between prefixes of keys and glob patterns. */
import { databaseKey } from "../../base/key.js";

/** A pattern can be longer than any key. The start of a prefix is a prefix too. */
const MOST_BYTES = 1024;

/** What all keys of the database that match the pattern begin with, as stored. "" if the pattern has no fixed start. */
export function prefixOfPattern(database: number, pattern: string | null): string {
  if (pattern === null) return "";
  let fixed = "";
  for (let at = 0; at < pattern.length && fixed.length < MOST_BYTES && !"*?[".includes(pattern.charAt(at)); at++) {
    if (pattern[at] === "\\" && at + 1 < pattern.length) at++;
    fixed += pattern.charAt(at);
  }
  return fixed === "" ? "" : databaseKey(database, fixed);
}

/** The pattern for exactly the keys that begin with `prefix`. */
export function patternOfPrefix(prefix: string): string {
  return `${prefix.replace(/[*?[\\]/g, "\\$&")}*`;
}
