// Draws the charts in the report of `plogdb bench disk`. The page contains this file, uPlot, and the data of each chart.

/**
 * src/tools/disk/report/charts.ts describes the fields.
 * @typedef {{ label: string, colour: number, isDashed?: boolean, x: number[], y: (number | null)[] }} Line
 * @typedef {{ title: string, unit: string, names?: string[], isLogarithmic?: boolean, lines: Line[] }} Chart
 */

/** @type {typeof import("uplot")} */
const Plot = Reflect.get(window, "uPlot");
const COLOURS = ["#e08a00", "#2f7de1", "#0f9d76", "#cc5fa0", "#d5482a", "#8a6fe0", "#56b4e9", "#8c8c3c"];
const HEIGHT = 190;
const NUMBERS = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

/** @param {string} name */
function themed(name) {
  return () => getComputedStyle(document.body).getPropertyValue(name);
}

/** @param {number | null} value @param {string} unit */
function shown(value, unit) {
  if (value === null) return "";
  if (unit !== "ns" || value === 0) return NUMBERS.format(value);
  const power = value < 1e6 ? 1 : value < 1e9 ? 2 : 3;
  return `${NUMBERS.format(value / 1000 ** power)} ${["µs", "ms", "s"][power - 1]}`;
}

/** Powers of ten, and in a narrow range also their doubles and fives. @param {number} min @param {number} max */
function logarithmicTicks(min, max) {
  const steps = max / min > 200 ? [1] : max / min > 4 ? [1, 2, 5] : [1, 1.5, 2, 3, 5, 7];
  const all = Array.from({ length: 13 }, (_, power) => steps.map((step) => step * 10 ** power));
  return all.flat().filter((tick) => tick >= min && tick <= max);
}

/** @param {Chart} chart @returns {import("uplot").Axis[]} */
function axesOf({ unit, names, isLogarithmic }) {
  const look = {
    stroke: themed("--quiet"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: themed("--line"), width: 1 },
    ticks: { show: false },
  };
  /** @type {import("uplot").Axis} */
  const x = { ...look, size: 24, values: (_, ticks) => ticks.map((tick) => names?.[tick] ?? `${tick} s`) };
  /** @type {import("uplot").Axis} */
  const y = {
    ...look,
    size: 56,
    filter: (_, ticks) => ticks,
    values: (_, ticks) => ticks.map((tick) => shown(tick, unit)),
  };
  if (names !== undefined) x.splits = (_, __, min, max) => [...names.keys()].filter((i) => i >= min && i <= max);
  if (isLogarithmic) y.splits = (_, __, min, max) => logarithmicTicks(min, max);
  return [x, y];
}

/** @param {HTMLElement} figure @param {Chart} chart */
function draw(figure, chart) {
  const { unit, names, isLogarithmic, lines } = chart;
  /** @type {import("uplot").Series[]} */
  const series = lines.map(({ label, colour, isDashed, x }) => ({
    label,
    stroke: COLOURS[colour % COLOURS.length] ?? themed("--text"),
    width: isDashed ? 1.25 : 1.75,
    dash: isDashed ? [2, 2] : [],
    points: { show: x.length < 10 },
    value: (_, value) => shown(value ?? null, unit),
  }));
  /** @type {import("uplot").Options} */
  const options = {
    width: figure.clientWidth,
    height: HEIGHT,
    padding: [10, names === undefined ? 16 : 30, 0, 0],
    scales: {
      x: { time: false },
      y: isLogarithmic
        ? { distr: 3, range: (_, min, max) => [(min || 1) / 1.3, (max || 1) * 1.3] }
        : { range: (_, __, max) => [0, (max || 1) * 1.1] },
    },
    axes: axesOf(chart),
    legend: { markers: { dash: (_, i) => (lines[i - 1]?.isDashed ? "dotted" : "solid") } },
    series: [{}, ...series],
  };
  const plot = new Plot(options, Plot.join(lines.map(({ x, y }) => [x, y])), figure);
  plot.ctx.canvas.role = "img";
  plot.ctx.canvas.ariaLabel = `${chart.title}; the table below has the figures`;
  addEventListener("resize", () => plot.setSize({ width: figure.clientWidth, height: HEIGHT }));
}

for (const figure of document.querySelectorAll("figure")) {
  draw(figure, JSON.parse(figure.querySelector("script")?.text ?? ""));
}
