// Goal: the tools around the tests cannot weaken them in silence. Method: vitest and oxlint, with the project's settings,
// on small files in a temporary folder.
import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { patternWithout } from "../../scripts/costly-tests.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const ROOT = join(import.meta.dirname, "../..");

function projectWith(files: Record<string, string>): string {
  const folder = temporaryDirectory();
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

function runVitest(source: string, options: object): { results: unknown; stderr: string } {
  const cwd = projectWith({
    "a.test.mjs": `import * as fc from "fast-check"; import { describe, it } from "vitest"; ${source}`,
    "vitest.config.mjs": `export default ${JSON.stringify({ test: { ...options, reporters: ["default", "json"] } })};`,
  });
  const words = ["node_modules/vitest/vitest.mjs", "run", "--no-cache", "--outputFile=report.json"];
  const env = { ...process.env, PLOGDB_SEED: "77" };
  const { stderr } = spawnSync(process.execPath, words, { cwd, env, encoding: "utf8" });
  const { testResults } = JSON.parse(readFileSync(join(cwd, "report.json"), "utf8"));
  return { results: testResults[0].assertionResults, stderr };
}

it("the filter of costly tests leaves out a test inside describe, by its name in the report", { tags: "slow" }, () => {
  const source = `describe("a b", () => describe("c", () => { it("is > 1", () => {}); it("is cheap", () => {}); }));`;
  const testNamePattern = patternWithout({ "a.test.mjs": ["a b c is > 1"] }).source;
  expect(runVitest(source, { testNamePattern }).results).toMatchObject([
    { fullName: "a b c is > 1", status: "skipped" },
    { fullName: "a b c is cheap", status: "passed" },
  ]);
});

it("a broken property fails with the seed of the run, and says how to repeat it", { tags: "slow" }, () => {
  const source = `it("is broken", async () => { await fc.assert(fc.property(fc.nat(), (n) => n < 5)); });`;
  const { results, stderr } = runVitest(source, { setupFiles: [join(ROOT, "test/support/setup/seed-properties.ts")] });
  expect(results).toMatchObject([{ status: "failed" }]);
  expect(stderr).toContain("PLOGDB_SEED=77 npx vitest run a.test.mjs");
});

it("lint refuses a property without await, in TypeScript and in JavaScript", { tags: "slow" }, () => {
  const property = "fc.assert(fc.property(fc.nat(), (n) => n >= 0));";
  const source = `import * as fc from "fast-check";\nawait ${property}\n${property}\n`;
  const cwd = projectWith({ "a.ts": source, "b.mjs": source });
  copyFileSync(join(ROOT, ".oxlintrc.jsonc"), join(cwd, ".oxlintrc.jsonc"));
  const words = ["node_modules/oxlint/bin/oxlint", "--format=unix", "a.ts", "b.mjs"];
  const { stdout } = spawnSync(process.execPath, words, { cwd, encoding: "utf8" });
  expect(stdout.match(/^\S+:\d+(?=:\d+: .*no-floating-promises)/gm)?.sort()).toEqual(["a.ts:3", "b.mjs:3"]);
});
