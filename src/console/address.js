/** The address of a view, behind the # of the page: `#keys?database=0&prefix=user%3A&key=user%3A7`. */

export const VIEWS = ["health", "keys", "load", "clients", "slow"];

/**
 * @typedef {object} KeysPlace
 * @property {number} database
 * @property {string} filter the start of the listed names
 * @property {boolean} isPattern the filter is a pattern of SCAN instead
 * @property {Uint8Array | null} key the one whose value is shown
 */

/** @param {string} hash */
export function viewOf(hash) {
  return VIEWS.find((view) => hash.split("?")[0] === `#${view}`) ?? "health";
}

/** @param {string} hash @returns {KeysPlace} */
export function placeOf(hash) {
  const query = new URLSearchParams(hash.slice(hash.indexOf("?") + 1));
  const key = /[?&]key=([^&]*)/.exec(hash)?.[1];
  const database = Number(query.get("database"));
  return {
    database: Number.isInteger(database) ? database : 0,
    filter: query.get("match") ?? query.get("prefix") ?? "",
    isPattern: query.has("match"),
    key: key === undefined ? null : percentDecoded(key),
  };
}

/** @param {KeysPlace} place */
export function addressOf({ database, filter, isPattern, key }) {
  const query = new URLSearchParams({ database: String(database), [isPattern ? "match" : "prefix"]: filter });
  return `#keys?${query}${key === null ? "" : `&key=${percentEncoded(key)}`}`;
}

/** Every byte that is no letter or digit is encoded. @param {Uint8Array} key */
function percentEncoded(key) {
  let text = "";
  for (const byte of key) {
    const character = String.fromCharCode(byte);
    text += /[A-Za-z0-9]/.test(character) ? character : `%${byte.toString(16).padStart(2, "0")}`;
  }
  return text;
}

/** Names are bytes, which URLSearchParams would change. @param {string} text */
function percentDecoded(text) {
  const parts = text.match(/%[\da-f]{2}|./gisu) ?? [];
  const bytesOf = (/** @type {string} */ part) =>
    part.length === 3 ? [Number.parseInt(part.slice(1), 16)] : [...new TextEncoder().encode(part)];
  return Uint8Array.from(parts.flatMap(bytesOf));
}
