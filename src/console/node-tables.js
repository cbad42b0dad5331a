/** The rows of the tables about nodes: voting and load, memory, disks, repair, transactions. */
import { bytes, count, duration, latency, plural, rate } from "./format.js";

/** @typedef {import("../services/monitoring/cluster-report.ts").ClusterReport} ClusterReport */
/** @typedef {import("../services/monitoring/cluster-report.ts").NodeEntryReport} NodeEntry */
/** @typedef {import("../services/monitoring/cluster-report.ts").NodeReport} NodeReport */
/** @typedef {import("./live-table.js").Cell} Cell */
/** @typedef {import("./live-table.js").Column} Column */
/** @typedef {import("./live-table.js").Row} Row */
/** @typedef {import("./load.js").Load} Load */

const SLOW_FLUSH_US = 100_000;
const OLD_INTENT_MS = 5000;
/** Each start and each busy moment leaves something to compare or fetch. Only work that takes longer is news. */
const BRIEF_WORK_MS = 10_000;
/** What a key takes in the store at least. */
const LEAST_RECORD_BYTES = 170;

/** By zone, then in the order of the cluster's list. @param {readonly NodeEntry[]} nodes */
export function byZone(nodes) {
  return nodes.toSorted((a, b) => (a.zone < b.zone ? -1 : a.zone > b.zone ? 1 : 0));
}

/** @type {readonly Column[]} */
export const NODE_COLUMNS = [
  { title: "Node" },
  { title: "Zone" },
  { title: "State", help: "a node that “votes” counts towards the majority that every read and write needs" },
  { title: "Keys", number: true },
  { title: "Clients", number: true },
  { title: "Reads/s", number: true },
  { title: "Writes/s", number: true },
  { title: "Read p99", help: "99 of 100 reads were quicker", number: true },
  { title: "Write p99", number: true },
  { title: "Memory", number: true },
  { title: "Cache", number: true, help: "the part of the memory that holds values" },
  { title: "CPU", number: true, help: "100 % is one whole processor" },
  { title: "Uptime", number: true },
  { title: "Version" },
  { title: "Redis port" },
  { title: "" },
];

/** @param {ClusterReport} cluster @param {ReadonlyMap<string, Load>} loads @returns {readonly Row[]} */
export function nodeRows({ nodes, user }, loads) {
  const sick = nodes.flatMap(({ report }) => report?.sick ?? []);
  return byZone(nodes).map((node) => {
    const { id, zone, client, report, drained } = node;
    const load = loads.get(id);
    const numbers =
      report === null
        ? ["", "", "", "", "", "", "", "", "", ""]
        : [
            count(report.keys),
            count(report.clients),
            rate(load?.reads ?? null),
            rate(load?.writes ?? null),
            latency(load?.readUs ?? null),
            latency(load?.writeUs ?? null),
            bytes(report.memory.usedBytes),
            bytes(report.cache.bytes),
            `${count(100 * report.processorLoad)} %`,
            duration(report.uptimeMs),
          ];
    const [verb, name] = drained ? ["Use again", `Use ${id} again`] : ["Drain", `Drain ${id}: clients use it last`];
    const action = user.may.includes("replica|drain") ? { text: verb, button: name } : "";
    return {
      id,
      cells: [
        id,
        zone,
        stateOf(node, sick.find((one) => one.node === id)?.sickness),
        ...numbers,
        report?.version ?? "",
        { text: client, tone: "quiet" },
        action,
      ],
    };
  });
}

/** @param {NodeEntry} node @param {string | undefined} sickness @returns {Cell} */
function stateOf({ reachable, report, drained }, sickness) {
  const more = drained ? ", drained" : "";
  if (sickness !== undefined)
    return { text: `sick: ${sickness === "late" ? "answers late" : "disk stalls"}${more}`, tone: "bad" };
  if (report === null) return { text: (reachable ? "no report" : "not reached") + more, tone: "bad" };
  if (report.state !== "serving") return { text: report.state + more, tone: "bad" };
  if (report.mode === "learner") return { text: `restores its votes${more}`, tone: "warn" };
  if (report.mode === "learner-by-order") return { text: `learner, does not vote${more}`, tone: "warn" };
  if (report.isWarming) return { text: `warms up${more}`, tone: "warn" };
  return `votes${more}`;
}

