/** A section with a sentence and a table, which one request fills. Only a user who may run its command sees the table. */
import { RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { LiveTable } from "./live-table.js";

/**
 * @typedef {object} ListingKind
 * @property {string} id of its section
 * @property {string} [needs] the command
 * @property {readonly import("./live-table.js").Column[]} columns
 * @property {() => Promise<{ note: string, rows: readonly import("./live-table.js").Row[] }>} load
 */

export class Listing {
  #kind;
  #note = element("p", { class: "quiet" });
  #table;

  /** @param {ListingKind} kind */
  constructor(kind) {
    this.#kind = kind;
    this.#table = new LiveTable(find(`#${kind.id} h2`, HTMLElement).textContent ?? "", kind.columns);
    this.#table.root.hidden = true;
    find(`#${kind.id}`, HTMLElement).append(this.#note, element("div", { class: "rows" }, this.#table.root));
  }

  /** @param {readonly string[]} may */
  async refresh(may) {
    const { note, rows } = await this.#load(may);
    setText(this.#note, note);
    this.#table.update(rows);
    this.#table.root.hidden = rows.length === 0;
  }

  /** @param {readonly string[]} may */
  async #load(may) {
    const { needs, load } = this.#kind;
    if (needs !== undefined && !may.includes(needs))
      return { note: `Only users who may run ${needs.replace("|", " ").toUpperCase()} see them.`, rows: [] };
    try {
      return await load();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      return { note: `${error.message}.`, rows: [] };
    }
  }
}
