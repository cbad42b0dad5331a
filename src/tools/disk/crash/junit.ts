/** The rounds of `plogdb bench disk crash` as JUnit XML. */
import { escapeMarkup } from "../units.ts";

export const JUNIT_START = /<testsuites name="plogdb bench disk crash"/;

export interface TestCase {
  readonly suite: string;
  readonly name: string;
  readonly seconds: number;
  readonly result: "passed" | "failure" | "error" | "skipped";
  /** The last line is the summary. */
  readonly lines: readonly string[];
}

function totalsOf(cases: readonly TestCase[]): string {
  const count = (result: TestCase["result"]): number => cases.filter((one) => one.result === result).length;
  const seconds = cases.reduce((sum, one) => sum + one.seconds, 0).toFixed(3);
  return `tests="${cases.length}" failures="${count("failure")}" errors="${count("error")}" skipped="${count("skipped")}" time="${seconds}"`;
}

function caseOf({ suite, name, seconds, result, lines }: TestCase): string {
  const text = lines.map(escapeMarkup);
  const detail = result === "passed" ? "" : `<${result} message="${text.at(-1) ?? ""}">${text.join("\n")}</${result}>`;
  return `    <testcase classname="${escapeMarkup(suite)}" name="${escapeMarkup(name)}" time="${seconds.toFixed(3)}">${detail}</testcase>`;
}

export function junitOf(cases: readonly TestCase[]): string {
  const suites = [...new Set(cases.map(({ suite }) => suite))].flatMap((suite) => {
    const own = cases.filter((one) => one.suite === suite);
    return [`  <testsuite name="${escapeMarkup(suite)}" ${totalsOf(own)}>`, ...own.map(caseOf), "  </testsuite>"];
  });
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites name="plogdb bench disk crash" ${totalsOf(cases)}>`,
    ...suites,
    "</testsuites>",
    "",
  ].join("\n");
}
