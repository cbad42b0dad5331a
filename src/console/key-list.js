/** The keys of the whole cluster below a prefix, with those that share their next part as one folder; or those of a pattern. */
import { addressOf, placeOf } from "./address.js";
import { bytesOf, getNames, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, plural, shortName, shownName } from "./format.js";
import { factsOf } from "./key-contents.js";

/** @typedef {import("../services/monitoring/cluster-report.js").EncodedName} EncodedName */
/** @typedef {import("./address.js").KeysPlace} Place */
/** A key, or a folder with its first key. @typedef {{ name: EncodedName, folder: string | null, keys: number }} Entry */
/** A cursor of null: all keys were examined. @typedef {{ place: Place, cursor: string | null, entries: Map<string, Entry>, shown: number }} Search */

const PAGE_ROWS = 50;
/** One press asks the node at most this often, and ends earlier when it has found so many keys. */
const MAX_REQUESTS = 100;
const KEYS_AT_ONCE = 10_000;
const PART = /[^:/]*[:/]/g;

export class KeyList {
  #filter = find("#key-list input[name=filter]", HTMLInputElement);
  #database = find("#key-list input[name=database]", HTMLInputElement);
  #path = element("nav", { class: "path", "aria-label": "Prefixes above" });
  #note = element("p", { class: "quiet", role: "status" });
  #list = element("ul");
  #more = element("button", { type: "button", hidden: "" }, "More");
  #described = Promise.resolve();
  /** @type {Search | null} */
  #search = null;

  constructor() {
    find("#key-list", HTMLElement).append(this.#path, this.#note, this.#list, this.#more);
    find("#key-list form", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      const filter = this.#filter.value;
      const place = { database: Number(this.#database.value), filter, isPattern: /[*?[]/.test(filter), key: null };
      void this.#begin(place); // also if the address stays the same
      location.hash = addressOf(place);
    });
    this.#more.addEventListener("click", () => void this.#showMore());
  }

  /** Keeps the list if only the chosen key has changed. @param {Place} place */
  async show(place) {
    const listed = { ...place, key: null };
    if (this.#search === null || addressOf(this.#search.place) !== addressOf(listed)) await this.#begin(listed);
    else this.#markChosen();
  }

  /** @param {Place} place */
  async #begin(place) {
    this.#filter.value = place.filter;
    this.#database.value = String(place.database);
    this.#search = { place, cursor: "0", entries: new Map(), shown: 0 };
    this.#path.replaceChildren(...pathOf(place));
    this.#list.replaceChildren();
    await this.#showMore();
  }

  async #showMore() {
    const search = this.#search;
    if (search === null) return;
    this.#more.disabled = true;
    setText(this.#note, "Searching …");
    search.shown += PAGE_ROWS;
    const failure = await fill(search);
    if (search !== this.#search) return;
    const entries = [...search.entries.values()].sort(inOrder);
    this.#list.replaceChildren(...entries.slice(0, search.shown).map((entry) => this.#item(entry, search)));
    this.#markChosen();
    const keys = plural(
      entries.reduce((sum, entry) => sum + entry.keys, 0),
      "key",
      "keys",
    );
    const part =
      entries.length > search.shown ? `; ${count(search.shown)} of ${count(entries.length)} rows are shown` : "";
    setText(this.#note, failure ?? `${keys}${search.cursor === null ? "" : " so far"}${part}.`);
    this.#more.disabled = false;
    this.#more.hidden = search.cursor === null && part === "";
  }

  #markChosen() {
    const chosen = addressOf(placeOf(location.hash));
    for (const link of this.#list.querySelectorAll("a"))
      link.setAttribute("aria-current", String(link.getAttribute("href") === chosen));
  }

  /** @param {Entry} entry @param {Search} search */
  #item(entry, { place, cursor }) {
    const facts = element("span", { class: "quiet" });
    if (isFolder(entry)) {
      setText(facts, `${cursor === null ? "" : "at least "}${plural(entry.keys, "key", "keys")}`);
      const href = addressOf({ ...place, filter: entry.folder ?? "" });
      return element(
        "li",
        {},
        element("a", { href, class: "folder" }, element("bdi", {}, shortName(entry.folder ?? ""))),
        facts,
      );
    }
    const key = bytesOf(entry.name);
    // One after the other, so that the requests of the rest of the page do not wait.
    this.#described = this.#described.then(async () => {
      if (facts.isConnected) setText(facts, await factsOf(key, place.database));
    });
    const text = element("bdi", {}, shownName(entry.name) || "(the empty name)");
    return element("li", {}, element("a", { href: addressOf({ ...place, key }) }, text), facts);
  }
}

/** A folder with one key is shown as that key. @param {Entry} entry */
function isFolder({ keys }) {
  return keys > 1;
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
    element("a", { href: addressOf({ ...place, filter, isPattern: false }) }, element("bdi", {}, shortName(text)));
  const parts = place.isPattern ? [] : [...place.filter.matchAll(PART)];
  const links = parts.map(({ 0: part, index }) => link(place.filter.slice(0, index + part.length), part));
  return place.filter === "" ? [] : [link("", "All keys"), ...links];
}

/** @param {Search} search @param {EncodedName} name */
function add({ place, entries }, name) {
  const rest = place.isPattern || name.encoding !== "utf-8" ? "" : name.value.slice(place.filter.length);
  const end = rest.search(/[:/]/);
  const folder = end < 0 ? null : place.filter + rest.slice(0, end + 1);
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
