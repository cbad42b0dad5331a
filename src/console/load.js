/**
 * Computes the load between two reports: operations per second and quantiles of latency. The nodes only count.
 */

/** @typedef {import("../services/monitoring/cluster-report.ts").ClusterReport} ClusterReport */
/** @typedef {import("../services/monitoring/cluster-report.ts").Durations} Durations */
/** @typedef {Record<"old" | "now", import("../services/monitoring/cluster-report.ts").LoadSample>} Step */

/**
 * @typedef {object} Load
 * @property {number} reads per second
 * @property {number} writes per second
 * @property {number} refused per second
 * @property {number} unknown per second
 * @property {number | null} readUs the 99th percentile; null = there was none
 * @property {number | null} writeUs
 */

/**
 * @typedef {object} ClusterLoad
 * @property {Load | null} all null: no node has two reports
 * @property {ReadonlyMap<string, Load>} nodes
 */

/**
 * @param {ClusterReport} before
 * @param {ClusterReport} now
 * @returns {ClusterLoad}
 */
export function loadBetween(before, now) {
  const seconds = (now.atMs - before.atMs) / 1000;
  /** @type {Map<string, Load>} */
  const nodes = new Map();
  /** @type {Step[]} */
  const steps = [];
  if (seconds <= 0) return { all: null, nodes };
  for (const { id, report } of now.nodes) {
    const old = before.nodes.find((node) => node.id === id)?.report ?? null;
    // After a restart the counters begin again.
    if (report === null || old === null || report.uptimeMs < old.uptimeMs) continue;
    steps.push({ old, now: report });
    nodes.set(id, loadOf(steps.slice(-1), seconds));
  }
  return { all: steps.length === 0 ? null : loadOf(steps, seconds), nodes };
}

/**
 * The load of the last minutes, the oldest first. The nodes take their samples at the same interval, so they are matched
 * by their distance from the newest one.
 * @param {ClusterReport} cluster
 * @returns {(Load & { atMs: number })[]}
 */
export function historyOf({ nodes, atMs }) {
  const reports = nodes.flatMap(({ report }) => report ?? []);
  const loads = [];
  for (let back = 1; ; back++) {
    const steps = reports.flatMap(({ history = [], uptimeMs }) => {
      const [old, now] = [history.at(-back - 1), history.at(-back)];
      return old === undefined || now === undefined ? [] : [{ old, now, agoMs: uptimeMs - now.uptimeMs }];
    });
    const [first] = steps;
    if (first === undefined) return loads.toSorted((a, b) => a.atMs - b.atMs);
    const seconds = Math.max(1, (first.now.uptimeMs - first.old.uptimeMs) / 1000);
    loads.push({ atMs: atMs - first.agoMs, ...loadOf(steps, seconds) });
  }
}

/** @param {readonly Step[]} steps one for each node @param {number} seconds @returns {Load} */
function loadOf(steps, seconds) {
  const reads = sum(steps.map(({ old, now }) => difference(old.reads, now.reads)));
  const writes = sum(steps.map(({ old, now }) => difference(old.writes, now.writes)));
  const failed = (/** @type {"refused" | "unknown"} */ how) =>
    steps.reduce(
      (total, { old, now }) => total + Math.max(0, (now.failures?.[how] ?? 0) - (old.failures?.[how] ?? 0)),
      0,
    );
  return {
    refused: failed("refused") / seconds,
    unknown: failed("unknown") / seconds,
    reads: reads.count / seconds,
    writes: writes.count / seconds,
    readUs: quantile(reads, 0.99),
    writeUs: quantile(writes, 0.99),
  };
}

/** @param {Durations} old @param {Durations} now @returns {Durations} */
function difference(old, now) {
  return {
    count: Math.max(0, now.count - old.count),
    sumUs: Math.max(0, now.sumUs - old.sumUs),
    buckets: now.buckets.map(([bound, count], at) => [bound, Math.max(0, count - (old.buckets[at]?.[1] ?? 0))]),
  };
}

/** @param {readonly Durations[]} all @returns {Durations} */
function sum(all) {
  const [first] = all;
  return {
    count: all.reduce((total, one) => total + one.count, 0),
    sumUs: all.reduce((total, one) => total + one.sumUs, 0),
    buckets: (first?.buckets ?? []).map(([bound], at) => [
      bound,
      all.reduce((total, one) => total + (one.buckets[at]?.[1] ?? 0), 0),
    ]),
  };
}

/**
 * Interpolated within its bucket, as histogram_quantile of Prometheus does.
 * @param {Durations} durations
 * @param {number} share
 */
export function quantile({ count, buckets }, share) {
  if (count === 0) return null;
  const rank = share * count;
  let [lower, below] = [0, 0];
  for (const [bound, upTo] of buckets) {
    if (upTo >= rank) return lower + ((bound - lower) * (rank - below)) / Math.max(1, upTo - below);
    [lower, below] = [bound, upTo];
  }
  return lower; // above the last bound
}
