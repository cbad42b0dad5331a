// @ts-check
// Writes the results of a whole run into the manual.
import { readFileSync, writeFileSync } from "node:fs";

const PAGE = new URL("../../../docs/use/applications.md", import.meta.url);

/** @typedef {{ client: string, fault: string, text: string }} Cell */

/** @param {readonly Cell[]} cells */
export function writeTable(cells) {
  const faults = [...new Set(cells.map(({ fault }) => fault))];
  const clients = [...new Set(cells.map(({ client }) => client))].sort((a, b) => a.localeCompare(b, "en"));
  const rows = clients.map((name) => [name, ...cells.filter(({ client }) => client === name).map(({ text }) => text)]);
  const [head, ...lines] = [["client", ...faults], ...rows].map((row) => `| ${row.join(" | ")} |\n`);
  const table = `${head}|---|${"---|".repeat(faults.length)}\n${lines.join("")}`;
  writeFileSync(PAGE, readFileSync(PAGE, "utf8").replace(/^\| client \| restart .*\n(\|.*\n)+/m, table));
}
