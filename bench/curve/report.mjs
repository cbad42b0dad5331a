// @ts-check
// The table of one or several runs of the curve, and the picture of one.
import { stepChart } from "../lib/chart.mjs";
import { medianOf } from "../lib/table.mjs";
import { figuresOf } from "./pool.mjs";

/** @typedef {import("./pool.mjs").Second} Second */
/** @typedef {{ event: string, from: number, to: number, complete: boolean }} Span */
/** @typedef {{ capacity: number, spans: Span[], seconds: Second[], loadSeconds: number }} Run */

const MOST_TIME_LABELS = 12;

/** A row includes the pause after its event. @param {Run} run */
export function rowsOf({ spans, seconds }) {
  return spans.map(({ event, from, to, complete }, at) => {
    const figures = figuresOf(seconds.slice(Math.floor(from), Math.floor(spans[at + 1]?.from ?? Infinity)));
    return { event, seconds: Number((to - from).toFixed(1)), complete, ...figures };
  });
}

/** For each event: the sums of counts, and the medians of times. @param {readonly Run[]} runs */
export function totalsOf(runs) {
  const all = runs.flatMap(rowsOf);
  return [...new Set(all.map(({ event }) => event))].map((event) => {
    const rows = all.filter((row) => row.event === event);
    const sum = (/** @type {"complete" | "offered" | "failed" | "repeated"} */ name) =>
      rows.reduce((total, row) => total + Number(row[name]), 0);
    const tails = rows.map(({ p99Ms }) => p99Ms);
    return {
      ...{ event, runs: rows.length, seconds: Number(medianOf(rows.map(({ seconds }) => seconds)).toFixed(1)) },
      ...{ complete: sum("complete"), offered: sum("offered"), failed: sum("failed"), repeated: sum("repeated") },
      ...{ p99Ms: medianOf(tails), mostP99Ms: Math.max(...tails) },
    };
  });
}

/** The run with the most failures, or else with the highest p99. @param {readonly Run[]} runs */
export function worstOf(runs) {
  return runs.reduce((worst, run) => {
    const [a, b] = [figuresOf(worst.seconds), figuresOf(run.seconds)];
    return (b.failed - a.failed || b.p99Ms - a.p99Ms) > 0 ? run : worst;
  });
}

/**
 * @param {Run} run
 * @param {string} title
 * @param {string} caption
 */
export function chartOf({ spans: [, ...events], seconds, loadSeconds }, title, caption) {
  const step = 10 * Math.ceil(loadSeconds / MOST_TIME_LABELS / 10);
  return stepChart({
    systems: { [title]: seconds.slice(0, loadSeconds) },
    panels: [
      { title: "requests served per second", valueOf: (/** @type {Second} */ { served }) => served },
      { title: "failed requests per second", valueOf: (/** @type {Second} */ one) => figuresOf([one]).failed },
      { title: "p99 in ms", valueOf: (/** @type {Second} */ one) => figuresOf([one]).p99Ms, isLogarithmic: true },
    ],
    shaded: events.flatMap(({ from, to }) => [from, to]),
    times: Array.from({ length: Math.floor(loadSeconds / step) + 1 }, (_, at) => [at * step, `${at * step} s`]),
    notes: events.map(({ event, from, to }) => [(from + to) / 2, event]),
    caption,
  });
}
