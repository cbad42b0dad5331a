/**
 * The console: asks the node that served it for the state of all nodes while the page is visible, and shows the answers. After
 * a failed request, it shows nothing of the earlier answers but the names of the nodes.
 */
import { placeOf, viewOf } from "./address.js";
import { getCluster, request, RequestError } from "./api.js";
import { BACKGROUND_COLUMNS, backgroundRows } from "./background-table.js";
import { Chart } from "./chart.js";
import { element, find, setText } from "./dom.js";
import { FoldedTable } from "./folded-table.js";
import { latency, rate } from "./format.js";
import { KeyList } from "./key-list.js";
import { KeyView } from "./key-view.js";
import { Listing } from "./listing.js";
import { CLIENTS, EVENTS, HOT_KEYS, SLOW_COMMANDS, SLOW_GROUPS, USERS } from "./listings.js";
import { LiveTable } from "./live-table.js";
import { LOAD_OF_PREFIXES, LOAD_OF_USERS } from "./load-causes.js";
import { historyOf, loadBetween } from "./load.js";
import {
  DISK_COLUMNS,
  diskRows,
  MEMORY_COLUMNS,
  memoryRows,
  NODE_COLUMNS,
  nodeRows,
  REPAIR_COLUMNS,
  repairRows,
  TRANSACTION_COLUMNS,
  transactionRows,
  zonesText,
} from "./node-tables.js";
import { PrefixSizes } from "./prefix-sizes.js";
import { copiesText, summaryOf } from "./summary.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").ClusterReport} ClusterReport */

const POLL_MS = 2000;
/** After a longer pause, the history of the nodes fills the gap in the charts. */
const HISTORY_AFTER_MS = 15_000;

const summary = find("#summary", HTMLElement);
const updated = find("#updated", HTMLElement);
const copies = find("#copies", HTMLElement);
const pause = find("#pause", HTMLButtonElement);
const throughput = new Chart("Operations per second", ["Reads", "Writes"], rate);
const latencies = new Chart("Latency, 99th percentile", ["Reads", "Writes"], latency);
const failures = new Chart("Failed requests per second", ["Refused", "Unknown"], rate);
const waits = new Chart("Wait for the event loop", ["Busiest node"], latency);
find("#charts", HTMLElement).append(throughput.root, latencies.root, failures.root, waits.root);
const background = new FoldedTable("#background", BACKGROUND_COLUMNS);
const nodes = new LiveTable("Nodes", NODE_COLUMNS, (id) => void toggleDrained(id));
const memory = new FoldedTable("#memory", MEMORY_COLUMNS);
const disks = new FoldedTable("#disks", DISK_COLUMNS);
const repair = new FoldedTable("#repair", REPAIR_COLUMNS);
const transactions = new FoldedTable("#transactions", TRANSACTION_COLUMNS);
const [nodeMessage, repairMessage] = [statusLine(), statusLine()];
find("#nodes", HTMLElement).append(nodes.root, nodes.legend, nodeMessage);
const verify = element("button", { type: "button", hidden: "" }, "Compare all replicas now");
repair.root.append(verify, repairMessage);
const keyList = new KeyList(new PrefixSizes());
const keyView = new KeyView();
/** Only those of the visible view are refreshed. @type {Readonly<Record<string, readonly Pick<Listing, "refresh">[]>>} */
const listings = {
  health: [new Listing(EVENTS)],
  keys: [new Listing(HOT_KEYS), keyView],
  load: [new Listing(LOAD_OF_USERS), new Listing(LOAD_OF_PREFIXES)],
  clients: [new Listing(USERS), new Listing(CLIENTS)],
  slow: [new Listing(SLOW_GROUPS), new Listing(SLOW_COMMANDS)],
};

/** @type {ClusterReport | null} */
let last = null;
let lastMs = 0;
let isPolling = false;
/** Each further request would open the browser's dialog again, and count as a failed login. */
let needsLogin = false;
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

/** For the results of changes. */
function statusLine() {
  return element("p", { role: "status", class: "quiet" });
}

function isPaused() {
  return pause.getAttribute("aria-pressed") === "true" || document.hidden;
}

async function poll() {
  clearTimeout(timer);
  if (isPolling || needsLogin || isPaused()) return;
  isPolling = true;
  try {
    const cluster = await getCluster(last === null || Date.now() - lastMs > HISTORY_AFTER_MS ? "?history" : "");
    lastMs = Date.now();
    show(cluster);
    last = cluster;
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    needsLogin = error.status === 401;
    showNoNews(error.message);
  } finally {
    await refreshListings().finally(() => {
      isPolling = false;
      timer = setTimeout(() => void poll(), POLL_MS);
    });
  }
}

async function refreshListings() {
  const may = last?.user.may;
  if (may !== undefined && !needsLogin)
    await Promise.all((listings[viewOf(location.hash)] ?? []).map((one) => one.refresh(may)));
}

