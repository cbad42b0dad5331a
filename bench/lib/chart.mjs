// Draws figures over time as an SVG: one panel for each figure, and one line of steps for each system.

const WIDTH = 860;
const LEFT = 70;
const RIGHT = WIDTH - 20;
const PANEL = 170;
const GAP = 60;
const COLOURS = ["#1f6f5c", "#b4552d", "#7b83b8"];
const NOTE_STYLE = 'text-anchor="middle" stroke="#fff" stroke-width="3" paint-order="stroke"';

const text = (x, y, words, more = "") =>
  `<text x="${x}" y="${y}" ${more}>${String(words).replaceAll("&", "&amp;").replaceAll("<", "&lt;")}</text>`;

/** The labelled values of an axis, and the height of a value from 0 to 1. */
function scaleOf(most, isLogarithmic) {
  if (!isLogarithmic) return { marks: [0, most], heightOf: (value) => value / most };
  const decades = Math.max(1, Math.ceil(Math.log10(most)));
  const marks = Array.from({ length: decades + 1 }, (_, power) => 10 ** power);
  return { marks, heightOf: (value) => Math.log10(Math.max(1, value)) / decades };
}

function panel({ title, valueOf, isLogarithmic }, top, { systems, shaded, times = [], notes = [] }) {
  const series = Object.values(systems).map((steps) => steps.map(valueOf));
  const most = series.flat().reduce((a, b) => Math.max(a, b), 1);
  const { marks, heightOf } = scaleOf(most, isLogarithmic);
  const width = (RIGHT - LEFT) / Math.max(...series.map((values) => values.length));
  const x = (step) => (LEFT + step * width).toFixed(1);
  const y = (value) => (top + PANEL - heightOf(value) * PANEL).toFixed(1);
  const lines = series.map((values, at) => {
    const points = values.map((value, step) => `${x(step)},${y(value)} ${x(step + 1)},${y(value)}`);
    return `<polyline points="${points.join(" ")}" fill="none" stroke="${COLOURS[at]}" stroke-width="2"/>`;
  });
  return [
    ...shaded.flatMap((from, at) =>
      at % 2 === 0 ? `<path d="M${x(from)} ${top}H${x(shaded[at + 1])}v${PANEL}H${x(from)}z" fill="#8883"/>` : [],
    ),
    ...marks.map((value) => `<path d="M${LEFT} ${y(value)}H${RIGHT}" stroke="#8883"/>`),
    `<path d="M${LEFT} ${top}V${top + PANEL}H${RIGHT}" fill="none" stroke="#888"/>`,
    text(LEFT, top - 10, title),
    ...marks.map((value) =>
      text(LEFT - 8, y(value), Math.round(value).toLocaleString("en"), 'dy="4" text-anchor="end"'),
    ),
    ...times.map(([step, label]) => text(x(step), top + PANEL + 17, label, 'text-anchor="middle"')),
    ...lines.toReversed(), // the first system lies on top
    ...notes.map(([step, label]) => text(x(step), top + 15, label, NOTE_STYLE)),
  ];
}

/**
 * `systems`: the steps of each, by name. `panels`: `{ title, valueOf(step), isLogarithmic }`. `shaded`: the first grey
 * step, and the first one after them, for each grey span. `times`: `[step, label]` for the horizontal axis. `notes`: the
 * same for labels inside the panels.
 */
export function stepChart(chart) {
  const { systems, panels, caption } = chart;
  const height = panels.length * (PANEL + GAP) + 60;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13" fill="#444">`,
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    ...Object.keys(systems).map((name, at) =>
      text(LEFT + at * 250, 20, name, `fill="${COLOURS[at]}" font-weight="bold"`),
    ),
    ...panels.flatMap((one, at) => panel(one, 60 + at * (PANEL + GAP), chart)),
    text(LEFT, height - 15, caption),
    "</svg>",
    "",
  ].join("\n");
}
