/** The value of a key: the beginning of a string, or the elements of a structure, page by page. */
import { bytesOf, getContents, RequestError } from "./api.js";
import { element } from "./dom.js";
import { bytes, count, hexOf, moment, plural, valueText } from "./format.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").ContentsReport} Contents */
/** @typedef {Contents["rows"][number]} Row */

const TYPES = {
  hash: { name: "hash", one: "field", many: "fields", columns: ["Field", "Value"] },
  list: { name: "list", one: "element", many: "elements", columns: ["Index", "Element"] },
  set: { name: "set", one: "member", many: "members", columns: ["Member"] },
  zset: { name: "sorted set", one: "member", many: "members", columns: ["Member", "Score"] },
  stream: { name: "stream", one: "entry", many: "entries", columns: ["Id", "Fields"] },
  log: { name: "log", one: "entry", many: "entries", columns: ["Index", "Entry"] },
};

export class KeyContents {
  /** @readonly */
  root = element("div", { class: "contents", tabindex: "-1" });
  #key;
  #database;
  #from = 0;
  #shown = "";
  #lastRequest = 0;

  /** @param {Uint8Array} key @param {number} database */
  constructor(key, database) {
    this.#key = key;
    this.#database = database;
  }

  /** An unchanged value keeps its elements, and so the selection and the place of its reader. */
  async refresh() {
    const request = ++this.#lastRequest;
    const answer = await getContents(this.#key, this.#database, this.#from, "long").catch((error) => {
      if (error instanceof RequestError) return error;
      throw error;
    });
    const state = answer instanceof RequestError ? answer.message : JSON.stringify([this.#from, answer]);
    if (request !== this.#lastRequest || state === this.#shown) return;
    this.#shown = state;
    const parts = answer instanceof RequestError ? [failureOf(answer)] : viewOf(answer, this.#from, this.#turn);
    const top = this.root.querySelector("pre")?.scrollTop ?? 0;
    this.root.replaceChildren(...parts);
    this.root.querySelector("pre")?.scrollTo({ top });
  }

  /** @param {number} from */
  #turn = (from) => {
    this.#from = from;
    void this.refresh().then(() => this.root.focus());
  };
}

/** @param {RequestError} error */
function failureOf({ status, message }) {
  return status === 404
    ? element("p", { class: "quiet" }, "The key does not exist: it was deleted, has expired or was never set.")
    : element("p", { class: "bad" }, `${message}.`);
}

/** A time, because a duration would soon be wrong. @param {number | null} expiresAtMs */
function expiryOf(expiresAtMs) {
  if (expiresAtMs === null) return "never expires";
  return Number.isNaN(new Date(expiresAtMs).getTime()) ? "expires in the far future" : `expires ${moment(expiresAtMs)}`;
}

/** Type, size and expiry in a few words. @param {Uint8Array} key @param {number} database */
export async function factsOf(key, database) {
  try {
    const { type, size, rows, expiresAtMs } = await getContents(key, database, 0, "short");
    const what =
      type === "string"
        ? `string, ${bytes(rows[0]?.cells[0]?.bytes ?? 0)}`
        : `${TYPES[type].name}, ${plural(size, TYPES[type].one, TYPES[type].many)}`;
    return `${what}, ${expiryOf(expiresAtMs)}`;
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return error.status === 404 ? "deleted or expired" : error.message;
  }
}

/** @param {Contents} contents @param {number} from @param {(from: number) => void} turn */
function viewOf(contents, from, turn) {
  const { type, version, expiresAtMs, size, rows } = contents;
  const facts = (/** @type {string} */ what) =>
    element("p", { class: "quiet" }, `Version ${version}, ${what}, ${expiryOf(expiresAtMs)}`);
  if (type === "string") {
    const cell = rows[0]?.cells[0];
    if (cell === undefined) return [facts("now a string"), pagerOf(contents, from, turn)];
    return [facts(bytes(cell.bytes)), element("pre", { tabindex: "0" }, textOf(cell))];
  }
  const { name, one, many, columns } = TYPES[type];
  const body = rows.map((row) => (type === "stream" ? entryOf(row) : row.cells.map(textOf)));
  const pager = size > rows.length || from > 0 ? [pagerOf(contents, from, turn)] : [];
  return [
    facts(`a ${name} with ${plural(size, one, many)}`),
    ...pager,
    tableOf(many, columns, body),
    ...groupsOf(contents),
  ];
}

/** @param {string} what @param {readonly string[]} columns @param {(Node | string | null)[][]} rows */
function tableOf(what, columns, rows) {
  const head = element("tr", {}, ...columns.map((title) => element("th", { scope: "col" }, title)));
  const body = rows.map((cells) => element("tr", {}, ...cells.map((cell) => element("td", {}, cell))));
  return element("table", { "aria-label": `The ${what}` }, element("thead", {}, head), element("tbody", {}, ...body));
}

/** @param {Contents} contents */
function groupsOf({ groups }) {
  if (groups === undefined) return [];
  const rows = groups.first.map(({ name, consumers, pending, lag, lastId }) => [
    textOf(name),
    count(consumers),
    count(pending),
    lag === null ? "unknown" : count(lag),
    lastId,
  ]);
  const part = groups.total > rows.length ? `; the first ${count(rows.length)} are shown` : "";
  const note = element("p", { class: "quiet" }, plural(groups.total, "consumer group", "consumer groups") + part);
  const columns = ["Group", "Consumers", "Pending", "Unread", "Last delivered"];
  return rows.length === 0 ? [note] : [note, tableOf("consumer groups", columns, rows)];
}

/** @param {Contents} contents @param {number} from @param {(from: number) => void} turn */
function pagerOf({ size, pageRows, rows }, from, turn) {
  const last = Math.floor((size - 1) / pageRows) * pageRows;
  const places = { First: 0, Previous: from - pageRows, Next: from + pageRows, Last: last };
  const buttons = Object.entries(places).map(([name, to]) => {
    const button = element("button", { type: "button" }, name);
    button.disabled = to === from || to < 0 || to > last;
    button.addEventListener("click", () => turn(to));
    return button;
  });
  const shown = rows.length === 0 ? "past the end" : `${count(from + 1)} to ${count(from + rows.length)}`;
  return element("p", { class: "pager" }, ...buttons, shown);
}

/** The id of a stream's entry, and its fields. @param {Row} row */
function entryOf({ cells, length }) {
  const [id = null, ...texts] = cells.map(textOf);
  const fields = element("dl", {}, ...texts.map((text, at) => element(at % 2 === 0 ? "dt" : "dd", {}, text)));
  const more = length > cells.length ? `and ${plural((length - cells.length) / 2, "more field", "more fields")}` : null;
  return [id, element("div", {}, fields, more)];
}

/** Text where the bytes are text, else hexadecimal digits. @param {Row["cells"][number]} cell */
function textOf(cell) {
  const part = bytesOf(cell);
  const isCut = cell.bytes > part.length;
  const notes = isCut ? [`the first ${bytes(part.length)} of ${bytes(cell.bytes)}`] : [];
  const text = valueText(part, isCut);
  if (text === null) notes.push("hexadecimal");
  const note = notes.length === 0 ? null : element("span", { class: "quiet" }, ` (${notes.join(", ")})`);
  return element("span", {}, element("bdi", {}, text ?? hexOf(part, " ")), note);
}