function showView() {
  if (needsLogin) return;
  const view = viewOf(location.hash);
  for (const part of document.querySelectorAll("[data-view]"))
    part.toggleAttribute("hidden", part.getAttribute("data-view") !== view);
  for (const link of document.querySelectorAll("#views a"))
    link.setAttribute("aria-current", link.getAttribute("href") === `#${view}` ? "page" : "false");
  if (view === "keys") {
    void keyList.show(placeOf(location.hash));
    keyView.show(placeOf(location.hash));
  } else keyList.forget();
  void refreshListings();
}

/** @param {ClusterReport} cluster */
function show(cluster) {
  document.body.classList.remove("stale");
  document.title = `${cluster.cluster} – plogdb`;
  setText(find("#cluster", HTMLElement), cluster.cluster);
  const { tone, text } = summaryOf(cluster);
  setText(summary, text);
  summary.className = tone;
  setText(updated, `As ${cluster.node} sees it at ${new Date(cluster.atMs).toLocaleTimeString()}`);
  keyView.maxKeyBytes = cluster.maxKeyBytes;
  setText(copies, copiesText(cluster));
  const loads = last === null ? { all: null, nodes: new Map() } : loadBetween(last, cluster);
  const earlier = historyOf(cluster).filter(({ atMs }) => atMs > (last?.atMs ?? 0));
  const now = loads.all === null || earlier.length > 0 ? [] : [{ atMs: cluster.atMs, ...loads.all }];
  for (const { atMs, reads, writes, readUs, writeUs, refused, unknown } of [...earlier, ...now]) {
    throughput.add({ atMs, values: [reads, writes] });
    latencies.add({ atMs, values: [readUs, writeUs] });
    failures.add({ atMs, values: [refused, unknown] });
  }
  waits.add({
    atMs: cluster.atMs,
    values: [Math.max(0, ...cluster.nodes.map(({ report }) => report?.background.ownWaitUs ?? 0))],
  });
  setText(find("#zones", HTMLElement), zonesText(cluster));
  showNodes(cluster, loads.nodes);
}

/** @param {string} why */
function showNoNews(why) {
  const remedy = needsLogin ? "Reload this page to log in." : "Try the console of another node.";
  setText(summary, `No news: ${why}. ${remedy}`);
  summary.className = "bad";
  document.body.classList.add("stale");
  // What the login has shown ends with it. A reload brings the views back.
  if (needsLogin) for (const part of document.querySelectorAll("[data-view]")) part.replaceChildren();
  if (last === null) return;
  setText(updated, `${last.node} last answered at ${new Date(last.atMs).toLocaleTimeString()}`);
  setText(copies, "");
  if (needsLogin) return;
  setText(find("#zones", HTMLElement), "");
  const unknown = last.nodes.map((node) => ({ ...node, reachable: true, drained: false, report: null }));
  showNodes({ ...last, nodes: unknown, problems: [], user: { ...last.user, may: [] } }, new Map());
}

/** @param {ClusterReport} cluster @param {ReadonlyMap<string, import("./load.js").Load>} loads */
function showNodes(cluster, loads) {
  showProblems(cluster);
  background.update(backgroundRows(cluster));
  nodes.update(nodeRows(cluster, loads));
  memory.update(memoryRows(cluster));
  disks.update(diskRows(cluster));
  repair.update(repairRows(cluster));
  transactions.update(transactionRows(cluster));
  verify.hidden = !cluster.user.may.includes("replica|verify");
}

let shownProblems = "";

/** @param {ClusterReport} cluster */
function showProblems({ problems }) {
  const text = JSON.stringify(problems);
  if (text === shownProblems) return;
  shownProblems = text;
  const items = problems.map((problem) =>
    element("li", { class: problem.severity }, element("strong", {}, problem.text), ` ${problem.remedy}`),
  );
  find("#problems ul", HTMLElement).replaceChildren(...items);
  find("#problems", HTMLElement).hidden = items.length === 0;
}

/** @param {string} id */
async function toggleDrained(id) {
  const isDrained = last?.nodes.find((node) => node.id === id)?.drained === true;
  const [method, done] = isDrained ? ["DELETE", "in use again"] : ["PUT", "drained: cluster clients use it last"];
  await change(`v1/cluster/drained/${id}`, method, nodeMessage, `${id} is ${done}.`);
}

/** @param {string} path @param {string} method @param {HTMLElement} message @param {string} done */
async function change(path, method, message, done) {
  try {
    await request(path, { method });
    setText(message, done);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    setText(message, `Not done: ${error.message}.`);
  }
  await poll();
}

verify.addEventListener(
  "click",
  () => void change("v1/cluster/verification", "PUT", repairMessage, "The nodes compare their data."),
);
pause.addEventListener("click", () => {
  pause.setAttribute("aria-pressed", String(pause.getAttribute("aria-pressed") !== "true"));
  void poll();
});
document.addEventListener("visibilitychange", () => void poll());
// Following this link would leave the view.
find(".skip", HTMLElement).addEventListener("click", (event) => {
  event.preventDefault();
  find("#main", HTMLElement).focus();
});
// A link to the present address changes nothing by itself.
document.addEventListener("click", ({ target }) => {
  if (!(target instanceof Element) || target.closest("a")?.getAttribute("href") !== location.hash) return;
  if (placeOf(location.hash).key === null) keyList.forget();
  showView();
});
window.addEventListener("hashchange", showView);
showView();
void poll();
