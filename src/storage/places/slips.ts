/**
 * Finds typing slips in the part of a path that does not exist yet. Each would put new data into a folder that nobody
 * meant, often on another disk. Whoever wants such a name creates the folder first.
 */
import { existsSync } from "node:fs";
import { join, relative, resolve, sep } from "node:path";
import { existingAbove } from "./mounts.ts";

const IS_LIST = "looks like several paths in one; give them as a list, or remove the character at its end";
const SLIPS: readonly (readonly [RegExp, string])[] = [
  [/^~[\w-]*$|\$[{(]?[A-Za-z_]|%[A-Z_]{2,}%|\{\{/, "is not expanded here; write the full path"],
  [/^(undefined|\[object \w+\])$/, "looks like a value that the program lacks"],
  [/[*?]|\[.+\]|\{.*(,|\.\.).*\}/, "is a pattern, which only a shell expands; list each path"],
  [/^["'`]|["'`]$|[“”„«»]|^[‘‚]|’$/, "has quotes, which count as a part of the name; use plain ones, around each path"],
  [/^[A-Za-z]:\\/, "is a path of Windows"],
  [/^\[|\]$|^- |[,;:]\.{1,2}$|,$|\s(-|\.{1,2}|~)$|\S $/, IS_LIST],
  [/^\s|\s$|[\p{Cc}\u00a0\u200b\ufeff]/u, "has a space at its edge or an invisible character; remove that"],
];

/** Such as "disk1 disk2", where both exist in `folder`. */
function namesSeveral(folder: string, name: string): boolean {
  const names = name.split(/[\s,;:]+/);
  return names.length > 1 && names.every((one) => one !== "" && existsSync(join(folder, one)));
}

/** Null: there is no evident slip. */
export function slipIn(path: string): string | null {
  const whole = resolve(path);
  const folder = existingAbove(whole);
  const names = relative(folder, whole).split(sep);
  for (const [at, name] of names.entries()) {
    const isList = (at + 1 < names.length && /[;:]$/.test(name)) || namesSeveral(folder, name);
    const slip = SLIPS.find(([form]) => form.test(name))?.[1] ?? (isList ? IS_LIST : null);
    if (slip !== null) return `${JSON.stringify(name)} ${slip}. If you mean this name, create the directory first`;
  }
  return null;
}
