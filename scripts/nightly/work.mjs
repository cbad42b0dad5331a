// What the nightly run does: its searches and its units. Profiles of the simulator, mutants, models, long tests and
// benchmarks are found where they are defined. Other work takes one line here.
// @ts-check
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join, relative } from "node:path";
import { root } from "../steps.mjs";
import { TINY } from "./benchmarks.mjs";

/**
 * @typedef {import("./schedule.mjs").Unit} Unit
 * @typedef {import("./schedule.mjs").Search} Search
 * @typedef {Omit<Unit, "step" | "name"> & { part?: string }} Part
 */

/**
 * @param {string} line a script of package.json, and its options
 * @param {string[]} more words that can contain spaces
 */
function npm(line, ...more) {
  const [script = "", ...words] = line.trim().split(" ");
  return ["npm", "run", "--silent", script, "--", ...words, ...more];
}

/**
 * For `plogdb bench disk`, exit code 3 means lost data, and not a missing tool.
 * @param {readonly string[]} argv
 */
const neverLeftOut = (argv) => ["sh", "-c", '"$@" || exit 1', "sh", ...argv];

/** @type {(...words: string[]) => Part} */
const vitest = (...words) => ({
  argv: ["npx", "vitest", "run", "--reporter=verbose", "--hideSkippedTests", ...words],
  evidence: /Tests +\d+ passed/,
});

/** @param {readonly string[]} argv */
function jsonOf([program = "", ...words]) {
  const env = { ...process.env, PLOGDB_SEED: "1" }; // some titles of tests name the seed
  return JSON.parse(execFileSync(program, words, { cwd: root, env, encoding: "utf8" }));
}

/**
 * Time that a search leaves goes to the later ones, so those that never have enough come last.
 * @param {number} scale
 * @returns {Promise<Search[]>}
 */
export async function listSearches(scale) {
  /** @type {(step: string, least: number, most: number, line: string) => Search} */
  const search = (step, least, most, line) => ({
    step,
    name: step,
    least,
    most: Math.round(most * scale),
    argvOf: (count, seed) => npm(line.replace("COUNT", String(count)).replace("SEED", String(seed))),
  });
  const { NODE_PROFILES } = await import("../../test/verification/nodes/profiles.ts");
  const writers = search("crashes of writers", 2, 100, "bench:disk crash --dir $TMPDIR --rounds COUNT --seed SEED");
  return [
    { ...writers, argvOf: (count, seed) => neverLeftOut(writers.argvOf(count, seed)) },
    search("beside Redis", 1000, 200_000, "diff:redis --commands COUNT --seed SEED"),
    search("long jobs beside Redis", 50, 10_000, "diff:redis --topic long --commands COUNT --seed SEED"),
    search("full beside Redis", 200, 3000, "diff:redis --topic full --commands COUNT --seed SEED"),
    search("Lua beside Redis", 500, 100_000, "diff:redis --lua --commands COUNT --seed SEED"),
    search("beside fio", 16, 1000, "diff:fio --seeds COUNT --seed SEED"),
    search("walks", 1000, 500_000, "walks --walks COUNT --first SEED"),
    search("fuzz, bytes", 1, 720, "fuzz:bytes --seconds COUNT --seed SEED"),
    search("fuzz, engine", 5, 3600, "fuzz --seconds COUNT --seed SEED"),
    search("crash images", 500, 1_000_000, `crash --images COUNT --seed SEED --jobs ${availableParallelism()}`),
    { ...search("explore", 20_000, 50_000_000, "explore --states COUNT"), isExhaustive: true, weight: 2 },
    { ...search("sim", 10, 100_000, "sim --profile swarm --seeds COUNT --seed SEED"), weight: 2 },
    ...NODE_PROFILES.map(({ name, seedsForAll }) => ({
      ...search("sim of nodes", 2, 2000, `sim --profile ${name} --seeds COUNT --seed SEED`),
      name: `sim of nodes: ${name}`,
      weight: seedsForAll === undefined ? 1 : 4, // only a batch of so many seeds checks that everything has occurred
    })),
  ];
}

