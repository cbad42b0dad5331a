/**
 * The keys of the whole cluster below a prefix, with those that share their next part as one folder; or those of a pattern.
 * A list can cost much, so it follows no poll, and names its time.
 */
import { addressOf, placeOf } from "./address.js";
import { bytesOf, getNames, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, decoded, keyName, moment, plural } from "./format.js";
import { factsOf } from "./key-contents.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").EncodedName} EncodedName */
/** @typedef {import("./address.js").KeysPlace} Place */
/** A key, or a folder with its first key. @typedef {{ name: EncodedName, folder: string | null, keys: number }} Entry */
/**
 * @typedef {object} Search
 * @property {Place} place
 * @property {number} atMs when it began
 * @property {string | null} cursor null: all keys were examined
 * @property {Map<string, Entry>} entries
 * @property {Map<Entry, HTMLElement>} keyRows so that each key is read only once
 * @property {number} shown
 */

const PAGE_ROWS = 50;
/** One press asks the node at most this often, and ends earlier when it has found so many keys. */
const MAX_REQUESTS = 100;
const KEYS_AT_ONCE = 10_000;
const GAPS = "Not all keys were read, so any part of this list can have gaps. Press More, or enter a longer prefix.";
const DELIMITERS = new TextEncoder().encode(":/");
const PART = /[^:/]*[:/]/g;

export class KeyList {
  #filter = find("#key-list input[name=filter]", HTMLInputElement);
  #isPattern = find("#key-list input[name=isPattern]", HTMLInputElement);
  #database = find("#key-list input[name=database]", HTMLInputElement);
  #path = element("nav", { class: "path", "aria-label": "Prefixes above" });
  #note = element("p", { class: "quiet", role: "status" });
  #list = element("ul");
  #more = element("button", { type: "button", hidden: "" }, "More");
  #described = Promise.resolve();
  /** @type {Search | null} */
  #search = null;
  #sizes;