/** @type {readonly Column[]} */
export const MEMORY_COLUMNS = [
  { title: "Node" },
  { title: "Key memory", help: "the used share of the memory for keys. At 100 %, writes that add data are refused" },
  {
    title: "Room for keys",
    help: "an estimate of how many more keys fit into memory, with names as long as the present ones",
    number: true,
  },
  { title: "Index", number: true },
  { title: "Cache", number: true },
  { title: "Other", help: "JavaScript, scripts, and the buffers of clients and disks", number: true },
  { title: "Limit", number: true },
];

/** @param {ClusterReport} cluster @returns {readonly Row[]} */
export function memoryRows({ nodes }) {
  return reported(nodes).map(([id, report]) => {
    const { memory, cache } = report;
    const { usedBytes, limitBytes, indexBytes, keys } = memory;
    const sizes = [indexBytes, cache.bytes, Math.max(0, usedBytes - indexBytes - cache.bytes), limitBytes].map(bytes);
    if (keys === undefined) return { id, cells: [id, "no limit", "–", ...sizes] };
    const share = Math.min(1, keys.neededBytes / keys.limitBytes);
    /** @type {Cell} */
    const use = { text: `${Math.floor(100 * share)} %`, bar: [{ share, tone: "live" }] };
    return { id, cells: [id, use, roomCell(keys, report), ...sizes] };
  });
}

/** @param {{ readonly fit: number, readonly level: string }} memory @param {NodeReport} report @returns {Cell} */
function roomCell({ fit, level }, { keys, disk }) {
  const text = count(Number(fit.toPrecision(2)));
  if (level !== "plenty") return { text, tone: level === "full" ? "bad" : "warn" };
  const keyBytes = Math.max(LEAST_RECORD_BYTES, keys === 0 ? 0 : disk.liveBytes / keys);
  return fit * keyBytes > disk.totalBytes - disk.liveBytes ? "the disk fills first" : text;
}

/** @type {readonly Column[]} */
export const DISK_COLUMNS = [
  { title: "Node" },
  { title: "Use", help: "a store is full before 100 %, because it keeps a reserve for merge and deletions" },
  { title: "Level", help: "free space. “plenty” and “merging” are normal; then come “writes wait” and “full”" },
  { title: "Live", number: true },
  { title: "To reclaim", help: "old values, whose space merge frees", number: true },
  { title: "Size", number: true },
  { title: "Merge", number: true },
  { title: "Fsync", help: "the time of a durable write", number: true },
  { title: "Full in", number: true },
];

/** @param {ClusterReport} cluster @returns {readonly Row[]} */
export function diskRows({ nodes }) {
  return reported(nodes).map(([id, { disk, space }]) => {
    const { spaceLevel, totalBytes, liveBytes, deadBytes, mergeBytesPerSecond, flushUs } = disk;
    const seconds = space.secondsToFull;
    const isFull = spaceLevel === "full";
    const whole = Math.max(1, totalBytes);
    const percent = `${Math.round((100 * liveBytes) / whole)} %`;
    /** @type {Cell} */
    const use = {
      text: isFull ? "no space left" : percent,
      bar: [
        { share: liveBytes / whole, tone: "live" },
        { share: deadBytes / whole, tone: "dead" },
      ],
    };
    const level = { plenty: "plenty", soft: "merging", hard: "writes wait", full: "full" }[spaceLevel] ?? spaceLevel;
    return {
      id,
      cells: [
        id,
        use,
        spaceLevel === "hard" || spaceLevel === "full" ? { text: level, tone: "bad" } : level,
        bytes(liveBytes),
        bytes(deadBytes),
        bytes(totalBytes),
        mergeBytesPerSecond > 0 ? `${bytes(mergeBytesPerSecond)}/s` : "idle",
        flushUs > SLOW_FLUSH_US ? { text: latency(flushUs), tone: "warn" } : latency(flushUs),
        isFull ? "now" : seconds === null ? "–" : duration(seconds * 1000),
      ],
    };
  });
}

/** @type {readonly Column[]} */
export const REPAIR_COLUMNS = [
  { title: "Node" },
  { title: "Undecided", help: "writes whose outcome the node does not know yet; normal for a moment", number: true },
  { title: "To fetch", help: "keys that are newer at other nodes", number: true },
  { title: "No vote", help: "keys that the node has lost and not restored yet", number: true },
  { title: "Progress", help: "of the present repair, or else of the regular comparison with the other nodes" },
  { title: "Last one", number: true },
  { title: "It found" },
  { title: "Scrub", help: "the search for damage on the disk" },
];

