/** Finds the files of a source. Since Redis 7, an append-only file has several parts, which a manifest lists. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { CommandError, EXIT } from "../../../common/exit.ts";

const PART = /^(.*)\.\d+\.(?:base|incr)\.(?:rdb|aof)$/s;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", a: "\x07", b: "\b" };

/** The files in the order in which Redis loads them. `path`: a file, a manifest or its directory. Throws a CommandError. */
export function filesOfSource(path: string): readonly string[] {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() === true) return filesOfManifest(manifestIn(path));
  if (stats?.isFile() !== true) {
    throw new CommandError(EXIT.usage, `${path} is neither a file nor an address such as redis://host:6379`);
  }
  if (path.endsWith(".manifest")) return filesOfManifest(path);
  const stem = PART.exec(basename(path))?.[1];
  const isOtherPart = (name: string): boolean =>
    name !== basename(path) && PART.exec(name)?.[1] === stem && statSync(join(dirname(path), name)).size > 0;
  if (stem !== undefined && readdirSync(dirname(path)).some(isOtherPart)) {
    throw new CommandError(EXIT.usage, `${path} is only one part of an append-only file: name its directory`);
  }
  return [path];
}

function manifestIn(directory: string): string {
  const [name, other] = readdirSync(directory).filter((one) => one.endsWith(".manifest") && !one.startsWith("temp-"));
  if (name !== undefined && other === undefined) return join(directory, name);
  const problem =
    name === undefined
      ? "has no manifest of an append-only file: name appendonlydir, or a file such as dump.rdb"
      : "has several manifests: name one of them";
  throw new CommandError(EXIT.usage, `${directory} ${problem}`);
}

/** A line reads `file NAME seq 1 type b`. The types are b (base), i (later commands) and h (superseded). */
function filesOfManifest(path: string): readonly string[] {
  const damaged = (why: string): CommandError => new CommandError(EXIT.data, `${path}: ${why}`);
  const [bases, later]: [string[], string[]] = [[], []];
  for (const [at, line] of readFileSync(path, "latin1").split("\n").entries()) {
    const words = line.match(/"(?:\\.|[^"\\])*"|[^ \t\r]+/g) ?? [];
    if (words.length === 0 || line.startsWith("#")) continue;
    const field = (name: string): string => words.find((_, i) => i % 2 === 1 && words[i - 1] === name) ?? "";
    const [name, type] = [unquoted(field("file")), field("type")];
    if (!/^[^/\0]+$/.test(name) || !/^[bih]$/.test(type)) throw damaged(`line ${at + 1} is damaged`);
    if (type === "h") continue;
    const file = join(dirname(path), name);
    if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) throw damaged(`its part ${name} is missing`);
    (type === "b" ? bases : later).push(file);
  }
  const files = [...bases, ...later];
  if (files.length === 0 || bases.length > 1 || new Set(files).size < files.length) {
    throw damaged("the list of parts is damaged");
  }
  return files;
}

function unquoted(word: string): string {
  const unescaped = (_: string, code: string): string =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code);
  const bytes = word.startsWith('"') ? word.slice(1, -1).replaceAll(/\\(x[\da-f]{2}|.)/gi, unescaped) : word;
  return Buffer.from(bytes, "latin1").toString();
}