/**
 * Each test with the tag `long`, the other tests of each file that has a long form, and by folder the files that take a new seed.
 * The rest would only repeat CI.
 * @returns {Part[]}
 */
function longTests() {
  const names = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => /^(?!.*node_modules).*\.test\.ts$/.test(name)).map((name) => `test/${name}`);
  const containing = (/** @type {RegExp} */ text) =>
    files.filter((file) => text.test(readFileSync(join(root, file), "utf8")));
  const timed = containing(/\bTIMED\b/);
  /** @type {(part: string, tags: string, paths: string[]) => Part} */
  const unit = (part, tags, paths) => {
    const isTimed = timed.some((file) => paths[0]?.startsWith(file));
    return { part, ...vitest(`--tags-filter=${tags}`, ...paths), isTimed, sharesMachine: !isTimed };
  };
  const list = "npx vitest list --tags-filter=long --includeTaskLocation --json".split(" ");
  /** @type {{ name: string, file: string, location: { line: number } }[]} */
  const tagged = jsonOf(list.toSpliced(3, 0, ...containing(/tags: .*"long"|@module-tag long/)));
  // The tests of a loop have one line.
  const places = new Map(tagged.map(({ name, file, location }) => [`${relative(root, file)}:${location.line}`, name]));
  const withLongForm = containing(/(LONG|TIMED)\b/);
  const seeded = containing(/SEED\b|fast-check/).filter((file) => !withLongForm.includes(file));
  return [
    ...[...places].sort().map(([place, name]) => unit(name, "long", [place])),
    ...withLongForm.map((file) => unit(file, "!long", [file])),
    ...[...new Set(seeded.map(dirname))].map((folder) => {
      const own = seeded.filter((file) => dirname(file) === folder);
      return unit(`${folder}/`, "!long", own);
    }),
  ];
}

/** @returns {Part[]} */
function benchmarks() {
  return Object.keys(jsonOf(npm("bench --json"))).map((name) => {
    const argv = npm(`bench ${name} ${TINY[name] ?? ""}`);
    return { part: name, argv: name === "disk" ? neverLeftOut(argv) : argv, minutes: name === "summary" ? 10 : 0 };
  });
}

/** @returns {Promise<Part[]>} */
async function quickSuiteOfRedis() {
  const { quickParts } = await import("../../test/suites/redis/run.mjs");
  return quickParts.map((part) => ({ part, argv: npm("test:suites redis --quick", part) }));
}

/**
 * The units of each step. Some lists take seconds, so they are made on demand.
 * @param {number} scale
 * @param {number} seed
 * @returns {Record<string, () => Part[] | Promise<Part[]>>}
 */
