/**
 * A table that is updated in place: only cells that changed are written, so focus, selection and the place of a screen
 * reader stay. The roles are set by name, because the narrow layout takes them away from table elements.
 */
import { element } from "./dom.js";

/**
 * A share of a whole, as a bar; `text` says the same.
 * @typedef {{ readonly share: number, readonly tone: "live" | "dead" }} Part
 */

/**
 * @typedef {object} RichCell
 * @property {string} text
 * @property {"bad" | "warn" | "quiet"} [tone]
 * @property {readonly Part[]} [bar]
 * @property {string} [button] the cell is a button with this name; `text` is what it shows
 * @property {string} [href] the cell is a link
 * @property {string} [title]
 */

/** @typedef {string | RichCell} Cell */
/**
 * @typedef {object} Row
 * @property {string} id
 * @property {readonly Cell[]} cells
 * @property {boolean} [isNotable] it unfolds its table (folded-table.js), even without a warning
 */

/** @typedef {{ readonly title: string, readonly number?: boolean, readonly help?: string }} Column */

/** Only a cell with such a word may break its lines within words. */
const LONG_WORD = /\S{25}/;

export class LiveTable {
  /** @readonly */
  root;
  /** Explains the columns that have `help`. @readonly */
  legend;
  #body = element("tbody", { role: "rowgroup" });
  #columns;
  #onPress;
  /** @type {Map<string, { readonly row: HTMLTableRowElement, readonly shown: string[] }>} */
  #rows = new Map();

  /**
   * @param {string} caption for screen readers; a heading stands above
   * @param {readonly Column[]} columns the first one names the row
   * @param {(id: string) => void} onPress a button of the row was pressed
   */
  constructor(caption, columns, onPress = () => undefined) {
    this.#columns = columns;
    this.#onPress = onPress;
    const heads = columns.map(({ title, number }) =>
      element("th", { scope: "col", role: "columnheader", ...(number ? { class: "number" } : {}) }, title),
    );
    const helps = columns.flatMap(({ title, help }) =>
      help === undefined ? [] : [element("strong", {}, `${title}:`), ` ${help}. `],
    );
    this.legend = element("p", { class: "quiet help" }, ...helps);
    this.root = element(
      "table",
      { role: "table", "aria-label": caption },
      element("thead", { role: "rowgroup" }, element("tr", { role: "row" }, ...heads)),
      this.#body,
    );
  }

  /** @param {readonly Row[]} rows in their order */
  update(rows) {
    const ids = new Set(rows.map(({ id }) => id));
    for (const [id, { row }] of this.#rows) {
      if (ids.has(id)) continue;
      row.remove();
      this.#rows.delete(id);
    }
    rows.forEach(({ id, cells }, at) => {
      const { row, shown } = this.#rows.get(id) ?? this.#add(id);
      if (this.#body.children[at] !== row) this.#body.insertBefore(row, this.#body.children[at] ?? null);
      cells.forEach((cell, column) => {
        const text = JSON.stringify(cell);
        if (shown[column] === text) return;
        shown[column] = text;
        this.#fill(row.children[column], id, cell);
      });
    });
  }

  /** @param {string} id */
  #add(id) {
    const cells = this.#columns.map(({ title, number }, column) =>
      column === 0
        ? element("th", { scope: "row", role: "rowheader" })
        : element("td", { role: "cell", "data-label": title, ...(number ? { class: "number" } : {}) }),
    );
    const row = element("tr", { role: "row" }, ...cells);
    const made = { row, shown: [] };
    this.#rows.set(id, made);
    return made;
  }

  /** @param {Element | undefined} place @param {string} id @param {Cell} cell */
  #fill(place, id, cell) {
    const { text, tone, bar, button, href, title } = typeof cell === "string" ? { text: cell } : cell;
    if (button !== undefined) {
      const made = element("button", { type: "button", "aria-label": button }, text);
      made.addEventListener("click", () => this.#onPress(id));
      place?.replaceChildren(made);
      return;
    }
    if (text === "" && bar === undefined) {
      place?.replaceChildren();
      return;
    }
    const shown = element("bdi", { ...(tone ? { class: tone } : {}), ...(title ? { title } : {}) }, text);
    if (LONG_WORD.test(text)) shown.classList.add("long");
    place?.replaceChildren(
      ...(bar === undefined ? [] : [barOf(bar)]),
      href === undefined ? shown : element("a", { href }, shown),
    );
  }
}

/** @param {readonly Part[]} parts */
function barOf(parts) {
  const shares = parts.map(({ share, tone }) => {
    const part = element("span", { class: tone });
    part.style.width = `${(100 * Math.min(1, Math.max(0, share))).toFixed(1)}%`;
    return part;
  });
  return element("span", { class: "bar", "aria-hidden": "true" }, ...shares);
}
