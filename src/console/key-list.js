/** The keys of the whole cluster that match a pattern, a page at a time. */
import { bytesOf, getNames, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, plural, shownName } from "./format.js";
import { factsOf } from "./key-contents.js";

/** @typedef {import("../services/monitoring/cluster-report.js").EncodedName} EncodedName */
/** @typedef {{ pattern: string, database: number, cursor: string | null, unshown: EncodedName[] }} Search */

const PAGE_KEYS = 50;
/** One press asks the node at most this often, however few keys match. */
const MAX_REQUESTS = 100;

export class KeyList {
  #pattern = find("#keys input[name=pattern]", HTMLInputElement);
  #database = find("#keys input[name=database]", HTMLInputElement);
  #note = element("p", { class: "quiet", role: "status" });
  #list = element("ul");
  #more = element("button", { type: "button", hidden: "" }, "More");
  #show;
  #described = Promise.resolve();
  /** A cursor of null: all keys were examined. @type {Search | null} */
  #search = null;

  /** @param {(key: Uint8Array, database: number) => void} show */
  constructor(show) {
    this.#show = show;
    find("#keys", HTMLElement).append(this.#note, this.#list, this.#more);
    find("#keys form", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      void this.search(this.#pattern.value || "*", Number(this.#database.value));
    });
    this.#more.addEventListener("click", () => void this.#showMore());
  }

  /** @param {string} pattern @param {number} database */
  async search(pattern, database) {
    this.#pattern.value = pattern;
    this.#database.value = String(database);
    this.#search = { pattern, database, cursor: "0", unshown: [] };
    this.#list.replaceChildren();
    await this.#showMore();
  }

  async #showMore() {
    const search = this.#search;
    if (search === null) return;
    this.#more.disabled = true;
    setText(this.#note, "Searching …");
    const failure = await fill(search);
    if (search !== this.#search) return;
    this.#list.append(...search.unshown.splice(0, PAGE_KEYS).map((name) => this.#item(name, search.database)));
    const shown = this.#list.children.length;
    const found = plural(shown + search.unshown.length, "key matches", "keys match");
    const part = search.unshown.length > 0 ? `; ${count(shown)} are shown` : "";
    setText(this.#note, failure ?? `${found}${search.cursor === null ? "" : " so far"}${part}.`);
    this.#more.disabled = false;
    this.#more.hidden = search.cursor === null && search.unshown.length === 0;
  }

  /** @param {EncodedName} name @param {number} database */
  #item(name, database) {
    const button = element("button", { type: "button" }, element("bdi", {}, shownName(name) || "(the empty name)"));
    button.addEventListener("click", () => this.#show(bytesOf(name), database));
    const facts = element("span", { class: "quiet" });
    // One after the other, so that the requests of the rest of the page do not wait.
    this.#described = this.#described.then(async () => {
      if (facts.isConnected) setText(facts, await factsOf(bytesOf(name), database));
    });
    return element("li", {}, button, facts);
  }
}

/** Finds the names for a page. Returns why that failed, or null. @param {Search} search */
async function fill(search) {
  try {
    for (let asked = 0; asked < MAX_REQUESTS && search.cursor !== null && search.unshown.length < PAGE_KEYS; asked++) {
      const { keys, cursor } = await getNames(search.pattern, search.database, search.cursor);
      search.unshown.push(...keys);
      search.cursor = cursor === "0" ? null : cursor;
    }
    search.unshown.sort((a, b) => a.value.localeCompare(b.value, "en", { numeric: true }));
    return null;
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return `The list is not complete: ${error.message}.`;
  }
}
