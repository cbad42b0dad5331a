// `npm run bench`: lists the benchmarks, or runs one. The list is the first table of bench/README.md.
// @ts-check
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { npmScript } from "./options.mjs";
import { printTable, requireLinux, root } from "./steps.mjs";

/** Each `bench:NAME` is `node`, followed by a file and its words. @type {{ scripts: Record<string, string> }} */
const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

const rows = readFileSync(join(root, "bench/README.md"), "utf8").matchAll(/^\| \[?`bench:([\w-]+)`\S* \| (.+) \|$/gm);
const benchmarks = new Map([...rows].map(([, name = "", question = ""]) => [name, question]));

const command = npmScript("bench", "Lists the benchmarks, or runs one.")
  .usage("[name] [its options]")
  .argument("[words...]")
  .passThroughOptions()
  .parse();
const [name, ...words] = command.args;

if (name !== undefined) {
  if (!benchmarks.has(name))
    command.error(`error: there is no ${name}; choose from ${[...benchmarks.keys()].join(", ")}`);
  requireLinux("bench");
  const [, ...program] = scripts[`bench:${name}`]?.split(" ") ?? command.error(`error: no script bench:${name}`);
  process.on("SIGINT", () => undefined); // Ctrl-C reaches the benchmark too, which first removes its data
  process.exitCode = spawnSync(process.execPath, [...program, ...words], { cwd: root, stdio: "inherit" }).status ?? 1;
} else if (command.opts()["json"]) {
  console.log(JSON.stringify(Object.fromEntries(benchmarks)));
} else {
  printTable([["name", "question"], ...benchmarks]);
  console.log("\nRun one with: npm run bench -- NAME [--help]");
}
