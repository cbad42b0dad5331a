// Runs real packages with their default settings. A scenario prints "step: ..." before each step, and "done" at its end.
import { execFileSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join, parse } from "node:path";
import { WORK } from "../debian.mjs";
import { runProgram, withPlogdb } from "../servers.mjs";

const SCENARIOS = join(import.meta.dirname, "scenarios");
const FILES = new Map(readdirSync(SCENARIOS).map((file) => [parse(file).name, file]));

export const packages = ["python3-redis"];
export const parts = [...FILES.keys()];

export function prepare() {
  execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], {
    cwd: import.meta.dirname,
    stdio: "pipe",
  });
}

export async function run(part, { nodes }) {
  const file = FILES.get(part);
  const command = [file.endsWith(".py") ? "/usr/bin/python3" : process.execPath, file];
  const { code, output } = await withPlogdb(nodes, (port, second = port) =>
    runProgram(command, { cwd: SCENARIOS, env: { PORT: port, PORT2: second, PREFIX: "app" }, silentSeconds: 120 }),
  );
  writeFileSync(join(WORK, `apps-${part}.log`), output);
  if (code === 0 && /^done$/m.test(output)) return [{ name: part, problem: null }];
  const step = output.match(/(?<=^step: ).*/gm)?.at(-1) ?? "start";
  const reason = /^failed: (.*)/m.exec(output)?.[1] ?? (code === null ? "it hangs" : output.trim().split("\n").at(-1));
  return [{ name: part, problem: `${step}: ${reason}` }];
}