/** @param {ClusterReport} cluster @returns {readonly Row[]} */
export function repairRows({ nodes }) {
  return reported(nodes).map(([id, report]) => {
    const { undecided, catchUp, verification, loss, learners, scrub, bucketsTotal, repair } = report;
    const { level1, level2: old } = undecided;
    const share = repair?.share ?? verification.bucketsDone / Math.max(1, bucketsTotal);
    const done = `${Math.round(100 * share)} %`;
    const left = typeof repair?.secondsLeft === "number" ? `, ${duration(1000 * repair.secondsLeft)} left` : "";
    return {
      id,
      isNotable: repair !== null && (repair.step === "copying" || 1000 * (repair.secondsLeft ?? 0) >= BRIEF_WORK_MS),
      cells: [
        id,
        old > 0 ? { text: `${count(level1 + old)}, ${count(old)} over 1 s`, tone: "warn" } : count(level1),
        catchUp.ageMs >= BRIEF_WORK_MS
          ? { text: `${count(catchUp.backlog)} for ${duration(catchUp.ageMs)}`, tone: "warn" }
          : count(catchUp.backlog),
        loss.open ? { text: "most keys", tone: "warn" } : count(learners),
        { text: repair ? `${repair.step}: ${done}${left}` : done, bar: [{ share, tone: "live" }] },
        verification.sinceMs < 0 ? "never" : `${duration(verification.sinceMs)} ago`,
        foundBy(report),
        scrub.damagedRecords > 0
          ? { text: `${plural(scrub.damagedRecords, "damaged record", "damaged records")}`, tone: "warn" }
          : scrub.passes === 0
            ? "no damage so far"
            : `${plural(scrub.passes, "pass", "passes")}, no damage`,
      ],
    };
  });
}

/** @param {NodeReport} report @returns {Cell} */
function foundBy({ verification: { found, sinceMs } }) {
  if (found.diverged > 0) return { text: `${plural(found.diverged, "key", "keys")} diverged`, tone: "bad" };
  // These are repaired at once.
  if (found.behind > 0) return `${plural(found.behind, "key", "keys")} to fetch`;
  if (found.undecided > 0) return `${count(found.undecided)} undecided`;
  return sinceMs < 0 ? "–" : "no difference";
}

/** @param {readonly NodeEntry[]} nodes @returns {readonly (readonly [string, NodeReport])[]} */
function reported(nodes) {
  return byZone(nodes).flatMap(({ id, report }) => (report === null ? [] : [/** @type {const} */ ([id, report])]));
}

/** How many nodes of each zone answer. Empty if zones and nodes are the same, or if there is one zone. @param {ClusterReport} cluster */
export function zonesText({ nodes }) {
  const zones = [...new Set(byZone(nodes).map(({ zone }) => zone))];
  if (zones.length < 2 || zones.length === nodes.length) return "";
  const texts = zones.map((zone) => {
    const all = nodes.filter((node) => node.zone === zone);
    return `zone ${zone}: ${count(all.filter(({ report }) => report !== null).length)} of ${count(all.length)} answer`;
  });
  return texts.join(" · ");
}

/** @type {readonly Column[]} */
export const TRANSACTION_COLUMNS = [
  { title: "Node" },
  { title: "Commits", help: "of transactions, scripts and structures, since the start of the node", number: true },
  { title: "Conflicts", help: "attempts that ran again, because another writer came first", number: true },
  { title: "Intents", help: "keys with a change whose transaction has not ended. Their writers wait", number: true },
  { title: "Oldest intent", number: true },
];

/** @param {ClusterReport} cluster @returns {readonly Row[]} */
export function transactionRows({ nodes }) {
  return reported(nodes).map(([id, { transactions }]) => {
    const { commits, conflicts, intents, oldestIntentMs } = transactions;
    const text = intents === 0 ? "–" : duration(oldestIntentMs);
    return {
      id,
      cells: [
        id,
        count(commits),
        count(conflicts),
        count(intents),
        oldestIntentMs < OLD_INTENT_MS ? text : { text, tone: "warn" },
      ],
    };
  });
}
