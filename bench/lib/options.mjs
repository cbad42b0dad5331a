// @ts-check
// Declares the options of a benchmark from their default values, and gives it its text from help.txt.
import { readFileSync } from "node:fs";
import { InvalidArgumentError } from "commander";
import { npmScript, positiveNumber } from "../../scripts/options.mjs";

/** @param {string} text */
export function numberFromZero(text) {
  return Number(text) === 0 ? 0 : positiveNumber(text);
}

/**
 * The loads and columns of a benchmark.
 * @param {string} script ends with its name
 */
export function helpOf(script) {
  const name = script.split(/[: ]/).at(-1) ?? "";
  const [, ...sections] = readFileSync(new URL("help.txt", import.meta.url), "utf8").split(/^# /m);
  const own = sections.filter((text) => text.slice(0, text.indexOf("\n")).split(" ").includes(name));
  return own.map((text) => text.slice(text.indexOf("\n") + 1).trimEnd()).join("\n");
}

/**
 * The parsed options. The default of each states its type: false for a switch, a text, or a number. Numbers are above 0, or
 * also 0 if that is the default. An entry `[default, parser]` has a parser of its own.
 * @param {string} script name in package.json
 * @param {string} about what the benchmark measures, in a sentence
 * @param {Readonly<Record<string, any>>} defaults
 * @returns {any}
 */
export function readBenchOptions(script, about, defaults) {
  const command = npmScript(script, about).addHelpText("after", () => helpOf(script));
  for (const [name, usual] of Object.entries(defaults)) {
    if (usual === false) command.option(`--${name}`);
    else if (Array.isArray(usual)) command.option(`--${name} <list>`, "", usual[1], usual[0]);
    else if (typeof usual === "string") command.option(`--${name} <text>`, "", usual);
    else command.option(`--${name} <number>`, "", usual === 0 ? numberFromZero : positiveNumber, usual);
  }
  return command.parse().opts();
}

/**
 * A parser for a share.
 * @param {string} text
 */
export function shareOfOne(text) {
  const value = Number(text);
  if (value >= 0 && value <= 1) return value;
  throw new InvalidArgumentError("It must be a number from 0 to 1.");
}
