/**
 * The rules of a user of the configuration. Unlike a user of ACL SETUSER, it begins with the commands of its role. So words
 * that are right in Redis can restrict nothing here, and those are refused.
 */
import type { Role, UserEntry } from "../../../config/index.ts";
import { Rights } from "../../../redis/access/rights.ts";
import { applyRules, newRules, type UserRules } from "../../../redis/access/rules.ts";
import type { CommandTable } from "../../../redis/plans/command-table.ts";
import { OpenError } from "../../../services/common/open-error.ts";

/** After one of these words, the commands of the role no longer count. */
const NEW_START = /^([+-]@all|allcommands|nocommands|reset)$/i;
/** Outside of brackets and without a backslash. */
const PUNCTUATION = /[,;"']/;

/** A role gives commands. It also gives all keys and all channels, unless the rules name some. Throws an OpenError. */
export function configuredRules(
  { name, role, rules = "", rulesPlace }: Omit<UserEntry, "password">,
  commands: CommandTable,
): UserRules {
  const words: readonly string[] =
    Buffer.from(rules)
      .toString("latin1")
      .match(/[^ \t-\r]+/g) ?? [];
  const names = (pattern: RegExp): boolean => words.some((word) => pattern.test(word));
  const base = ["on", names(/^\(?[~%]/) ? "" : "~*", names(/^\(?&/) ? "" : "&*", ...wordsOfRole(role, commands)];
  const result = names(/^([<>#!]|nopass$)/i)
    ? "passwords belong under password, as the output of `plogdb hash-password`"
    : applyRules(newRules(), [...base, ...words], commands);
  const mistake =
    typeof result === "string" ? result : (mistakeInWords(words, result) ?? idleCommand(role, words, commands));
  if (mistake === null && typeof result !== "string") return result;
  const place = rulesPlace === undefined ? "" : `${rulesPlace}: `;
  throw new OpenError("CONFIG", `${place}users.${name}.rules: ${Buffer.from(mistake ?? "", "latin1").toString()}`);
}

function wordsOfRole(role: Role, commands: CommandTable): string[] {
  const above: readonly Role[] = role === "read" ? ["write", "admin"] : role === "write" ? ["admin"] : [];
  const others = commands.withSubcommands.filter(({ spec }) => spec.role !== null && above.includes(spec.role));
  const denied = [...above.map((one) => `-@${one}`), ...others.map(({ spec }) => `-${spec.name}`)];
  // ROLE and LASTSAVE are in the category of operators, but clients of any role send them.
  return ["+@all", ...denied, ...(role === "admin" ? [] : ["+role", "+lastsave"])];
}

function mistakeInWords(words: readonly string[], { isOn }: UserRules): string | null {
  const marked = words.find((word) => /^\(?[~%&]/.test(word) && PUNCTUATION.test(word.replace(/\\.|\[.*?\]/g, "")));
  if (marked !== undefined)
    return `${marked} would take its comma, semicolon or quote for a part of the name; write each pattern as a word of its own, as in ~a:* ~b:*, or put a backslash before that character`;
  if (!isOn && !words.some((word) => /^off$/i.test(word)))
    return "reset also turns the user off; add on, or begin with -@all to take away the commands of the role";
  return null;
}

/** Finds a word that allows only what the role has allowed, or that forbids what a later word allows again. */
function idleCommand(role: Role, words: readonly string[], commands: CommandTable): string | null {
  const allowedBy = (some: readonly string[]): ReadonlySet<unknown> => {
    const rules = applyRules(newRules(), some, commands);
    const rights = new Rights("", typeof rules === "string" ? [] : [rules.root]);
    return new Set(commands.withSubcommands.filter(({ rule }) => rights.mayRun(rule)));
  };
  const covers = (some: readonly string[], word: string): boolean => {
    // A word that allows a command only with a certain first argument does not allow all of it.
    const whole = some.filter((one) => !one.includes("|") || commands.byName(one.slice(1).toLowerCase()) !== null);
    const [allowed, named] = [allowedBy([...wordsOfRole(role, commands), ...whole]), allowedBy([`+${word.slice(1)}`])];
    return named.size > 0 && named.isSubsetOf(allowed);
  };
  const outside = words
    .join(" ")
    .replace(/(^| )\(.*?\)(?= |$)/g, "")
    .split(" ");
  for (const [at, word] of outside.entries()) {
    const before = outside.slice(0, at);
    if (NEW_START.test(word)) continue;
    if (word.startsWith("-") && covers(outside, word))
      return `${word} has no effect, because a later word allows that again; put it last`;
    if (word.startsWith("+") && !before.some((one) => NEW_START.test(one)) && covers(before, word))
      return `the role ${role} allows ${word.slice(1)} anyway, and much more; to allow only the listed commands, begin with -@all. Otherwise remove ${word}`;
  }
  return null;
}
