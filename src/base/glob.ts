/**
 * Glob patterns of Redis: * ? [abc] [^a-z] and backslash. Backtracking to the last star is sufficient, so the time is at
 * most the length of the pattern times that of the text.
 */

/** The characters of patterns that may still be compared. Below 0, a match was given up and has returned false. */
export interface GlobWork {
  steps: number;
}

export function globMatches(pattern: string, text: string, work: GlobWork = { steps: Infinity }): boolean {
  let at = 0;
  let place = 0;
  let starAt = -1;
  let starPlace = 0;
  while (place < text.length) {
    if (--work.steps < 0) return false;
    if (pattern[at] === "*") {
      if (at === pattern.length - 1) return true;
      starAt = at++;
      starPlace = place;
      continue;
    }
    const next = at < pattern.length ? matchOne(pattern, at, text.charCodeAt(place), work) : -1;
    if (next >= 0) {
      at = next;
      place++;
    } else if (starAt >= 0) {
      at = starAt + 1;
      place = ++starPlace;
    } else {
      return false;
    }
  }
  for (; pattern[at] === "*"; at++) work.steps--;
  return at === pattern.length;
}

/** The index behind the element at `at` if it matches `code`, else -1. */
function matchOne(pattern: string, at: number, code: number, work: GlobWork): number {
  const element = pattern[at];
  if (element === "?") return at + 1;
  if (element === "[") return matchClass(pattern, at + 1, code, work);
  const literal = element === "\\" && at + 1 < pattern.length ? at + 1 : at;
  return pattern.charCodeAt(literal) === code ? literal + 1 : -1;
}

function matchClass(pattern: string, start: number, code: number, work: GlobWork): number {
  let at = start;
  const negated = pattern[at] === "^";
  if (negated) at++;
  let matched = false;
  while (at < pattern.length && pattern[at] !== "]") {
    // An escaped character cannot begin a range.
    const literal = pattern[at] === "\\" && at + 1 < pattern.length;
    if (literal) at++;
    const low = pattern.charCodeAt(at);
    let high = low;
    if (!literal && pattern[at + 1] === "-" && at + 2 < pattern.length) {
      high = pattern.charCodeAt(at + 2);
      at += 2;
    }
    if (code >= Math.min(low, high) && code <= Math.max(low, high)) matched = true;
    at++;
  }
  work.steps -= at - start;
  return matched === negated ? -1 : Math.min(at + 1, pattern.length);
}
