/** One key: its state on every replica, and on request its value. */
import { getPlog, RequestError } from "./api.js";
import { element, find } from "./dom.js";
import { count, shortName } from "./format.js";
import { showContents } from "./key-contents.js";
import { LiveTable } from "./live-table.js";

/** @typedef {import("../services/monitoring/cluster-report.js").PlogReport} PlogReport */

const COLUMNS = [
  { title: "Node" },
  { title: "State" },
  {
    title: "Position",
    number: true,
    help: "the newest decided entry in the log of the key. A deletion is an entry too",
  },
  { title: "Leader", help: "the node that can write the next entry in one round trip" },
  { title: "Accepted ballot", help: "names a write that the node has stored, but does not know as decided" },
];

export class KeyView {
  #form = find("#key form", HTMLFormElement);
  #name = find("#key input[name=key]", HTMLInputElement);
  #database = find("#key input[name=database]", HTMLInputElement);
  #result = find("#key-result", HTMLElement);
  #maxKeyBytes = Number.POSITIVE_INFINITY;
  /** Answers to earlier questions are dropped. */
  #question = 0;

  #search;

  /** @param {(pattern: string, database: number) => void} search lists the keys that match a pattern */
  constructor(search) {
    this.#search = search;
    this.#form.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#lookUp(new TextEncoder().encode(this.#name.value), Number(this.#database.value));
    });
  }

  /** @param {number} most */
  set maxKeyBytes(most) {
    this.#maxKeyBytes = most;
  }

  /** Shows a key that was chosen elsewhere on the page. @param {Uint8Array} key @param {number} database */
  async show(key, database) {
    this.#name.value = new TextDecoder().decode(key);
    this.#database.value = String(database);
    await this.#lookUp(key, database);
    this.#result.focus();
  }

  /** @param {Uint8Array} key @param {number} database */
  async #lookUp(key, database) {
    const question = ++this.#question;
    if (key.length > this.#maxKeyBytes) {
      const text = `This name has ${count(key.length)} bytes; keys have at most ${count(this.#maxKeyBytes)}.`;
      this.#result.replaceChildren(element("p", { class: "bad" }, text));
      return;
    }
    try {
      const report = await getPlog(key, database);
      if (question === this.#question) this.#result.replaceChildren(...this.#view(key, database, report));
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (question === this.#question)
        this.#result.replaceChildren(element("p", { class: "bad" }, `${error.message}.`));
    }
  }

  /** @param {Uint8Array} key @param {number} database @param {PlogReport} report */
  #view(key, database, { replicas, read = { refusal: "this needs plogdb 0.3.0 or later at the node" } }) {
    const name = new TextDecoder().decode(key);
    const newest = Math.max(0, ...replicas.map(({ chosenIndex }) => chosenIndex ?? 0));
    const table = new LiveTable("State on every replica", COLUMNS);
    table.update(replicas.map((replica) => ({ id: replica.node, cells: [replica.node, ...stateOf(replica, newest)] })));
    const title = element("h3", {}, element("bdi", {}, shortName(name)));
    const saying = (/** @type {string} */ text, tone = "") => [
      title,
      element("p", { class: tone }, text),
      table.root,
      table.legend,
    ];
    if ("refusal" in read) return saying(`The key cannot be read: ${read.refusal}.`, "bad");
    if (!read.exists && /[*?[]/.test(name)) {
      this.#search(name, database);
      return [title, element("p", {}, "No key has exactly this name. “Keys” lists those that match it as a pattern.")];
    }
    if (!read.exists)
      return saying(
        `The key does not exist${newest === 0 ? "" : ": it was deleted, has expired or was never set"}.`,
        "warn",
      );
    const value = element("div", { class: "contents", tabindex: "-1" });
    const button = element("button", { type: "button" }, "Show the value");
    button.addEventListener("click", () => void showContents(key, database, value));
    return [...saying(`The key exists, with version ${count(read.version)}.`), button, value];
  }
}

/** @param {PlogReport["replicas"][number]} replica @param {number} newest @returns {import("./live-table.js").Cell[]} */
function stateOf({ answered, votes, chosenIndex, leader, acceptedBallot }, newest) {
  if (!answered) return [{ text: "no answer", tone: "bad" }, "–", "–", "–"];
  const behind = newest - (chosenIndex ?? 0);
  const state = behind > 0 ? `${count(behind)} behind` : "up to date";
  return [
    votes ? state : { text: `${state}, has no vote`, tone: "warn" },
    count(chosenIndex ?? 0),
    leader ?? "–",
    acceptedBallot ?? "none",
  ];
}
