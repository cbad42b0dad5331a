/** The table of the nodes' signals, and of their work in the background. */
import { count, duration, latency } from "./format.js";

/** @typedef {import("./live-table.js").Cell} Cell */
/** @typedef {import("../base/budget.ts").BudgetFigures["work"][number]} Work */

/** Each wave of expiring keys brings a lower one for a moment. */
const NOTED_URGENCY = 0.5;

const KINDS = [
  { kind: "repair", title: "Repair", help: "fetching the writes that this node lacks" },
  { kind: "moves", title: "Moves", help: "moving keys to other nodes" },
  { kind: "backup", title: "Backup", help: "reading keys for a backup" },
  { kind: "flush", title: "FLUSHDB", help: "deleting keys for FLUSHDB or FLUSHALL" },
  { kind: "collection", title: "Dead keys", help: "forgetting the names of deleted and expired keys" },
  { kind: "expiry", title: "Expiry", help: "removing the values of expired keys" },
  { kind: "pages", title: "Pages", help: "freeing unused parts of large structures" },
];

/** @type {readonly import("./live-table.js").Column[]} */
export const BACKGROUND_COLUMNS = [
  { title: "Node" },
  { title: "Flow", help: "A crowded node runs pipelines command by command. A shedding one refuses commands" },
  {
    title: "Input waits",
    help: "the mean time until the node reads a request. Above 1.5 ms, it and its peers slow their background work down",
    number: true,
  },
  {
    title: "Budget",
    help: "the part of the time that all this work may take. Each kind shows what it took, and its keys or pages that wait",
    number: true,
  },
  ...KINDS.map(({ title, help }) => ({ title, help, number: true })),
];

const FLOW_REASONS = {
  none: "",
  queue: ": clients take turns",
  backlogs: ": many busy connections",
  conflicts: ": pipelines conflict",
  overload: ": lasting overload",
  stall: ": nothing completes",
};

const percent = (/** @type {number} */ share) => `${Math.round(100 * share)} %`;

/**
 * @param {import("../services/monitoring/cluster-report.ts").ClusterReport} cluster
 * @returns {readonly import("./live-table.js").Row[]}
 */
export function backgroundRows({ nodes }) {
  return nodes.flatMap(({ id, report }) => {
    if (report === null) return [];
    const { ownWaitUs, share, brakeMs, work } = report.background;
    // The share shrinks while no work wants it. It would then look like that of an overloaded node.
    const shown = work.some(isUnderWay) ? percent(share) : "not needed";
    /** @type {Cell} */
    const budget = brakeMs > 0 ? { text: `${percent(share)}; writers pause`, tone: "warn" } : shown;
    const kinds = KINDS.map((column) =>
      column.kind === "moves" && report.movesPace
        ? movesCell(report.movesPace)
        : workCell(work.find(({ kind }) => kind === column.kind)),
    );
    const cells = [id, flowCell(report.flow), latency(ownWaitUs), budget, ...kinds];
    return { id, cells, isNotable: Boolean(report.movesPace) };
  });
}

/** @param {{ slotsLeft: number, slotsMoved: number, secondsLeft: number }} pace @returns {Cell} */
function movesCell({ slotsLeft, slotsMoved, secondsLeft }) {
  const share = slotsMoved / (slotsMoved + slotsLeft);
  return { text: `${count(slotsLeft)} slots, ${duration(1000 * secondsLeft)} left`, bar: [{ share, tone: "live" }] };
}

/** @param {import("../services/common/flow.ts").FlowReport | undefined} flow @returns {Cell} */
function flowCell(flow) {
  if (flow === undefined) return "–";
  const text = flow.state + FLOW_REASONS[flow.reason];
  return flow.state === "normal" ? text : { text, tone: flow.state === "crowded" ? "warn" : "bad" };
}

/** @param {Work} work */
function isUnderWay({ debt, share }) {
  return debt > 0 || share >= 0.005;
}

/** @param {Work | undefined} work @returns {Cell} */
function workCell(work) {
  if (work === undefined || !isUnderWay(work)) return "–";
  const unit = (work.kind === "pages" ? "page" : "key") + (work.debt === 1 ? "" : "s");
  const text = percent(work.share) + (work.debt > 0 ? `; ${count(work.debt)} ${unit} left` : "");
  return work.urgency >= NOTED_URGENCY ? { text: `${text}, growing`, tone: "warn" } : text;
}
