// `npm run test:suites`: runs what other projects have written against new clusters. README.md describes the suites, and
// its table "Known failures" is the list of the tests that may fail.
import { mkdirSync } from "node:fs";
import { Argument } from "commander";
import { npmScript, printer, wholeNumber } from "../../scripts/options.mjs";
import * as apps from "./apps/run.mjs";
import { isInstalled, WORK } from "./debian.mjs";
import { isKnown } from "./known-failures.mjs";
import * as php from "./php/run.mjs";
import * as redis from "./redis/run.mjs";

/** Each has Debian's `packages`, `parts`, `prepare()`, and `run(part, options)`, which returns `{ name, problem }[]`. */
const SUITES = { apps, redis, php };

const command = npmScript("test:suites", "Runs real packages, or the tests of Redis, phpredis and Symfony.")
  .usage("[options] <suite> [parts...]")
  .addArgument(new Argument("<suite>", "what to run").choices(Object.keys(SUITES)))
  .argument("[parts...]", "only these scenarios or files")
  .option("--nodes <n>", "size of the clusters", wholeNumber(), 3)
  .option("--quick", "leave out the tests of Redis that send more than 2,500 requests")
  .parse();
const [name, ...wanted] = command.args;
const options = command.opts();
const print = printer(options.json);
const suite = SUITES[name];

const unknown = wanted.find((part) => !suite.parts.includes(part));
if (unknown !== undefined) command.error(`error: there is no ${unknown}; choose from ${suite.parts.join(", ")}`);
const missing = suite.packages.filter((one) => !isInstalled(one));
if (missing.length > 0) {
  console.error(`this suite needs Debian's packages: sudo apt-get install -y ${missing.join(" ")}`);
  process.exit(3);
}

process.on("SIGINT", () => process.exit(130)); // lets the handlers of "exit" end the programs
mkdirSync(WORK, { recursive: true });
suite.prepare();
const total = { suite: name, tests: 0, passed: 0, known: 0, failed: 0 };
for (const part of wanted.length > 0 ? wanted : suite.parts) {
  const results = await suite.run(part, options);
  const failures = results.filter(({ problem }) => problem !== null);
  total.tests += results.length;
  total.passed += results.length - failures.length;
  print(`${part.padEnd(26)} ${results.length - failures.length} of ${results.length}`);
  for (const failure of failures) {
    const kind = isKnown(part, failure) ? "known" : "failed";
    total[kind]++;
    print(`  ${kind}: ${failure.name}: ${failure.problem.slice(0, 240)}`);
  }
}
print(`${total.passed} of ${total.tests} tests pass; ${total.known} known failures, ${total.failed} others`);
if (options.json) console.log(JSON.stringify(total));
process.exitCode = total.failed === 0 && total.passed > 0 ? 0 : 1;
