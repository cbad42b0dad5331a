// Lists the names on which programs, scripts and configurations rely: exports, types, commands, fields of INFO,
// metrics, settings, flags and npm scripts. write-volumes.mjs stores the list of a release, and released.test.ts
// compares later versions with it.
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import ts from "typescript";
import { freePorts } from "../support/processes.mjs";
import { endWithUs } from "../support/reaper.mjs";

/**
 * The command `words` with its flags, and the same for each command that its --help lists.
 * @param {string} main
 * @param {string[]} words
 * @returns {string[]}
 */
function flagsOf(main, words = []) {
  const help = execFileSync(process.execPath, [main, ...words, "--help"], { encoding: "utf8" });
  // A line that continues a description is indented further.
  const flags = (help.match(/(?<=^ {2})-[\w-]+(?:, -[\w-]+)*/gm) ?? []).flatMap((names) => names.split(", "));
  const commands = /^Commands:\n(?: .*\n)+/m.exec(help)?.[0].match(/(?<=^ {2})[a-z][\w-]*/gm) ?? [];
  return [
    ...flags.map((flag) => [...words, flag].join(" ")),
    ...commands.filter((name) => name !== "help").flatMap((name) => flagsOf(main, [...words, name])),
  ];
}

/** Exported types and their public properties, which include all options. @param {string} root */
function typesOf(root) {
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const entries = Object.entries(exports)
    .filter(isModule)
    .map(([entry, { types }]) => ({ entry, file: join(root, types) }));
  const options = { module: ts.ModuleKind.NodeNext, lib: ["lib.es2023.d.ts"], types: [] };
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    options,
  );
  const checker = program.getTypeChecker();
  const isOwn = ({ name, declarations }) =>
    /^[a-z]/i.test(name) && declarations?.some((one) => one.getSourceFile().fileName.startsWith(join(root, "dist")));
  return entries.flatMap(({ entry, file }) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).flatMap((symbol) => {
      const properties = checker.getDeclaredTypeOfSymbol(symbol).getProperties().filter(isOwn);
      return ["", ...properties.map(({ name }) => `.${name}`)].map((end) => `${entry} ${symbol.name}${end}`);
    }),
  );
}

/** @param {string} root */
function isModule([entry]) {
  return entry !== "./package.json";
}

/** With those that it inherits from our own classes. @returns {string[]} */
function methodsOf(prototype) {
  if (prototype === null || globalThis[prototype.constructor?.name]?.prototype === prototype) return [];
  const own = Object.getOwnPropertyNames(prototype).filter((method) => method !== "constructor");
  return [...new Set([...own, ...methodsOf(Object.getPrototypeOf(prototype))])];
}

async function exportsOf(root) {
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const names = [];
  for (const [entry, { default: file }] of Object.entries(exports).filter(isModule)) {
    const module = await import(pathToFileURL(join(root, file)).href);
    names.push(...Object.keys(module).map((name) => `${entry} ${name}`));
    for (const [name, value] of Object.entries(module)) {
      if (typeof value !== "function" || value.prototype === undefined) continue;
      names.push(...methodsOf(value.prototype).map((method) => `${entry} ${name}.${method}`));
    }
  }
  return names;
}

/** Starts one node and reads the names that it reports. @param {string} root */
async function askNode(root) {
  const dir = mkdtempSync(join(tmpdir(), "plogdb-surface-"));
  const [client, peer, http] = await freePorts(3);
  const address = { listen: `127.0.0.1:${client}`, peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` };
  const nodes = { n1: { peer: address.peer, client: address.listen, zone: "a" } };
  const config = { cluster: "surface", node: "n1", data: ["./data"], ...address, nodes, storage: { size: "16MiB" } };
  writeFileSync(join(dir, "plogdb.yaml"), JSON.stringify(config)); // JSON is YAML
  const args = [join(root, "dist/cli/main.js"), "server", "--config", join(dir, "plogdb.yaml")];
  const node = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  endWithUs(node);
  const ended = new Promise((resolve) => node.once("close", resolve));
  try {
    await new Promise((resolve, reject) => {
      node.stdout.once("data", resolve); // the node is ready
      node.once("close", (code) => reject(new Error(`the node ended with ${code}`)));
    });
    const { Redis } = createRequire(pathToFileURL(join(root, "package.json")))("ioredis");
    const redis = new Redis(client, "127.0.0.1");
    await redis.set("key", "value");
    const info = (await redis.info("everything")).split("\r\n");
    const settings = await redis.config("GET", "*");
    const commands = await redis.command();
    redis.disconnect();
    const metrics = await (await fetch(`http://${address.http}/metrics`)).text();
    return {
      info: info.filter((line) => line.includes(":")).map((line) => line.slice(0, line.indexOf(":"))),
      settings: settings.filter((_, index) => index % 2 === 0),
      commands: commands.flatMap((command) => [command, ...command[9]]).map(([name, arity]) => `${name} ${arity}`),
      metrics: metrics
        .split("\n")
        .filter((line) => line.startsWith("# TYPE"))
        .map((line) => line.slice("# TYPE ".length)),
    };
  } finally {
    node.kill("SIGTERM");
    await ended;
    rmSync(dir, { recursive: true, force: true });
  }
}

/**
 * The lists of names by kind.
 * @param {string} root
 * @returns {Promise<Record<string, string[]>>}
 */
export async function surfaceOf(root, command = join(root, "dist/cli/main.js")) {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return {
    exports: await exportsOf(root),
    types: typesOf(root),
    flags: flagsOf(command),
    scripts: Object.keys(scripts),
    ...(await askNode(root)),
  };
}
