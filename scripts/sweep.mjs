// `npm run sweep`: counts what each call costs on virtual time, and looks for cliffs. docs/internals/sweep.md explains it.
// @ts-check
import { COUNTS } from "../test/sweep/counts.ts";
import { LINES } from "../test/sweep/lines.ts";
import { productIn } from "../test/sweep/product.ts";
import { readRecord, writeRecord } from "../test/sweep/record.ts";
import { sweepLine } from "../test/sweep/sweep.ts";
import { SHORTCUTS } from "../test/sweep/shortcuts.ts";
import { gainOf } from "../test/sweep/trial.ts";
import { npmScript, printer } from "./options.mjs";

const command = npmScript("sweep", "Counts what each call costs on virtual time, and looks for cliffs.")
  .option("--only <pattern>", "the lines whose names match this regular expression, such as '^batch 6-hdd'", "")
  .option("--list", "print the names of the lines")
  .option("--counts", "print the counts of each point")
  .option("--record", "write the counts to test/sweep/counts.tsv, in place of comparing them")
  .option("--checkout <folder>", "run the sources of another checkout, and show all its cliffs")
  .option("--shortcuts", "print the gain of each shortcut of the executor, or of those that --only names")
  .parse();
const { only, list, counts, record, checkout, shortcuts, json } = command.opts();
const lines = LINES.filter(({ name }) => new RegExp(only).test(name));
const print = printer(json);
if (lines.length === 0 && !shortcuts) command.error("error: no line has such a name");
if (record && checkout !== undefined) command.error("error: only the counts of this checkout are recorded");

/** Returns the number of lines with a problem. */
async function sweep() {
  const product = productIn(checkout);
  const recorded = readRecord();
  let failed = 0;
  for (const line of lines) {
    const { points, newCliffs, knownCliffs, dearer } = await sweepLine(product, line, recorded);
    const cliffs = checkout === undefined ? newCliffs : [...newCliffs, ...knownCliffs];
    const changes = record || checkout !== undefined ? [] : dearer;
    if (counts)
      for (const [size, all] of points)
        print(`${line.name} ${size}: ${COUNTS.map((name) => `${name} ${all[name]}`).join(", ")}`);
    for (const { size, text } of cliffs) print(`CLIFF ${line.name} ${size}: ${text}`);
    if (changes.length > 0) print(`DEARER ${line.name}: ${changes.join(", ")}`);
    if (cliffs.length + changes.length > 0) failed++;
    recorded.set(line.name, points);
  }
  if (record) writeRecord(new Map(LINES.map(({ name }) => [name, recorded.get(name) ?? new Map()])));
  return failed;
}

async function tryShortcuts() {
  for (const shortcut of SHORTCUTS.filter(({ name }) => new RegExp(only).test(name))) {
    const { name, load, setting, shape, by } = shortcut;
    const gain = Number((await gainOf(productIn(), shortcut)).toFixed(2));
    const sizes = Object.entries(shape).map((entry) => entry.join(" "));
    const text = `${name}: ${gain} in ${by} (${[load, setting, ...sizes].join(", ")})`;
    console.log(json ? JSON.stringify({ name, gain, by, load, setting, shape }) : text);
  }
}

if (shortcuts) await tryShortcuts();
else if (list) {
  const names = lines.map(({ name }) => name);
  console.log(json ? JSON.stringify(names) : names.join("\n"));
} else {
  const failed = await sweep();
  const points = lines.reduce((sum, { shapes }) => sum + shapes.length, 0);
  const summary = { lines: lines.length, points, failed };
  console.log(
    json
      ? JSON.stringify(summary)
      : `${lines.length} lines with ${points} points; ${failed} of the lines have a problem`,
  );
  process.exitCode = failed > 0 ? 1 : 0;
}
