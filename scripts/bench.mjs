// `npm run bench`: lists the benchmarks, or runs one. The list is the first table of bench/README.md.
// @ts-check
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { npmScript } from "./options.mjs";
import { printTable, requireLinux, root } from "./steps.mjs";

/** The file of each benchmark, and its first words. @type {Readonly<Record<string, string>>} */
const PROGRAMS = {
  applications: "bench/calls/applications.mjs",
  client: "bench/calls/client.mjs",
  cluster: "bench/cluster.mjs",
  copies: "bench/copies/copies.mjs",
  curve: "bench/curve/curve.mjs",
  disk: "dist/cli/main.js bench disk",
  embedded: "bench/calls/embedded.mjs",
  endurance: "bench/endurance/endurance.mjs",
  engine: "bench/engine.mjs",
  fio: "bench/fio-agreement.mjs",
  hdd: "bench/hdd.mjs",
  keys: "bench/keys.mjs",
  library: "bench/calls/library.mjs",
  machines: "bench/curve/machines.mjs",
  outage: "bench/outage.mjs",
  programs: "bench/programs.mjs",
  queue: "bench/queue.mjs",
  quorum: "bench/quorum.mjs",
  size: "bench/hdd/size.mjs",
  "structure-soak": "bench/structure-soak.mjs",
  summary: "bench/summary.mjs",
  transactions: "bench/transactions.mjs",
};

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
  const program = PROGRAMS[name]?.split(" ") ?? command.error(`error: ${name} has no program`);
  process.on("SIGINT", () => undefined); // Ctrl-C reaches the benchmark too, which first removes its data
  process.exitCode = spawnSync(process.execPath, [...program, ...words], { cwd: root, stdio: "inherit" }).status ?? 1;
} else if (command.opts()["json"]) {
  console.log(JSON.stringify(Object.fromEntries(benchmarks)));
} else {
  printTable([["name", "question"], ...benchmarks]);
  console.log("\nRun one with: npm run bench -- NAME [--help]");
}
