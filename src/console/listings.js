/** The listings of the console: events, hot keys, clients, users and slow commands. */
import { addressOf, placeOf } from "./address.js";
import { bytesOf, getClients, getEvents, getHotKeys, getSlowCommands, getUsers } from "./api.js";
import { count, duration, latency, keyName, moment, plural, shortName, visible } from "./format.js";

/** @typedef {import("./listing.js").ListingKind} ListingKind */
/** @typedef {import("./live-table.js").Cell} Cell */

const SHOWN_HOT_KEYS = 12;
/** One sampled operation counts as 16, so a lower count can be chance. */
const LEAST_HOT = 64;
const SHOWN_SLOW_COMMANDS = 20;

const texts = (/** @type {string[]} */ ...titles) => titles.map((title) => ({ title }));
const numbers = (/** @type {string[]} */ ...titles) => titles.map((title) => ({ title, number: true }));

/** @type {ListingKind} */
export const EVENTS = {
  id: "events",
  columns: texts("Time", "", "Seen by"),
  async load() {
    const rows = (await getEvents()).events.map(({ atMs, severity, text, seenBy }) => {
      /** @type {Cell} */
      const what = severity === "note" ? text : { text, tone: severity === "critical" ? "bad" : "warn" };
      return { id: `${atMs} ${text}`, cells: [moment(atMs), what, seenBy.toSorted().join(", ")] };
    });
    return { note: "The newest first. A node forgets what it has seen when it restarts.", rows };
  },
};

/** @type {ListingKind} */
export const HOT_KEYS = {
  id: "hot",
  needs: "hotkeys",
  columns: texts("Key", "Recent operations"),
  async load() {
    const keys = (await getHotKeys()).keys
      .map((key) => ({ ...key, count: key.count - key.excess }))
      .filter((key) => key.count >= LEAST_HOT)
      .toSorted((a, b) => b.count - a.count)
      .slice(0, SHOWN_HOT_KEYS);
    const most = Math.max(1, ...keys.map((key) => key.count));
    const rows = keys.map(({ name, database, count: operations }) => {
      const text = keyName(bytesOf(name)) + (database === 0 ? "" : ` (database ${database})`);
      const href = addressOf({ ...placeOf(location.hash), database, key: bytesOf(name) });
      const bar = [{ share: operations / most, tone: /** @type {const} */ ("live") }];
      return {
        id: `${database} ${name.encoding} ${name.value}`,
        cells: [
          { text, href },
          { text: `about ${count(operations)}`, bar },
        ],
      };
    });
    return { note: rows.length === 0 ? "No key was used often." : "Sampled; halved every minute.", rows };
  },
};

/** @type {ListingKind} */
export const CLIENTS = {
  id: "connections",
  needs: "client|list",
  columns: [
    ...texts("Address", "Node", "User", "Name", "Library", "Last command"),
    ...numbers("Database", "Connected for", "Idle for"),
  ],
  async load() {
    const { clients, total } = await getClients();
    const rows = clients.map(({ id, node, address, user, name, library, command, database, ageMs, idleMs }) => {
      const words = [
        address,
        node,
        user ?? "not logged in",
        name,
        library,
        command === "NULL" ? "" : command.replace("|", " "),
      ];
      return {
        id: `${node} ${id}`,
        cells: [...words.map(shortName), String(database), duration(ageMs), duration(idleMs)],
      };
    });
    const part = total > rows.length ? `; the ${count(rows.length)} oldest are shown` : "";
    return { note: `${plural(total, "client is", "clients are")} connected${part}.`, rows };
  },
};

/** @type {ListingKind} */
export const USERS = {
  id: "users",
  needs: "acl|list",
  columns: texts("User", "Login", "Defined by", "Rules"),
  async load() {
    const rows = (await getUsers()).users.map(({ name, isOn, needsPassword, isConfigured, rules }) => {
      /** @type {Cell} */
      const login = !isOn ? "off" : needsPassword ? "with a password" : { text: "without a password", tone: "warn" };
      return {
        id: name,
        cells: [shortName(name), login, isConfigured ? "this node’s file" : "the cluster", visible(rules)],
      };
    });
    return { note: `${plural(rows.length, "user", "users")}. ACL SETUSER changes those of the cluster.`, rows };
  },
};

/** @type {ListingKind} */
export const SLOW_GROUPS = {
  id: "slow-groups",
  needs: "slowlog|get",
  columns: [
    ...texts("Command"),
    ...numbers("Longest", "Mean", "Slow runs"),
    ...texts("The longest run", "Time", "Node", "Client"),
  ],
  async load() {
    const rows = (await getSlowCommands()).groups.map(({ name, count: runs, meanUs, slowest }) => ({
      id: name,
      cells: [
        name,
        latency(slowest.durationUs),
        latency(meanUs),
        count(runs),
        visible(slowest.words.join(" ")),
        moment(slowest.atMs),
        slowest.node,
        shortName(`${slowest.address} ${slowest.clientName}`),
      ],
    }));
    return { note: "The last 30 to 60 minutes, the slowest first. The time of a write includes its fsync.", rows };
  },
};

/** @type {ListingKind} */
export const SLOW_COMMANDS = {
  id: "slow-commands",
  needs: "slowlog|get",
  columns: [...texts("Time"), ...numbers("Duration"), ...texts("Command and keys", "Node", "Client")],
  async load() {
    const { commands, nodes, slowerThanUs } = await getSlowCommands();
    const rows = commands
      .slice(0, SHOWN_SLOW_COMMANDS)
      .map(({ node, id, atMs, durationUs, words, address, clientName }) => ({
        id: `${node} ${id}`,
        cells: [
          moment(atMs),
          latency(durationUs),
          visible(words.join(" ")),
          node,
          shortName(`${address} ${clientName}`),
        ],
      }));
    const rule =
      slowerThanUs < 0
        ? "This node records none."
        : `This node records those that take ${latency(slowerThanUs)} or more.`;
    return {
      note: `${plural(rows.length, "command", "commands")} at ${nodes.join(", ")}, the newest first. ${rule}`,
      rows,
    };
  },
};