export function stepsOfUnits(scale, seed) {
  const scaled = (/** @type {number} */ count, least = 1) => Math.max(least, Math.round(count * scale));
  /** @type {(line: string, minutes?: number) => () => Part[]} */
  const one =
    (line, minutes = 0) =>
    () => [{ argv: npm(line), minutes }];
  /** @type {(parts: string[], line: string) => Part[]} */
  const each = (parts, line) => parts.map((part) => ({ part, argv: npm(line, part) }));
  /** @type {(parts: Part[]) => Part[]} */
  const sideBySide = (parts) => parts.map((part) => ({ ...part, sharesMachine: true }));
  /** @type {(line: string) => () => Part[]} */
  const models = (line) => () =>
    Object.entries(jsonOf(npm(`${line} --hashes`))).map(([part, inputs]) => ({
      part,
      inputs,
      argv: npm(`${line} --scope`, part),
    }));
  /** @type {(name: string) => () => Promise<Part[]>} */
  const suite = (name) => async () =>
    each((await import(`../../test/suites/${name}/run.mjs`)).parts, `test:suites ${name}`);
  const removeDebugAddon = () => rmSync(join(root, "build/Debug"), { recursive: true, force: true });
  return {
    "long tests": () => [...longTests(), { part: "native", argv: npm(`test:native --seed ${seed}`), minutes: 5 }],
    mutants: () => sideBySide(each(jsonOf(npm("mutants --list --json")), "mutants --effort 10 --only")),
    model: models("model --large"),
    "model mutants": models("model --mutants"),
    benchmarks,
    sweep: one("sweep", 10),
    packages: suite("apps"),
    "suite of Redis": scale < 1 ? quickSuiteOfRedis : async () => sideBySide(await suite("redis")()),
    "suites of PHP": suite("php"),
    clients: () =>
      ["restart", "kill", "freeze", "cut"].map((part) => ({
        part,
        argv: ["node", "test/clients/matrix/matrix.mjs", "--faults", part],
        minutes: part === "restart" ? 10 : 5, // nine nodes warm up, one after the other
      })),
    "engine mutants": one("mutants:engine"),
    "job queue": one(`bench queue --jobs ${scaled(10_000)}`),
    "outage of a site": one("bench outage --site --no-etcd --keys 20000 --rate 500 --after 15"),
    "debug build": () => [{ argv: npm("build --debug --if-changed"), cleanUp: removeDebugAddon }],
    damage: one(`nightly:damage --seed ${seed}`, 30),
    "native, sanitizers": one(`test:sanitize --workloads ${scaled(100)} --seed ${seed}`, 15),
    "space of structures": one(`bench structure-soak --seconds ${scaled(3600, 60)} --kib 1024`, scaled(60)),
    "an hour of programs": one(`bench endurance --seconds ${scaled(3600, 90)}`, scaled(60)),
  };
}

/**
 * The checks that must pass before a release. Each has a fixed size.
 * @param {number} seed
 * @returns {Promise<Unit[]>}
 */
export async function releaseSet(seed) {
  /** @type {Record<string, number>} */
  const counts = { "crash images": 20_000, sim: 100, "sim of nodes": 50 };
  const searches = (await listSearches(1)).flatMap(({ step, name, argvOf }) => {
    const count = counts[step];
    // The first thousands of crash images come from sequences that are too short for merge.
    const more = step === "crash images" ? { evidence: /"extentsReused":[1-9]\d*,"recordsMerged":[1-9]/ } : {};
    return count === undefined ? [] : { step, name, argv: argvOf(count, seed), ...more };
  });
  const upgrade = "test/compatibility/upgrade.test.ts";
  const interrupted = "test/compatibility/interrupted.test.ts";
  // Together, these would count as hanging on a slow machine.
  const slow = ["released", "unfinished"].map((name) => `test/compatibility/${name}.test.ts`);
  const units = [
    ...slow.map((file) => ({ step: "upgrades", name: file, ...vitest(file), minutes: 10 })),
    {
      step: "upgrades",
      name: "other stored data and names",
      ...vitest("test/compatibility", ...[upgrade, interrupted, ...slow].map((file) => `--exclude=${file}`)),
    },
    ...["a move", "the repair"].map((work) => ({
      step: "upgrades",
      name: `upgrade in the middle of ${work}`,
      ...vitest(interrupted, "-t", `in the middle of ${work}`),
    })),
    { step: "upgrades", name: "rolling upgrade", ...vitest(upgrade), minutes: 10 },
    ...searches,
    { step: "sweep", name: "sweep of costs", argv: npm("sweep") },
    ...(await quickSuiteOfRedis()).map(({ part, argv }) => ({
      step: "suite of Redis",
      name: `suite of Redis: ${part}`,
      argv,
      sharesMachine: true,
    })),
  ];
  return units.map((unit) => ({ ...unit, name: `release: ${unit.name}` }));
}
