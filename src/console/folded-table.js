/** A table about the nodes that is folded under its heading, unless it has something to report. */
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
  #hasOpenedItself = false;

  /** @param {string} section the selector of a section with a heading @param {readonly import("./live-table.js").Column[]} columns */
  constructor(section, columns) {
    const heading = find(`${section} h2`, HTMLElement);
    this.#table = new LiveTable(heading.textContent ?? "", columns);
    const summary = element("summary", {}, heading, " ", this.#verdict);
    this.root = element("details", { class: "folded" }, summary, this.#table.root, this.#table.legend);
    find(section, HTMLElement).append(this.root);
    summary.addEventListener("click", () => (this.#hasOpenedItself = false));
  }

  /** A table that has unfolded itself folds again, but not under the pointer or the focus. @param {readonly Row[]} rows */
  update(rows) {
    this.#table.update(rows);
    const notable = notableIds(rows);
    const isNotable = notable.length > 0;
    setText(
      this.#verdict,
      isNotable ? `see ${notable.join(", ")}` : rows.length === 0 ? "no report" : "nothing unusual",
    );
    if (isNotable && !this.#wasNotable && !this.root.open) this.root.open = this.#hasOpenedItself = true;
    if (!isNotable && this.#hasOpenedItself && !this.root.matches(":hover, :focus-within"))
      this.root.open = this.#hasOpenedItself = false;
    this.#wasNotable = isNotable;
  }
}
