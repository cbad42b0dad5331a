// Goal: the index of the rules is complete, each rule stands once, and each cited rule exists. Method: read the pages and
// the sources.
import { basename } from "node:path";
import { expect, it } from "vitest";
import { lineOf, projectFiles } from "./project.ts";

const DEFINITION = /^(?:- )?\*\*([A-Z]\d+)[.,]/gm;
const ROW = /^\| ([A-Z]\d[^|]*) \|.*\((.+)\) \|$/gm;
/** In brackets, as in "(P2)", "(F1, F2)" or "(T1 to T7)". */
const CITATION = /\((?:[A-Z]\d+(?:, | to | and )?)+\)/g;

const files = projectFiles();
const defined = files
  .filter(({ path }) => path.startsWith("docs/internals/"))
  .flatMap(({ path, text }) => [...text.matchAll(DEFINITION)].map(([, rule = ""]) => ({ rule, page: basename(path) })));

/** "C12 to C14, C40" stands for four rules. */
function rulesOf(cell: string): string[] {
  return cell.split(", ").flatMap((range) => {
    const [first = 0, last = first] = range.split(" to ").map((rule) => Number(rule.slice(1)));
    return Array.from({ length: last - first + 1 }, (_, at) => `${range[0]}${first + at}`);
  });
}

it("the index has each rule with its page", () => {
  const index = files.find(({ path }) => path === "docs/internals/rules.md")?.text ?? "";
  const listed = [...index.matchAll(ROW)].flatMap(([, cell = "", page]) =>
    rulesOf(cell).map((rule) => `${rule} in ${page}`),
  );
  expect(listed).toContain("P2 in protocol.md");
  const found = defined.map(({ rule, page }) => `${rule} in ${page}`);
  expect(listed.sort(), "update the table in docs/internals/rules.md").toEqual(found.sort());
});

it("no two rules have the same name", () => {
  const byName = Map.groupBy(defined, ({ rule }) => rule);
  expect([...byName.values()].filter((rules) => rules.length > 1)).toEqual([]);
});

it("each cited rule exists", () => {
  const names = new Set(defined.map(({ rule }) => rule));
  const letters = new Set(defined.map(({ rule }) => rule[0]));
  const cited = files
    .filter(({ path }) => /^(src|native|docs|test)\/|^ARCHITECTURE/.test(path))
    .flatMap((file) =>
      [...file.text.matchAll(CITATION)].flatMap(({ 0: text, index }) =>
        (text.match(/[A-Z]\d+/g) ?? []).map((rule) => ({ rule, file, index })),
      ),
    );
  expect(cited.length).toBeGreaterThan(1000);
  const missing = cited.filter(({ rule }) => letters.has(rule[0]) && !names.has(rule));
  expect(missing.map(({ rule, file, index }) => `${file.path}:${lineOf(file, index)}: ${rule}`)).toEqual([]);
});
