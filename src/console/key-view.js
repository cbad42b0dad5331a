/** One key: its value, and on request its state on every replica. Both follow each poll. */
import { addressOf, placeOf } from "./address.js";
import { getPlog, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, keyName } from "./format.js";
import { KeyContents } from "./key-contents.js";
import { LiveTable } from "./live-table.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").PlogReport} PlogReport */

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
  maxKeyBytes = Number.POSITIVE_INFINITY;
  #name = find("#key input[name=key]", HTMLInputElement);
  #database = find("#key-list input[name=database]", HTMLInputElement);
  #result = find("#key-result", HTMLElement);
  /** A field cannot hold line breaks or other bytes than text. So until it is edited, it stands for this key. @type {Uint8Array | null} */
  #key = null;
  #shownName = "";
  /** @type {readonly { refresh(): Promise<void> }[]} */
  #parts = [];

  constructor() {
    find("#key form", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      if (!this.#database.reportValidity()) return;
      const key = this.#name.value === this.#shownName ? this.#key : new TextEncoder().encode(this.#name.value);
      const place = { ...placeOf(location.hash), database: Number(this.#database.value), key };
      if (location.hash === addressOf(place)) this.show(place);
      else location.hash = addressOf(place);
    });
  }

  /** @param {import("./address.js").KeysPlace} place */
  show({ key, database }) {
    this.#key = key;
    this.#name.value = key === null ? "" : new TextDecoder().decode(key);
    this.#shownName = this.#name.value;
    this.#parts = [];
    if (key === null)
      this.#result.replaceChildren(element("p", { class: "quiet" }, "Choose a key from the list, or enter its name."));
    else if (key.length > this.maxKeyBytes) {
      const text = `This name has ${count(key.length)} bytes; keys have at most ${count(this.maxKeyBytes)}.`;
      this.#result.replaceChildren(element("p", { class: "bad" }, text));
    } else {
      // Answers about an earlier key arrive in elements that are no longer on the page.
      const contents = new KeyContents(key, database);
      const replicas = replicasOf(key, database);
      const where = element("p", { class: "quiet" }, `In database ${database}`);
      this.#parts = [contents, replicas];
      this.#result.replaceChildren(
        element("h3", {}, element("bdi", {}, keyName(key))),
        where,
        contents.root,
        replicas.root,
      );
      void contents.refresh().then(() => {
        if (contents.root.isConnected) this.#result.scrollIntoView({ block: "nearest" });
      });
    }
  }

  async refresh() {
    await Promise.all(this.#parts.map((part) => part.refresh()));
  }
}

/** @param {Uint8Array} key @param {number} database */
function replicasOf(key, database) {
  const table = new LiveTable("State on every replica", COLUMNS);
  const failure = element("p", { class: "bad" });
  const root = element(
    "details",
    {},
    element("summary", {}, "State on every replica"),
    failure,
    table.root,
    table.legend,
  );
  const refresh = async () => {
    if (!root.open) return;
    try {
      const { replicas } = await getPlog(key, database);
      const newest = Math.max(0, ...replicas.map(({ chosenIndex }) => chosenIndex ?? 0));
      table.update(
        replicas.map((replica) => ({ id: replica.node, cells: [replica.node, ...stateOf(replica, newest)] })),
      );
      setText(failure, "");
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      table.update([]);
      setText(failure, `${error.message}.`);
    }
  };
  root.addEventListener("toggle", () => void refresh());
  return { root, refresh };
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
