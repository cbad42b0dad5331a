/** The connections of Redis clients at all nodes. They need the right to CLIENT LIST. */
import { getClients, RequestError } from "./api.js";
import { element, find, setText } from "./dom.js";
import { count, duration, plural, shortName } from "./format.js";
import { LiveTable } from "./live-table.js";

const COLUMNS = [
  ...["Address", "Node", "User", "Name", "Library", "Last command"].map((title) => ({ title })),
  ...["Database", "Connected for", "Idle for"].map((title) => ({ title, number: true })),
];

export class Clients {
  #note = element("p", { class: "quiet" });
  #table = new LiveTable("Clients", COLUMNS);

  constructor() {
    this.#table.root.hidden = true;
    find("#clients", HTMLElement).append(this.#note, this.#table.root);
  }

  /** @param {readonly string[]} may */
  async refresh(may) {
    const { note, rows = [] } = may.includes("client|list")
      ? await load()
      : { note: "Only users who may run CLIENT LIST see them." };
    setText(this.#note, note);
    this.#table.update(rows);
    this.#table.root.hidden = rows.length === 0;
  }
}

async function load() {
  try {
    const { clients, total } = await getClients();
    const rows = clients.map(({ id, node, address, user, name, library, command, database, ageMs, idleMs }) => {
      const texts = [
        address,
        node,
        user ?? "not logged in",
        name,
        library,
        command === "NULL" ? "" : command.replace("|", " "),
      ];
      return {
        id: `${node} ${id}`,
        cells: [...texts.map(shortName), String(database), duration(ageMs), duration(idleMs)],
      };
    });
    const part = total > rows.length ? `; the ${count(rows.length)} oldest are shown` : "";
    return { note: `${plural(total, "client is", "clients are")} connected${part}.`, rows };
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return { note: `${error.message}.` };
  }
}
