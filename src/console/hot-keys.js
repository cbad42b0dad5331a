/** The most used keys of the whole cluster. They need the right to HOTKEYS. */
import { bytesOf, getHotKeys, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, shownName } from "./format.js";
import { LiveTable } from "./live-table.js";

/** @typedef {import("../services/monitoring/cluster-report.js").EncodedName} EncodedName */

const SHOWN = 12;

export class HotKeys {
  #note = element("p", { class: "quiet" });
  #table;
  /** @type {Map<string, { readonly key: Uint8Array, readonly database: number }>} */
  #keys = new Map();

  /** @param {(key: Uint8Array, database: number) => void} show */
  constructor(show) {
    const columns = [{ title: "Key" }, { title: "Recent operations" }, { title: "" }];
    this.#table = new LiveTable("Hot keys", columns, (id) => {
      const one = this.#keys.get(id);
      if (one !== undefined) show(one.key, one.database);
    });
    this.#table.root.hidden = true;
    find("#hot", HTMLElement).append(this.#note, this.#table.root);
  }

  /** @param {readonly string[]} may */
  async refresh(may) {
    if (!may.includes("hotkeys")) {
      this.#table.root.hidden = true;
      setText(this.#note, "Only users who may run HOTKEYS see them.");
      return;
    }
    try {
      const keys = (await getHotKeys()).keys.slice(0, SHOWN);
      const most = Math.max(1, ...keys.map((key) => key.count));
      this.#keys = new Map(keys.map((key) => [idOf(key), { key: bytesOf(key.name), database: key.database }]));
      this.#table.update(
        keys.map((key) => {
          const name = shownName(key.name);
          const text = key.database === 0 ? name : `${name} (database ${key.database})`;
          const bar = [{ share: key.count / most, tone: /** @type {const} */ ("live") }];
          const about = { text: `about ${count(key.count)}`, bar };
          return { id: idOf(key), cells: [text, about, { text: "Show", button: `Show ${text} on every replica` }] };
        }),
      );
      this.#table.root.hidden = keys.length === 0;
      setText(this.#note, keys.length === 0 ? "No key was used recently." : "Sampled; halved every minute.");
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      this.#table.root.hidden = true;
      setText(this.#note, `${error.message}.`);
    }
  }
}

/** @param {{ readonly name: EncodedName, readonly database: number }} key */
function idOf({ name, database }) {
  return `${database} ${name.encoding} ${name.value}`;
}
