// `npm run release`: checks the committed code, records it for later versions, packs it, and commits the release. It publishes
// nothing. After a failure or an interruption, the same command continues.
// @ts-check
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { RESULTS_FILE, SEEDS_FILE } from "./nightly/results.mjs";
import { npmScript, positiveNumber, printer } from "./options.mjs";
import { requireLinux, root, run } from "./steps.mjs";

const command = npmScript("release", "Checks, records, packs and commits the version that package.json names.")
  .option("--minutes <n>", "end the checks after this time; the next run continues", positiveNumber, 120)
  .option("--since <commit>", "after a fix: keep the checks that have passed with this commit or a later one")
  .option("--next <version>", "afterwards, begin this version");
const { minutes, since, next, json } = command.parse().opts();
const print = printer(json);
requireLinux("release");
process.chdir(root);

const read = (/** @type {string} */ file) => readFileSync(file, "utf8");
const git = (/** @type {string[]} */ ...words) => execFileSync("git", words, { encoding: "utf8" }).trimEnd();
const unreleasedHeading = (/** @type {string} */ name) => `## ${name}\n\nNot released yet.\n`;
/** @type {(file: string, old: string | RegExp, text: string) => void} */
const replaceIn = (file, old, text) => writeFileSync(file, read(file).replaceAll(old, text));

/** @type {string} */
const version = JSON.parse(read("package.json")).version;
const recorded = `test/compatibility/released/${version}[.-]*`;
const archive = `build/plogdb-${version}.tgz`;
const releasedHeading = `## ${version}, commit `;

/** @type {(name: string, line: string, ...more: string[]) => Promise<void>} */
async function must(name, line, ...more) {
  print(`=== ${name}`);
  const { ok, output } = await run(name, [...line.split(" "), ...more], { show: !json });
  if (!ok && json) print(output);
  if (!ok) throw new Error(`the step "${name}" has not passed; the same command continues`);
}

function requireCommitted() {
  const own = [RESULTS_FILE, SEEDS_FILE, recorded].map((path) => `:!${path}`);
  const changes = git("status", "--porcelain", "--", ".", ...own);
  if (changes !== "") throw new Error(`commit or remove these changes first:\n${changes}`);
}

async function release() {
  if (!read("CHANGELOG.md").includes(unreleasedHeading(version)))
    throw new Error(`CHANGELOG.md needs a section "${version}" that begins with the line "Not released yet."`);
  if (!read("docs/operate/upgrade.md").includes(`\n| ${version} |`))
    throw new Error(`the table of docs/operate/upgrade.md needs a row for ${version}`);
  git("var", "GIT_COMMITTER_IDENT"); // fails now, and not after the checks
  git("clean", "--force", "--", recorded); // of an interrupted run
  const commit = git("rev-parse", "--short=8", "HEAD");
  const kept = since === undefined ? [] : ["--since", git("rev-parse", "--verify", `${since}^{commit}`)];
  await must("deep checks", `node scripts/nightly.mjs --deep --minutes ${minutes}`);
  await must("checks", `node scripts/nightly.mjs --release --minutes ${minutes}`, ...kept);
  await must("binaries", "node scripts/binaries.mjs --if-changed");
  await must("installation", "node test/cli/install.mjs npm");
  await must("volumes", `node test/compatibility/write-volumes.mjs ${version}`);
  requireCommitted();
  if (git("rev-parse", "--short=8", "HEAD") !== commit) throw new Error("the checkout has changed during the release");
  replaceIn("CHANGELOG.md", unreleasedHeading(version), `${releasedHeading}${commit}\n`);
  git("add", "--all");
  git("commit", "--message", `Release version ${version}`);
}

/** @param {string} name */
async function begin(name) {
  await must("next version", `npm version ${name} --no-git-tag-version --ignore-scripts`);
  const row = new RegExp(`  \\{ version: "${version}", (.*)\n`, "g");
  replaceIn("src/base/levels.ts", row, `$&  { version: "${name}", $1\n`);
  for (const file of git("grep", "--files-with-matches", `plogdb[-:]${version}`, "docs", "deploy").split("\n"))
    replaceIn(file, new RegExp(`(?<=plogdb[-:])${version}`, "g"), name);
  replaceIn("CHANGELOG.md", releasedHeading, `${unreleasedHeading(name)}\n$&`);
  git("commit", "--all", "--message", `Begin version ${name}`);
}

if (next !== undefined && !(/^\d+\.\d+\.\d+$/.test(next) && next.localeCompare(version, "en", { numeric: true }) > 0))
  command.error(`error: --next needs a version after ${version}`);
try {
  requireCommitted();
  if (!read("CHANGELOG.md").includes(releasedHeading)) await release();
  // The package contains the changelog, so it follows the commit. Later commits have not been checked.
  const isAtRelease = git("log", "-1", "--format=%s") === `Release version ${version}`;
  if (isAtRelease) {
    await must("build", "node scripts/build.mjs --if-changed");
    await must("binaries", "node scripts/binaries.mjs --if-changed");
    await must("reference", "npm run prepack");
    await must("package", "npm pack --ignore-scripts --silent --pack-destination build");
    print(`${version} is released: ${archive}`);
  } else if (next === undefined) throw new Error(`${version} is released already; begin another version with --next`);
  if (next !== undefined) await begin(next);
  if (json) console.log(JSON.stringify({ summary: "release", version, package: isAtRelease ? archive : null, next }));
} catch (error) {
  console.error(`release: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
