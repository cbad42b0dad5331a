/** The listings of the users and prefixes that cause the load. */
import { request } from "./api.js";
import { bytes, count, keyName, rate, shortName } from "./format.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").LoadReport} LoadReport */
/** @typedef {import("./listing.js").ListingKind} ListingKind */

/** Both listings share one request. @type {Promise<LoadReport> | null} */
let asked = null;

function getLoad() {
  asked ??= request("v1/load")
    .then((response) => response.json())
    .finally(() => {
      asked = null;
    });
  return asked;
}

/** @param {LoadReport} report @param {string} text */
function noteOf({ missing }, text) {
  return missing.length === 0 ? text : `${text} No answer from ${missing.join(", ")}.`;
}

/** @param {number} value @param {number} most */
function rateCell(value, most) {
  return { text: rate(value), bar: [{ share: most === 0 ? 0 : value / most, tone: /** @type {const} */ ("live") }] };
}

/** @type {ListingKind} */
export const LOAD_OF_USERS = {
  id: "user-load",
  needs: "replica|load",
  columns: [
    { title: "User" },
    { title: "Requests per second" },
    ...["Received per second", "Sent per second", "All requests"].map((title) => ({ title, number: true })),
  ],
  async load() {
    const report = await getLoad();
    const most = report.users[0]?.perSecond.requests ?? 0;
    const rows = report.users.map(({ name, perSecond, total }, at) => ({
      id: String(at),
      cells: [
        shortName(name),
        rateCell(perSecond.requests, most),
        bytes(Math.round(perSecond.receivedBytes)),
        bytes(Math.round(perSecond.sentBytes)),
        count(total.requests),
      ],
    }));
    return {
      note: noteOf(report, "The last minute, at all ports of all nodes. The requests of this console count too."),
      rows,
    };
  },
};

/** @type {ListingKind} */
export const LOAD_OF_PREFIXES = {
  id: "prefix-load",
  needs: "replica|load",
  columns: [{ title: "Prefix" }, { title: "Operations per second" }],
  async load() {
    const report = await getLoad();
    const most = report.prefixes[0]?.operationsPerSecond ?? 0;
    const rows = report.prefixes.map(({ prefix, database, operationsPerSecond }, at) => ({
      id: String(at),
      cells: [
        (prefix === "" ? "(no / or : in the first 127 bytes)" : keyName(new TextEncoder().encode(prefix))) +
          (database === 0 ? "" : ` (database ${database})`),
        rateCell(operationsPerSecond, most),
      ],
    }));
    const text =
      rows.length === 0
        ? "No prefix that you may read was used often in the last minute."
        : "The last minute, from a sample. A key counts for each of its first three prefixes.";
    return { note: noteOf(report, text), rows };
  },
};
