/** Numbers, times and names of keys as an operator reads them. */

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];
/** Characters of a name that are shown. */
const SHOWN_CHARACTERS = 120;
/** Control characters, and those that are invisible or change the direction of the text around them. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;
/** These invisible ones belong to their text: joiners within emoji and scripts such as Persian, and the tags of a flag. */
const SHAPING = /(?<=\P{ASCII})[\u200c\u200d](?=\P{ASCII})|\u{1f3f4}[\u{e0020}-\u{e007f}]{1,8}/u;
const ESCAPED = new RegExp(`(${SHAPING.source})|${INVISIBLE.source}`, "gu");

/** @param {number} value */
export function count(value) {
  return Math.round(value).toLocaleString("en-US");
}

/** @param {number | null} value per second; null = not known yet */
export function rate(value) {
  if (value === null) return "–";
  return value > 0 && value < 10 ? value.toFixed(1) : count(value);
}

/** @param {number} value */
export function bytes(value) {
  let unit = 0;
  let left = value;
  while (left >= 1024 && unit < UNITS.length - 1) {
    left /= 1024;
    unit++;
  }
  return `${left < 10 && unit > 0 ? left.toFixed(1) : String(Math.round(left))} ${UNITS[unit] ?? ""}`;
}

/** @param {number | null} us microseconds; null = nothing was measured */
export function latency(us) {
  if (us === null) return "–";
  if (us < 1000) return `${Math.round(us)} µs`;
  const ms = us / 1000;
  return ms < 1000 ? `${ms.toFixed(ms < 10 ? 1 : 0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = ms / 1000;
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${count(seconds / 86_400)} days`;
}

/** @param {number} number @param {string} one @param {string} many */
export function plural(number, one, many) {
  return `${count(number)} ${number === 1 ? one : many}`;
}

/** A user's text on one line, without characters that hide or reorder others.
 * @param {string} text */
export function visible(text) {
  return text.replace(ESCAPED, (character, shaping) => shaping ?? escaped(character));
}

/** @param {string} character */
function escaped(character) {
  return `\\u{${character.codePointAt(0)?.toString(16) ?? ""}}`;
}

/** @param {Uint8Array} data @param {string} separator */
export function hexOf(data, separator) {
  return [...data].map((byte) => byte.toString(16).padStart(2, "0")).join(separator);
}

/** Null: the bytes are no UTF-8. @param {Uint8Array} data @param {boolean} isCut its last character may be incomplete */
export function decoded(data, isCut) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data, { stream: isCut });
  } catch {
    return null;
  }
}

/** A value with its lines and tabs. Null: it is no text. @param {Uint8Array} data @param {boolean} isCut */
export function valueText(data, isCut) {
  const text = decoded(data, isCut);
  // The bytes of a bitmap or of a number are often valid UTF-8. Logs have escape sequences.
  if (text === null || /[^\P{Cc}\t\n\r]/u.test(text.replaceAll("\u001b", ""))) return null;
  return indented(text, isCut).replace(/(?:[^\t\n\r]|\r(?!\n))+/g, visible);
}

/** A name, cut if it is long.
 * @param {string} name */
export function shortName(name) {
  const characters = [...name.slice(0, 2 * SHOWN_CHARACTERS)];
  if (characters.length <= SHOWN_CHARACTERS && name.length <= 2 * SHOWN_CHARACTERS) return visible(name);
  return `${visible(characters.slice(0, SHOWN_CHARACTERS).join(""))}… (${count(name.length)} characters)`;
}

/** The name of a key or a prefix. Only single spaces between words stay as they are. @param {Uint8Array} key */
export function keyName(key) {
  const name = decoded(key, false);
  if (name === null) return `hex ${shortName(hexOf(key, ""))}`;
  if (name === "") return "(the empty name)";
  return shortName(name)
    .replace(/^ +| +$| {2,}/g, (spaces) => "␣".repeat(spaces.length))
    .replace(/[^\P{Zs} ]/gu, escaped);
}

/** The time of day, with the date unless that is today. @param {number} ms since 1970 */
export function moment(ms) {
  const date = new Date(ms);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

/** Deeper levels of JSON are not indented further, or a short text could fill the page. */
const MOST_LEVELS = 16;

/**
 * A JSON object or array with each member on a line; any other text as it is. Only white space changes: parsing would round
 * long numbers.
 * @param {string} text
 * @param {boolean} isCut only its start is known
 */
export function indented(text, isCut) {
  if (!(isCut ? /^(\[\s*)*\{\s*"/.test(text) : isJsonContainer(text))) return text;
  let level = 0;
  const newLine = () => `\n${"  ".repeat(Math.max(0, Math.min(level, MOST_LEVELS)))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/gs, (token) => {
    if (token === "{" || token === "[") level++;
    if (token === "}" || token === "]") level--;
    if (["{", "[", ","].includes(token)) return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

/** @param {string} text */
function isJsonContainer(text) {
  try {
    return /^\s*[[{]/.test(text) && JSON.parse(text) !== null;
  } catch {
    return false;
  }
}
