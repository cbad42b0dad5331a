// The figures of bench:endurance that must stay level: how they are read, compared and drawn.
import { readdirSync } from "node:fs";
import { stepChart } from "../lib/chart.mjs";

const MIB = 2 ** 20;

const quantile = (numbers, share) => numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length * share)];

/**
 * A figure may grow by the factor `most`, or by `noise`. Its level in a period is the median, or the quantile `share`: the
 * heap is judged by its low points, after collections.
 */
const FIGURES = {
  residentMib: { title: "resident memory, MiB", most: 1.1, noise: 0 },
  heapMib: { title: "JavaScript heap, MiB", most: 1.1, noise: 1, share: 0.1 },
  descriptors: { title: "open descriptors", most: 1, noise: 4 },
  // Over half of it is constant: see ageing.mjs.
  liveKib: { title: "live data on disk, KiB", most: 1.12, noise: 64 },
  deadKeys: { title: "dead keys", most: 1.3, noise: 100 },
  cpuMsPerSecond: { title: "processor time, ms per second", most: 1.5, noise: 10 },
  medianMs: { title: "median latency of all programs, ms", most: 2, noise: 2, isOfClients: true },
  p99Ms: { title: "p99 of all programs, ms", most: 3, noise: 20, isOfClients: true },
};

const lastCpu = new WeakMap();

function cpuMsPerSecondOf(child) {
  const [before, now] = [lastCpu.get(child), { seconds: child.cpuSeconds(), atMs: performance.now() }];
  lastCpu.set(child, now);
  return before === undefined ? 0 : Math.round((1e6 * (now.seconds - before.seconds)) / (now.atMs - before.atMs));
}

/** Null: the node is down or frozen. */
async function readNode({ plan, process: child }) {
  try {
    const signal = AbortSignal.timeout(8000);
    const page = await (await fetch(`http://127.0.0.1:${plan.httpPort}/metrics`, { signal })).text();
    const metric = (name) => Number(new RegExp(`^${name}(?:\\{.*\\})? (.+)$`, "m").exec(page)[1]);
    return {
      residentMib: child.memoryMib(),
      heapMib: Number((metric("nodejs_heap_size_used_bytes") / MIB).toFixed(1)),
      descriptors: readdirSync(`/proc/${child.pid}/fd`).length,
      liveKib: Math.round(metric("plogdb_node_live_bytes") / 1024),
      deadKeys: metric("plogdb_node_dead_keys"),
      cpuMsPerSecond: cpuMsPerSecondOf(child),
    };
  } catch {
    return null;
  }
}

/** The figures of each node, together with the latencies of the clients. */
export async function readSample(nodes, durationsMs) {
  const [medianMs, p99Ms] = [0.5, 0.99].map((share) => Number(quantile(durationsMs, share)?.toFixed(1) ?? 0));
  return (await Promise.all(nodes.map(readNode))).map((figures) => figures && { ...figures, medianMs, p99Ms });
}

/** Compares the last sixth of the run with the second one, at the node that was never restarted. */
export function compareLevels(samples) {
  const sixth = samples.length / 6;
  return Object.entries(FIGURES).map(([figure, { most, noise, share = 0.5 }]) => {
    const levelOf = (period) =>
      quantile(
        period.flatMap(([first]) => first?.[figure] ?? []),
        share,
      );
    const [early, late] = [samples.slice(sixth, 2 * sixth), samples.slice(-sixth)].map(levelOf);
    const isLevel = late <= Math.max(early * most, early + noise);
    return { figure, early, late, ratio: Number((late / early).toFixed(2)), most, isLevel };
  });
}

export function drawCurves(samples, seconds) {
  const stepsOf = (at) => samples.map((sample) => ({ ...sample[at], at }));
  const stepAt = (sixths) => (samples.length * sixths) / 6;
  return stepChart({
    systems: { "n1, never restarted": stepsOf(0), n2: stepsOf(1), n3: stepsOf(2) },
    panels: Object.entries(FIGURES).map(([figure, { title, isOfClients = false }]) => ({
      title,
      valueOf: (step) => (isOfClients && step.at > 0 ? 0 : (step[figure] ?? 0)),
      isLogarithmic: isOfClients,
    })),
    shaded: [stepAt(1), stepAt(2)],
    times: [1, 2, 3, 4, 5].map((sixths) => [stepAt(sixths), `${Number(((seconds * sixths) / 360).toFixed(1))} min`]),
    caption: "Grey: the period with which the last sixth is compared. A node that does not answer is drawn as 0.",
  });
}
