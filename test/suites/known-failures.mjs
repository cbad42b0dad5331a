// Reads the table "Known failures" of README.md. A row has the part, and the names and errors of its tests in code marks.
// @ts-check
import { readFileSync } from "node:fs";

/**
 * @param {string} cell patterns, in which `*` stands for any text
 * @param {string} text
 * @param {string} end a pattern for what may follow
 */
function matches(cell, text, end) {
  return [...cell.matchAll(/`([^`]+)`/g)].some(([, pattern = ""]) =>
    new RegExp(`^${pattern.split("*").map(RegExp.escape).join(".*")}${end}`, "s").test(text),
  );
}

/**
 * The runner appends the errors of the server to a problem, so only its start must match.
 * @param {string} part
 * @param {{ name: string, problem: string }} failure
 */
export function isKnown(part, { name, problem }) {
  const [, table = ""] = readFileSync(new URL("README.md", import.meta.url), "utf8").split("## Known failures");
  return table
    .split("\n")
    .map((row) => row.split("|"))
    .some(
      ([, of = "", tests = "", errors = ""]) =>
        of.trim() === part && matches(tests, name, "$") && matches(errors, problem, ""),
    );
}
