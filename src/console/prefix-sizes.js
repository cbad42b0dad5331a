/**
 * The sizes of the prefixes below the listed one. The nodes examine all their keys for a count. So it follows the list of
 * keys and no poll, names its time, and waits for the count before it.
 */
import { addressOf } from "./address.js";
import { bytesOf, getUsage, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { bytes, count, keyName, moment } from "./format.js";
import { LiveTable } from "./live-table.js";

/** @typedef {import("./address.js").KeysPlace} Place */
/** @typedef {import("../services/monitoring/cluster-report.ts").UsageReport["prefixes"]} Prefixes */

const SHOWN_PREFIXES = 20;
/** A prefix that all keys share says nothing, so the count continues below it, at most this often. */
const MOST_DESCENTS = 3;

export class PrefixSizes {
  #note = element("p", { class: "quiet", role: "status" });
  #table = new LiveTable("Prefixes", [{ title: "Prefix" }, { title: "Keys", number: true }, { title: "Size" }]);
  #counted = Promise.resolve();
  /** @type {Place | null} */
  #wanted = null;

  constructor() {
    find("#usage", HTMLElement).append(this.#note, this.#table.root);
  }

  /** @param {Place} listed */
  show(listed) {
    const place = { ...listed, filter: listed.isPattern ? "" : listed.filter, isPattern: false };
    this.#wanted = place;
    this.#update("The keys are being counted.", []);
    this.#counted = this.#counted.then(() => this.#count(place));
  }

  /** @param {Place} place */
  async #count(place) {
    let prefix = place.filter;
    try {
      for (let descents = 0; this.#wanted === place; descents++) {
        const atMs = Date.now();
        const { prefixes } = await getUsage(prefix, place.database);
        const shared = descents < MOST_DESCENTS ? sharedPrefix(prefixes) : null;
        if (shared !== null && shared !== prefix) prefix = shared;
        else if (this.#wanted === place) {
          const counted = { ...place, filter: prefix };
          this.#update(`${noteOf(counted, prefixes)} Counted at ${moment(atMs)}.`, rowsOf(counted, prefixes));
          return;
        }
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (this.#wanted === place) this.#update(`${error.message}.`, []);
    }
  }

  /** @param {string} note @param {readonly import("./live-table.js").Row[]} rows */
  #update(note, rows) {
    setText(this.#note, note);
    this.#table.update(rows);
    this.#table.root.hidden = rows.length === 0;
  }
}

/** Null unless there are several keys, and all have one prefix. @param {Prefixes} prefixes */
function sharedPrefix([first, second]) {
  return second === undefined && first?.name.encoding === "utf-8" && first.keys > 1 ? first.name.value : null;
}

/** @param {Place} place @param {Prefixes} prefixes */
function noteOf({ database, filter }, { length }) {
  const below = filter === "" ? "" : ` below ${keyName(new TextEncoder().encode(filter))}`;
  if (length === 0) return `Database ${database} had no keys${below}.`;
  const part = length > SHOWN_PREFIXES ? `; the ${SHOWN_PREFIXES} largest of ${count(length)} prefixes` : "";
  return `One copy of database ${database}${below}${part}.`;
}

/** @param {Place} place @param {Prefixes} prefixes @returns {import("./live-table.js").Row[]} */
function rowsOf(place, prefixes) {
  const all = prefixes.reduce((sum, one) => sum + one.bytes, 0);
  return prefixes.slice(0, SHOWN_PREFIXES).map(({ name, keys, bytes: size }) => ({
    id: `${name.encoding} ${name.value}`,
    cells: [nameCell(place, name), count(keys), { text: bytes(size), bar: [{ share: size / all, tone: "live" }] }],
  }));
}

/** The list takes only text as a prefix. @param {Place} place @param {Prefixes[number]["name"]} name */
function nameCell(place, name) {
  const text = keyName(bytesOf(name));
  if (name.encoding !== "utf-8") return text;
  if (name.value !== place.filter) return { text, href: addressOf({ ...place, filter: name.value }) };
  return name.value === "" ? "(no / or :)" : `${text} (no further / or :)`;
}
