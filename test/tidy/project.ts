// Reads the project's files for the tests in this folder: all files that are not ignored, and their imports.
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { fileURLToPath } from "node:url";

export interface ProjectFile {
  /** Relative to the root, with slashes. */
  readonly path: string;
  readonly text: string;
  readonly lines: number;
}

export interface Import {
  /** The imported file, relative to the root; empty if it does not exist. */
  readonly path: string;
  readonly line: number;
  readonly text: string;
}

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const SKIPPED = new Set(["node_modules", "dist", "build", ".git", "data", "coverage", ".cache"]);
const TEXT =
  /\.(ts|mjs|js|cc|h|cpp|hpp|json|yaml|yml|md|sh|gyp|txt|tla|cfg)$|(^|\/)(run|CMakeLists\.txt|Dockerfile|\.clang-format)$/;
const MAX_BYTES = 2 * 2 ** 20;

/** Tracked and new files, without ignored ones and links. In an unpacked archive without git: all files. */
export function projectPaths(): readonly string[] {
  return (listWithGit() ?? listByWalking("")).filter(
    (path) => lstatSync(join(ROOT, path), { throwIfNoEntry: false })?.isSymbolicLink() === false,
  );
}

/** Those of them that are text. */
export function projectFiles(): readonly ProjectFile[] {
  return projectPaths()
    .filter((path) => TEXT.test(path) && statSync(join(ROOT, path)).size < MAX_BYTES)
    .map((path) => {
      const text = readFileSync(join(ROOT, path), "utf8");
      return { path, text, lines: text.split("\n").length - (text.endsWith("\n") ? 1 : 0) };
    });
}

function listWithGit(): readonly string[] | null {
  try {
    const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    const out = execFileSync("git", args, { cwd: ROOT, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
    return out.split("\0").filter((path) => path !== "");
  } catch {
    return null; // no git, or no repository
  }
}

function listByWalking(directory: string): readonly string[] {
  return readdirSync(join(ROOT, directory), { withFileTypes: true }).flatMap((entry) => {
    const path = posix.join(directory, entry.name);
    if (SKIPPED.has(entry.name)) return [];
    return entry.isDirectory() ? listByWalking(path) : [path];
  });
}

/** Relative imports of a TypeScript file, resolved. */
export function importsOf(file: ProjectFile, files: readonly ProjectFile[]): readonly Import[] {
  if (!file.path.endsWith(".ts")) return [];
  const known = new Set(files.map((one) => one.path));
  const found: Import[] = [];
  for (const match of file.text.matchAll(
    /(?:^|\n)\s*(?:import|export)\b[^;"]*?(?:from\s*)?"(\.[^"]+)";|\bimport\("(\.[^"]+)"\)/g,
  )) {
    const text = match[1] ?? match[2] ?? "";
    const target = posix.join(posix.dirname(file.path), text);
    const path = known.has(target) || existsSync(join(ROOT, dirname(file.path), text)) ? target : "";
    found.push({ path, line: lineOf(file, match.index + match[0].indexOf(text)), text });
  }
  return found;
}

export function lineOf(file: ProjectFile, offset: number): number {
  return file.text.slice(0, offset).split("\n").length;
}

/** Replaces comments and the text of strings by spaces, so that all positions stay the same. */
export function withoutCommentsAndStrings(text: string): string {
  const blank = (part: string): string => part.replaceAll(/[^\n]/g, " ");
  return text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/[^\n]*|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'/g, blank);
}
