// Downloads the tests of other projects from Debian's source packages into build/suites. They are never committed.
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { root } from "../../scripts/steps.mjs";

export const WORK = join(root, "build/suites");

/** A folder in WORK, emptied. */
export function emptyFolder(name) {
  const folder = join(WORK, name);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  return folder;
}

export function isInstalled(name) {
  return /^Status: .* installed$/m.test(spawnSync("dpkg", ["-s", name], { encoding: "utf8" }).stdout ?? "");
}

/** Options that give apt its own lists, with this machine's archives as deb-src. So it needs no root. */
function privateApt(folder) {
  for (const name of ["lists/partial", "cache", "sources"]) mkdirSync(join(folder, name), { recursive: true });
  const parts = readdirSync("/etc/apt/sources.list.d").map((name) => join("/etc/apt/sources.list.d", name));
  for (const file of ["/etc/apt/sources.list", ...parts].filter((one) => existsSync(one))) {
    const text = readFileSync(file, "utf8")
      .replaceAll(/^\s*deb\s/gm, "deb-src ")
      .replaceAll(/^Types:.*/gm, "Types: deb-src");
    writeFileSync(join(folder, "sources", basename(file)), text);
  }
  return [
    "Dir::Etc::SourceList=/dev/null",
    `Dir::Etc::SourceParts=${folder}/sources`,
    `Dir::State::Lists=${folder}/lists`,
    `Dir::Cache=${folder}/cache`,
  ].flatMap((option) => ["-o", option]);
}

/** Returns a folder with those folders of a source package that match `patterns`, which all have the same depth. */
export function sourceOf(name, ...patterns) {
  const folder = join(WORK, `source-${name}`);
  if (existsSync(folder)) return folder;
  // Several parts of a suite can begin at the same time.
  const cwd = emptyFolder(`download-${name}-${process.pid}`);
  const apt = privateApt(cwd);
  spawnSync("apt-get", [...apt, "update"]); // fails if a third party's archive has no sources
  execFileSync("apt-get", [...apt, "source", "--download-only", name], { cwd, stdio: "pipe" });
  const archive = readdirSync(cwd).find((file) => /\.orig\.tar\.\w+$/.test(file));
  const options = [
    `--strip-components=${patterns[0].split("/").length - 1}`,
    "--wildcards",
    "--no-wildcards-match-slash",
  ];
  mkdirSync(join(cwd, "tree"));
  execFileSync("tar", ["-xf", archive, "-C", "tree", ...options, ...patterns], { cwd });
  if (!existsSync(folder)) renameSync(join(cwd, "tree"), folder);
  rmSync(cwd, { recursive: true });
  return folder;
}
