/** Requests to the node that served the page. Addresses are relative, so that a proxy may add a prefix. */
import { hexOf } from "./format.js";

/** An answer that is an error. The message is for people. */
export class RequestError extends Error {
  /** @param {number} status 0 = the node did not answer @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Longer than the node waits for the others. */
const TIMEOUT_MS = 8000;

/**
 * @param {string} path
 * @param {RequestInit} options
 * @returns {Promise<Response>} rejects with a RequestError
 */
export async function request(path, options = {}) {
  // The address of the page can contain a password, which `fetch` refuses. The browser sends it by itself.
  const url = new URL(path, location.origin + location.pathname);
  let response;
  try {
    response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS), ...options });
  } catch {
    throw new RequestError(0, "this node does not answer");
  }
  if (response.ok) return response;
  if (response.status === 401) throw new RequestError(401, "the name or the password is wrong, or has changed");
  const text = await response.text().catch(() => "");
  throw new RequestError(response.status, messageOf(text) ?? `the node answered with status ${response.status}`);
}

/** @param {string} text */
function messageOf(text) {
  try {
    const { message } = JSON.parse(text);
    return typeof message === "string" ? message : null;
  } catch {
    return null;
  }
}

/** @param {string} query @returns {Promise<import("../services/monitoring/cluster-report.ts").ClusterReport>} */
export async function getCluster(query) {
  return await (await request(`v1/cluster${query}`)).json();
}

/** @returns {Promise<import("../services/monitoring/cluster-report.ts").HotKeysReport>} */
export async function getHotKeys() {
  return await (await request("v1/hotkeys")).json();
}

/**
 * It has no time limit, because its time grows with the number of all keys.
 * @param {string} prefix
 * @param {number} database
 * @returns {Promise<import("../services/monitoring/cluster-report.ts").UsageReport>}
 */
export async function getUsage(prefix, database) {
  const query = new URLSearchParams({ prefix, database: String(database) });
  return await (await request(`v1/usage?${query}`, { signal: null })).json();
}

/** @returns {Promise<import("../services/monitoring/cluster-report.ts").ClientsReport>} */
export async function getClients() {
  return await (await request("v1/clients")).json();
}

/** @returns {Promise<import("../services/monitoring/cluster-report.ts").EventsReport>} */
export async function getEvents() {
  return await (await request("v1/events")).json();
}

/** @returns {Promise<import("../services/monitoring/cluster-report.ts").UsersReport>} */
export async function getUsers() {
  return await (await request("v1/users")).json();
}

/** @returns {Promise<import("../services/monitoring/cluster-report.ts").SlowReport>} */
export async function getSlowCommands() {
  return await (await request("v1/slowlog")).json();
}

/**
 * @param {Uint8Array} key
 * @param {number} database
 * @returns {Promise<import("../services/monitoring/cluster-report.ts").PlogReport>}
 */
export async function getPlog(key, database) {
  return await (await request(`v1/plog/?hex=${hexOf(key, "")}&database=${database}`)).json();
}

/**
 * @param {Uint8Array} key
 * @param {number} database
 * @param {number} from
 * @param {"short" | "long"} texts how much of each text is wanted
 * @returns {Promise<import("../services/monitoring/cluster-report.ts").ContentsReport>}
 */
export async function getContents(key, database, from, texts) {
  const query = `database=${database}&from=${from}${texts === "long" ? "&long" : ""}`;
  return await (await request(`v1/contents/?hex=${hexOf(key, "")}&${query}`)).json();
}

/**
 * @param {string} match
 * @param {number} database
 * @param {string} cursor
 * @returns {Promise<import("../services/monitoring/cluster-report.ts").ScanReport>}
 */
export async function getNames(match, database, cursor) {
  return await (await request(`v1/scan?${new URLSearchParams({ match, database: String(database), cursor })}`)).json();
}

/** @param {import("../services/monitoring/cluster-report.ts").EncodedName} name */
export function bytesOf({ value, encoding }) {
  if (encoding === "utf-8") return new TextEncoder().encode(value);
  return Uint8Array.from(atob(value), (character) => character.charCodeAt(0));
}
