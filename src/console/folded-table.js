/** A table about the nodes that is folded under its heading, until it has something to report. */
import { element, find, setText } from "./dom.js";
import { LiveTable } from "./live-table.js";

/** @typedef {import("./live-table.js").Row} Row */

/** @param {readonly Row[]} rows */
export function notableIds(rows) {
  /** @param {import("./live-table.js").Cell} cell */
  const isWarning = (cell) => typeof cell !== "string" && (cell.tone === "warn" || cell.tone === "bad");
  return rows.filter(({ cells, isNotable }) => isNotable === true || cells.some(isWarning)).map(({ id }) => id);
}

export class FoldedTable {
  /** @readonly */
  root;
  #table;
  #verdict = element("span", { class: "quiet" });
  #wasNotable = false;

  /** @param {string} section the selector of a section with a heading @param {readonly import("./live-table.js").Column[]} columns */
  constructor(section, columns) {
    const heading = find(`${section} h2`, HTMLElement);
    this.#table = new LiveTable(heading.textContent ?? "", columns);
    const summary = element("summary", {}, heading, " ", this.#verdict);
    this.root = element("details", { class: "folded" }, summary, this.#table.root, this.#table.legend);
    find(section, HTMLElement).append(this.root);
  }

  /** Only the user folds the table again, so that it never vanishes while it is read. @param {readonly Row[]} rows */
  update(rows) {
    this.#table.update(rows);
    const notable = notableIds(rows);
    const isNotable = notable.length > 0;
    setText(this.#verdict, isNotable ? `see ${notable.join(", ")}` : "nothing unusual");
    if (isNotable && !this.#wasNotable) this.root.open = true;
    this.#wasNotable = isNotable;
  }
}
