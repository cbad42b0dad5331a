/** The report as one HTML page that needs no other file. Text and tables work without its script. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import {
  type DiskResult,
  meanBytesOf,
  type Measurement,
  percentileOf,
  type Run,
  titleOf,
  TOOLS,
} from "../measure/results.ts";
import { byteSize, duration, escapeMarkup, figure, percent } from "../units.ts";
import { type Chart, chartsOf, mergeChartsOf } from "./charts.ts";
import { equalsOf, titleOfEquals } from "./equals.ts";
import { findingsOf, headlineOf, mergeSeries } from "./findings.ts";
import {
  byJob,
  describe,
  diskRows,
  FIGURES_HEAD,
  figureRows,
  legendOf,
  MERGE_HEAD,
  mergeRows,
  operationName,
} from "./tables.ts";
import { ownFile } from "../../../storage/package-root.ts";

export const PAGE_START = /<meta name="generator" content="plogdb bench disk">/;
export const SAVED_IN_PAGE = /<script type="application\/json" id="run">([^<]*)</;
const CHARTS_HELP = "Drag across a chart to zoom, double-click to go back, and click a label to hide its line.";

function text(tag: string, content: string, className?: string): string {
  return `<${tag}${className === undefined ? "" : ` class="${className}"`}>${escapeMarkup(content)}</${tag}>`;
}

function json(value: object): string {
  return JSON.stringify(value).replaceAll("<", "\\u003c");
}

function asset(name: string): string {
  return readFileSync(createRequire(import.meta.url).resolve(name), "utf8");
}

function figureOf(chart: Chart): string {
  return `<figure>${text("figcaption", chart.title)}<script type="application/json">${json(chart)}</script></figure>`;
}

function section(title: string, about: string, charts: readonly Chart[], rows: readonly (readonly string[])[]): string {
  const lines = rows.map((row, i) => `<tr>${row.map((cell) => text(i === 0 ? "th" : "td", cell)).join("")}</tr>`);
  return `<section>${text("h3", title)}${text("p", about, "about")}
<div class="charts">${charts.map(figureOf).join("")}</div>
<div class="table"><table>${lines.join("\n")}</table></div></section>`;
}

function leading(own: readonly Measurement[]): Measurement[] {
  return [own.find(({ tool }) => tool === "plain") ?? own.slice(-1)].flat();
}

function tileOf(one: Measurement): string {
  const detail = `${byteSize(one.perSecond * meanBytesOf(one))}/s · ${operationName(one)} p99 ${duration(percentileOf(one, 99))}`;
  return `<div>${text("span", titleOf(one))}${text("b", `${figure(one.perSecond)} ops/s`)}${text("span", detail)}</div>`;
}

function diskPart(disk: DiskResult): string {
  const limits = mergeSeries(disk);
  const jobs = [...byJob(disk.measurements)].filter(([name]) => !limits.some(({ job }) => job.name === name));
  const facts = Object.entries({ kind: disk.facts.kind, ...disk.facts.details });
  return [
    text("h2", disk.path),
    `<dl>${facts.map(([name, value]) => `<div>${text("dt", name)}${text("dd", value)}</div>`).join("")}</dl>`,
    jobs.length > 1 ? `<div class="tiles">${jobs.flatMap(([, own]) => leading(own).map(tileOf)).join("")}</div>` : "",
    ...limits
      .slice(0, 1)
      .map(({ job, merge }) =>
        section(
          "What merge's limit buys",
          `${describe(job)}; the store is ${percent(merge.full)} full`,
          mergeChartsOf(disk),
          [MERGE_HEAD, ...mergeRows(disk)],
        ),
      ),
    ...jobs.map(([name, own]) => {
      const about = own
        .filter(({ tool }) => tool !== "fio" || own.length === 1)
        .map(({ tool, job }) => `${tool}: ${describe(job)}`);
      const charts = chartsOf(own.map((one) => ({ one, label: one.tool, colour: TOOLS.indexOf(one.tool) })));
      return section(name, about.join(" · "), charts, [FIGURES_HEAD, ...own.flatMap(figureRows)]);
    }),
  ].join("\n");
}

function sideBySide({ disks }: Run): string {
  const leads = new Set(disks.flatMap(({ measurements }) => [...byJob(measurements).values()].flatMap(leading)));
  const sections = equalsOf(disks).flatMap((equals) => {
    const lead = equals.find(({ one }) => leads.has(one));
    if (lead === undefined) return [];
    const charts = chartsOf(equals.map(({ one, disk }) => ({ one, label: disk.path, colour: disks.indexOf(disk) })));
    return section(titleOfEquals(equals), describe(lead.one.job), charts, [FIGURES_HEAD, ...equals.flatMap(diskRows)]);
  });
  return text("h2", "All disks") + sections.join("\n");
}

const PERCENTILES_HELP =
  "p50 and p99 are percentiles of the latency: half of the operations took no longer than p50, and 99 of 100 no longer than p99.";

export function pageOf(run: Run): string {
  const findings = findingsOf(run);
  const about = [
    `${run.startedAt.slice(0, 16).replace("T", " ")} UTC`,
    run.machine,
    `plogdb ${run.version}`,
    run.fio ?? [],
  ].flat();
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="generator" content="plogdb bench disk">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'">
${text("title", `Disk report: ${run.disks.map(({ path }) => path).join(", ")}`)}
<style>${asset("uplot/dist/uPlot.min.css")}${asset(ownFile("console/disk-report/report.css"))}</style>
</head>
<body>
<header><h1>Disk report</h1>${text("p", about.join(" · "), "about")}${text("code", run.command)}</header>
<main>
<section id="verdict" class="${findings[0]?.level ?? "note"}">${text("h2", headlineOf(findings))}
<ul>${findings.map((one) => `<li class="${one.level}">${text("b", one.level)}${text("span", one.text)}</li>`).join("\n")}</ul></section>
${[...legendOf(run), PERCENTILES_HELP].map((line) => text("p", line, "about")).join("\n")}
${run.disks.length > 1 ? sideBySide(run) : ""}
${run.disks.map(diskPart).join("\n")}
</main>
${text("footer", CHARTS_HELP, "about")}
<script type="application/json" id="run">${json({ plogdb: run })}</script>
<script>/* ${asset("uplot/LICENSE")} */
${asset("uplot/dist/uPlot.iife.min.js")}</script>
<script type="module">${asset(ownFile("console/disk-report/draw.js"))}</script>
</body>
</html>
`;
}
