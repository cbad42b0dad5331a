/** One key: its value, and on request its state on every replica. */
import { addressOf, placeOf } from "./address.js";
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
  maxKeyBytes = Number.POSITIVE_INFINITY;
  #name = find("#key input[name=key]", HTMLInputElement);
  #result = find("#key-result", HTMLElement);

  constructor() {
    find("#key form", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      const place = { ...placeOf(location.hash), key: new TextEncoder().encode(this.#name.value) };
      if (location.hash === addressOf(place)) this.show(place);
      else location.hash = addressOf(place);
    });
  }

  /** @param {import("./address.js").KeysPlace} place */
  show({ key, database }) {
    const name = new TextDecoder().decode(key ?? new Uint8Array(0));
    this.#name.value = name;
    if (key === null)
      this.#result.replaceChildren(element("p", { class: "quiet" }, "Choose a key from the list, or enter its name."));
    else if (key.length > this.maxKeyBytes) {
      const text = `This name has ${count(key.length)} bytes; keys have at most ${count(this.maxKeyBytes)}.`;
      this.#result.replaceChildren(element("p", { class: "bad" }, text));
    } else {
      // Answers about an earlier key arrive in elements that are no longer on the page.
      const value = element("div", { class: "contents", tabindex: "-1" });
      this.#result.replaceChildren(
        element("h3", {}, element("bdi", {}, shortName(name))),
        value,
        replicasOf(key, database),
      );
      void showContents(key, database, value).then(() => {
        if (value.isConnected) this.#result.scrollIntoView({ block: "nearest" });
      });
    }
  }
}

/** @param {Uint8Array} key @param {number} database */
function replicasOf(key, database) {
  const table = new LiveTable("State on every replica", COLUMNS);
  const summary = element("summary", {}, "State on every replica");
  const details = element("details", {}, summary);
  const load = async () => {
    try {
      const { replicas } = await getPlog(key, database);
      const newest = Math.max(0, ...replicas.map(({ chosenIndex }) => chosenIndex ?? 0));
      table.update(
        replicas.map((replica) => ({ id: replica.node, cells: [replica.node, ...stateOf(replica, newest)] })),
      );
      details.replaceChildren(summary, table.root, table.legend);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      details.replaceChildren(summary, element("p", { class: "bad" }, `${error.message}.`));
    }
  };
  details.addEventListener("toggle", () => void (details.open && load()));
  return details;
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
