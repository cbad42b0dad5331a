// Goal: the npm scripts are documented and report wrong options. Method: package.json,
// scripts/README.md, and calls with an unknown option.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { patternWithout, updated } from "../../scripts/costly-tests.mjs";
import { recordSource, requireCurrentDist, sourceHash } from "../../scripts/dist.mjs";
import { helpOf } from "../../bench/lib/options.mjs";
import { TINY } from "../../scripts/nightly/benchmarks.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const { scripts } = JSON.parse(readFileSync(`${ROOT}package.json`, "utf8")) as { scripts: Record<string, string> };

const BENCHMARKS = Object.keys(scripts).filter((name) => name.startsWith("bench:"));

function bench(...words: string[]) {
  return spawnSync(process.execPath, ["scripts/bench.mjs", ...words], { cwd: ROOT, encoding: "utf8" });
}

describe("the npm scripts", () => {
  it("have one entry that lists all benchmarks, and runs each with its options", () => {
    const listed = Object.keys(JSON.parse(bench("--json").stdout) as object);
    expect(listed.map((name) => `bench:${name}`)).toEqual(expect.arrayContaining(BENCHMARKS));
    expect(Object.keys(TINY).sort(), "sizes in scripts/nightly/benchmarks.mjs").toEqual(listed.toSorted());
    expect(bench("fio", "--help").stdout).toContain("npm run bench -- fio");
    expect(
      listed.filter((name) => helpOf(name) === ""),
      "sections of bench/lib/help.txt",
    ).toEqual(["disk"]);
    expect([bench("nonsense").status, bench("disk", "--nonsense").status]).toEqual([2, 2]);
  });

  it("are at most 45", () => {
    expect(Object.keys(scripts).length).toBeLessThanOrEqual(45);
  });

  it("are described in scripts/README.md, apart from the benchmarks", () => {
    const page = readFileSync(`${ROOT}scripts/README.md`, "utf8");
    expect(Object.keys(scripts).filter((name) => !page.includes(`\`${name}\``))).toEqual(BENCHMARKS);
  });

  it.each(["explore", "crash", "walks"])("name an unknown option in one line: %s", (name) => {
    const command = `${scripts[name] ?? ""} --nonsense`;
    const { status, stdout, stderr } = spawnSync(command, { cwd: ROOT, encoding: "utf8", shell: true });
    expect({ status, stdout }).toEqual({ status: 2, stdout: "" });
    expect(stderr).toBe(`${name}: unknown option '--nonsense' (see npm run ${name} -- --help)\n`);
  });

  // Most benchmarks import modules of dist/, and no compiler checks those imports.
  it.each(Object.keys(TINY))("can be loaded: bench %s", { tags: "slow" }, (name) => {
    const command = `node scripts/bench.mjs ${name} --help`;
    const { status, stderr } = spawnSync(command, { cwd: ROOT, encoding: "utf8", shell: true });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  });
});

it("the build accepts a compiler command with arguments, such as `ccache g++`", () => {
  // Without Python it ends before it compiles anything.
  const env = { ...process.env, CXX: `env ${process.env["CXX"] ?? "g++"}`, PYTHON: "/nowhere/python3" };
  const { stderr } = spawnSync(process.execPath, ["scripts/build-addon.mjs"], { cwd: ROOT, encoding: "utf8", env });
  expect(stderr).toContain("this machine lacks python3.");
});

it("the debug build names missing tools, with the exit code for which the nightly run leaves a step out", () => {
  const env = { ...process.env, PATH: temporaryDirectory() };
  const run = spawnSync(process.execPath, ["scripts/build.mjs", "--debug"], { cwd: ROOT, encoding: "utf8", env });
  expect(run.stderr).toContain("--debug needs cmake");
  expect(run.status).toBe(3);
});

it("the list of costly tests follows the measurements, and hides no other test", () => {
  const file = "test/scripts/scripts.test.ts";
  const test = (fullName: string, own: number, more = {}) => ({
    fullName,
    status: "passed",
    tags: [],
    meta: { cost: { own, processes: 0 } },
    ...more,
  });
  const assertionResults = [
    test("costly (a.b)", 1),
    test("cheap now", 0.1),
    test("pinned", 9, { tags: ["essential"] }),
    test("not run", 0, { status: "skipped" }),
  ];
  const before = { [file]: ["cheap now", "not run", "removed"], "test/gone": ["any"] };
  const costly = updated(before, { testResults: [{ name: ROOT + file, assertionResults }] });
  expect(costly).toEqual({ [file]: ["costly (a.b)", "not run"] });
  const names = ["costly (a.b)", "not run", "costly (a-b)", "not run yet", "is not run"];
  expect(names.filter((name) => patternWithout(costly).test(name))).toEqual(names.slice(2));
});

describe("a stale dist/", () => {
  it("is an error that names the fix, whatever the times of the files are", () => {
    const folder = temporaryDirectory();
    const source = join(folder, "src", "a.ts");
    mkdirSync(dirname(source));
    writeFileSync(join(folder, "tsconfig.json"), "{}");
    writeFileSync(source, "1;");
    expect(() => requireCurrentDist(folder)).toThrow("dist/ is missing: npm run build");
    mkdirSync(join(folder, "dist"));
    recordSource(sourceHash(folder), folder);
    requireCurrentDist(folder);
    const { atime, mtime } = statSync(source);
    writeFileSync(source, "2;");
    utimesSync(source, atime, mtime);
    expect(() => requireCurrentDist(folder)).toThrow("dist/ is older than src/: npm run build");
  });
});