  /** @param {{ show(place: Place): void }} sizes is renewed with each list */
  constructor(sizes) {
    this.#sizes = sizes;
    find("#key-list", HTMLElement).append(this.#path, this.#note, this.#list, this.#more);
    find("#key-list form", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      const database = Number(this.#database.value);
      const place = { database, filter: this.#filter.value, isPattern: this.#isPattern.checked, key: null };
      this.forget();
      if (location.hash === addressOf(place)) void this.show(place);
      else location.hash = addressOf(place);
    });
    this.#more.addEventListener("click", () => void this.#showRows((this.#search?.shown ?? 0) + PAGE_ROWS));
  }

  /** The next `show` lists the keys anew. */
  forget() {
    this.#search = null;
  }

  /** Keeps the list if only the chosen key has changed. @param {Place} place */
  async show(place) {
    const listed = { ...place, key: null };
    if (this.#search === null || addressOf(this.#search.place) !== addressOf(listed)) await this.#begin(listed);
    else this.#markPlace(this.#search);
  }

  /** @param {Place} place */
  async #begin(place) {
    this.#filter.value = place.filter;
    this.#isPattern.checked = place.isPattern;
    this.#database.value = String(place.database);
    this.#search = { place, atMs: Date.now(), cursor: "0", entries: new Map(), keyRows: new Map(), shown: 0 };
    this.#path.replaceChildren(...pathOf(place));
    this.#list.replaceChildren();
    this.#sizes.show(place);
    await this.#showRows(history.state?.rows ?? PAGE_ROWS);
  }

  /** @param {number} rows */
  async #showRows(rows) {
    const search = this.#search;
    if (search === null) return;
    this.#more.disabled = true;
    setText(this.#note, "Searching …");
    search.shown = rows;
    const failure = await fill(search);
    if (search !== this.#search) return;
    const entries = [...search.entries.values()].sort(inOrder);
    this.#list.replaceChildren(...entries.slice(0, search.shown).map((entry) => this.#item(entry, search)));
    this.#markPlace(search);
    const keys = plural(
      entries.reduce((sum, entry) => sum + entry.keys, 0),
      "key",
      "keys",
    );
    const part =
      entries.length > search.shown ? `; ${count(search.shown)} of ${count(entries.length)} rows are shown` : "";
    const gaps = search.cursor === null ? "" : ` ${GAPS}`;
    setText(this.#note, failure ?? `${keys}${part}. Listed at ${moment(search.atMs)}.${gaps}`);
    this.#more.disabled = false;
    this.#more.hidden = search.cursor === null && part === "";
  }

  /** The history keeps the number of rows for a reload. @param {Search} search */
  #markPlace({ shown }) {
    history.replaceState({ rows: shown }, "");
    const chosen = addressOf(placeOf(location.hash));
    for (const link of this.#list.querySelectorAll("a"))
      link.setAttribute("aria-current", String(link.getAttribute("href") === chosen));
  }

  /** @param {Entry} entry @param {Search} search */
  #item(entry, { place, cursor, keyRows }) {
    const facts = element("span", { class: "quiet" });
    if (isFolder(entry)) {
      setText(facts, `${cursor === null ? "" : "at least "}${plural(entry.keys, "key", "keys")}`);
      const href = addressOf({ ...place, filter: entry.folder ?? "" });
      return element(
        "li",
        {},
        element("a", { href, class: "folder" }, element("bdi", {}, prefixName(entry.folder ?? ""))),
        facts,
      );
    }
    const known = keyRows.get(entry);
    if (known !== undefined) return known;
    const key = bytesOf(entry.name);
    const link = element("a", { href: addressOf({ ...place, key }) }, element("bdi", {}, keyName(key)));
    const row = element("li", {}, link, facts);
    keyRows.set(entry, row);
    // One after the other, so that the requests of the rest of the page do not wait.
    this.#described = this.#described.then(async () => {
      if (row.isConnected) setText(facts, await factsOf(key, place.database));
      else keyRows.delete(entry);
    });
    return row;
  }
}

/** A folder with one key is shown as that key. @param {Entry} entry */
function isFolder({ keys }) {
  return keys > 1;
}

/** @param {string} prefix */
function prefixName(prefix) {
  return keyName(new TextEncoder().encode(prefix));
}

const collator = new Intl.Collator("en", { numeric: true });

/** @param {Entry} a @param {Entry} b */
function inOrder(a, b) {
  return (
    Number(isFolder(b)) - Number(isFolder(a)) || collator.compare(a.folder ?? a.name.value, b.folder ?? b.name.value)
  );
}

/** Links to all keys, and to each shorter prefix. @param {Place} place */
function pathOf(place) {
  const link = (/** @type {string} */ filter, /** @type {string} */ text) =>
    element("a", { href: addressOf({ ...place, filter, isPattern: false }) }, element("bdi", {}, prefixName(text)));
  const parts = place.isPattern ? [] : [...place.filter.matchAll(PART)];
  const links = parts.map(({ 0: part, index }) => link(place.filter.slice(0, index + part.length), part));
  return place.filter === "" ? [] : [link("", "All keys"), ...links];
}

/** Null: the name has no further delimiter, or is no text up to it. @param {Uint8Array} key @param {string} prefix */
function folderOf(key, prefix) {
  const from = new TextEncoder().encode(prefix).length;
  const end = key.findIndex((byte, at) => at >= from && DELIMITERS.includes(byte));
  return end < 0 ? null : decoded(key.subarray(0, end + 1), false);
}

/** @param {Search} search @param {EncodedName} name */
function add({ place, entries }, name) {
  const folder = place.isPattern ? null : folderOf(bytesOf(name), place.filter);
  const id = folder === null ? `${name.encoding} ${name.value}` : `folder ${folder}`;
  const entry = entries.get(id) ?? { name, folder, keys: 0 };
  entry.keys = folder === null ? 1 : entry.keys + 1;
  entries.set(id, entry);
}

/** Finds further names. Returns why that failed, or null. @param {Search} search */
async function fill(search) {
  const { filter, isPattern, database } = search.place;
  const pattern = isPattern ? filter : `${filter.replace(/[*?[\]\\]/g, "\\$&")}*`;
  try {
    for (let asked = 0, found = 0; asked < MAX_REQUESTS && search.cursor !== null && found < KEYS_AT_ONCE; asked++) {
      const { keys, cursor } = await getNames(pattern, database, search.cursor);
      for (const name of keys) add(search, name);
      found += keys.length;
      search.cursor = cursor === "0" ? null : cursor;
    }
    return null;
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return `The list is not complete: ${error.message}.`;
  }
}
