// The command line that all npm scripts share. Each has --help and --json, and answers a mistake with one line and exit
// code 2.
// @ts-check
import { Command, InvalidArgumentError } from "commander";

/**
 * A command without options of its own yet. With --json, standard output carries JSON only.
 * @param {string} script name in package.json, or `bench:NAME`
 * @param {string} about one sentence for --help
 */
export function npmScript(script, about) {
  const call = script.startsWith("bench:")
    ? `npm run bench -- ${script.slice("bench:".length)}`
    : `npm run ${script} --`;
  return new Command(call)
    .description(about)
    .usage("[options]")
    .option("--json", "print JSON only")
    .helpOption("--help", "print this text")
    .configureOutput({
      outputError: (text, write) => {
        const problem = text
          .replace(/^error: /, "")
          .trim()
          .replaceAll("\n", " ")
          .replace(/\.$/, "");
        write(`${script}: ${problem} (see ${call} --help)\n`);
      },
    })
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2));
}

/**
 * A parser for whole numbers.
 * @param {number} least
 */
export function wholeNumber(least = 1) {
  /** @param {string} text */
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= least) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${least}.`);
  };
}

/**
 * A parser for a factor or a duration.
 * @param {string} text
 */
export function positiveNumber(text) {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new InvalidArgumentError("It must be a number above 0.");
}

/**
 * A parser for names with commas between them.
 * @param {readonly string[]} known
 */
export function namesFrom(known) {
  /** @param {string} text */
  return (text) => {
    const names = text.split(",").filter((name) => name !== "");
    const unknown = names.find((name) => !known.includes(name));
    if (unknown === undefined) return names;
    throw new InvalidArgumentError(`There is no ${unknown}; choose from ${known.join(", ")}.`);
  };
}

/**
 * Where a script prints what is for people: standard error when standard output carries JSON only.
 * @param {boolean | undefined} json
 * @returns {(line: string) => void}
 */
export function printer(json) {
  return json === true ? console.error : console.log;
}
