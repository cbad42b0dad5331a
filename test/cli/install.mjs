// Installs the package as users do, each way in an empty folder: `node test/cli/install.mjs npm pnpm yarn npm@12 git`. Then a
// store writes durably, and a cluster of the installed command serves. All but "git" find no compiler and run no install
// scripts; "git" installs from a git URL, which compiles. Needs the npm registry, and `npm run build`.
// @ts-check
import { spawn, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts, until } from "../support/processes.mjs";
import { endWithUs } from "../support/reaper.mjs";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** All that an installation may need. */
const TOOLS = ["node", "npm", "npx", "sh"];
const work = mkdtempSync(join(tmpdir(), "plogdb-install-"));
/** @type {NodeJS.ProcessEnv} */
const env = { ...process.env, CI: "true", NO_COLOR: "1" };
// Settings of the npm that runs this script would reach the others.
for (const name of Object.keys(env)) if (/^npm_/i.test(name) && !/registry|cafile/i.test(name)) delete env[name];

/**
 * @param {string} command
 * @param {string[]} args
 * @param {string} cwd
 * @param {NodeJS.ProcessEnv} environment
 */
function run(command, args, cwd, environment) {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd, env: environment, encoding: "utf8" });
  if (status !== 0) throw new Error(`${command} ${args.join(" ")}: ${status}\n${stdout}${stderr}`);
  return stdout;
}

/** A PATH with nothing but the tools above. */
function pathWithoutCompiler() {
  const bin = join(work, "bin");
  mkdirSync(bin);
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  for (const tool of TOOLS) {
    const folder = folders.find((one) => existsSync(join(one, tool)));
    symlinkSync(join(folder ?? dirname(process.execPath), tool), join(bin, tool));
  }
  return bin;
}

/** The command that adds a package. @param {string} way @param {string} archive */
function installCommand(way, archive) {
  const quiet = ["--no-audit", "--no-fund"];
  if (way === "git") return ["npm", "install", ...quiet, "--allow-git=root", `git+file://${ROOT}`];
  const [manager = ""] = way.split("@");
  const start = way === "npm" ? ["npm"] : ["npx", "--yes", way];
  if (manager === "npm") return [...start, "install", "--ignore-scripts", ...quiet, archive];
  return [...start, "add", "--ignore-scripts", manager === "yarn" ? `file:${archive}` : archive];
}

const USE = `import { openStore } from "plogdb/storage";
const store = await openStore({ path: "data", size: "16MiB" });
await store.put("greeting", "hello");
await store.close();
const again = await openStore({ path: "data", size: "16MiB" });
console.log(Buffer.from(await again.get("greeting")).toString());
await again.close();
`;

/** Starts the installed command, and reads a key through another node than it was written to. @param {string} folder @param {NodeJS.ProcessEnv} environment */
async function tryCluster(folder, environment) {
  const [port = 0] = await freePorts(1);
  const base = Math.min(port, 60_000);
  const args = ["cluster", "up", "--dir", "cluster", "--base-port", String(base), "--size", "64MiB", "--json"];
  const command = join(folder, "node_modules/.bin/plogdb");
  const cluster = spawn(command, args, { cwd: folder, env: environment, stdio: ["ignore", "pipe", "inherit"] });
  endWithUs(cluster);
  let printed = "";
  cluster.stdout.on("data", (piece) => (printed += piece));
  const ended = new Promise((resolve) => cluster.once("exit", resolve));
  try {
    const isUp = () => printed.includes('"event":"up"') || cluster.exitCode !== null;
    await until("the cluster is up", isUp, undefined, () => printed);
    const key = (/** @type {number} */ node) => `http://127.0.0.1:${base + 200 + node}/v1/keys/greeting`;
    const put = await fetch(key(1), { method: "PUT", body: "hello" });
    const got = await (await fetch(key(2))).text();
    if (!put.ok || got !== "hello") throw new Error(`the cluster answered ${put.status} and ${got}`);
  } finally {
    cluster.kill("SIGTERM");
    await ended;
  }
}

const ways = process.argv.length > 2 ? process.argv.slice(2) : ["npm"];
let failed = 0;
try {
  run("npm", ["run", "prepack"], ROOT, env); // the package is packed without a new build
  run("npm", ["pack", "--ignore-scripts", "--pack-destination", work], ROOT, env);
  const archive = join(work, readdirSync(work).find((name) => name.endsWith(".tgz")) ?? "");
  const bare = { ...env, PATH: pathWithoutCompiler() };
  for (const way of ways) {
    const folder = join(work, way.replaceAll(/\W/g, "-"));
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), '{ "private": true }\n');
    const environment = way === "git" ? env : bare;
    try {
      const [command = "", ...args] = installCommand(way, archive);
      // The package manager itself is fetched before the clock starts.
      if (command === "npx") run("npx", ["--yes", way, "--version"], folder, environment);
      const startMs = performance.now();
      run(command, args, folder, environment);
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      writeFileSync(join(folder, "use.mjs"), USE);
      const said = run("node", ["use.mjs"], folder, environment);
      if (said !== "hello\n") throw new Error(`the store returned ${said}`);
      const queue = ["queue.mjs", "queue"];
      copyFileSync(join(folder, "node_modules/plogdb/examples/storage/queue.mjs"), join(folder, "queue.mjs"));
      run("node", [...queue, "add", "first", "second"], folder, environment);
      const worked = run("node", [...queue, "work"], folder, environment);
      if (worked !== "done 1: first\ndone 2: second\n") throw new Error(`the job queue printed ${worked}`);
      const manual = readFileSync(join(folder, "node_modules/plogdb/docs/use/storage.md"), "utf8");
      const examples = [...manual.matchAll(/^```js\n(.*?)^```$/gms)];
      if (examples.length === 0) throw new Error("storage.md has no example");
      for (const [, text = ""] of examples) {
        const place = mkdtempSync(join(folder, "example-"));
        writeFileSync(join(place, "example.mjs"), text);
        run("node", ["example.mjs"], place, environment);
      }
      if (way !== "git" && !existsSync(join(folder, "node_modules/plogdb/build/api/index.html")))
        throw new Error("the package has no API reference");
      await tryCluster(folder, environment);
      console.log(`${way}: installed in ${seconds} s; store, examples and cluster work`);
    } catch (error) {
      failed++;
      console.log(`${way}: ${error instanceof Error ? error.message : error}`);
    }
  }
} finally {
  rmSync(work, { recursive: true, force: true });
}
console.log(`${ways.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
