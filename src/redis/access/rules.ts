/** The language of ACL SETUSER: words change the rules of a user, and rules become words again. Rules are plain data. */
import { createHash } from "node:crypto";
import { DATABASES } from "../../base/key.ts";
import { CATEGORIES } from "../plans/command-rule.ts";
import type { CommandTable } from "../plans/command-table.ts";
import { isOtherCommandOfRedis } from "../commands/missing-commands.ts";
import { READ, READ_WRITE, WRITE } from "./key-needs.ts";

/** A command is allowed if one selector allows all that it needs. */
export interface Selector {
  /** "+@all" or "-@all", and then exceptions. The last one that names a command counts. */
  commands: string[];
  keys: [pattern: string, permission: number][];
  channels: string[];
  /** One bit for each. */
  databases: number;
}

export interface UserRules {
  isOn: boolean;
  /** SHA-256 in hex. Null: any password is right. */
  passwords: string[] | null;
  root: Selector;
  selectors: Selector[];
  /** The order of commands at its connections (C5), if it is not that of the server. */
  order?: "connection" | "key" | undefined;
  /** With "key", the order is "declared". */
  trustsDeclaredKeys?: boolean | undefined;
}

export const EVERY_DATABASE = 2 ** DATABASES - 1;

const SYNTAX = "Syntax error";
const UNKNOWN = "Unknown command or category name in ACL";
const BAD_HASH = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";
const afterAll = (what: string, list: string): string =>
  `Adding a pattern after the * pattern (or the 'all${what}' flag) is not valid and does not have any effect. ` +
  `Try 'reset${what}' to start with an empty list of ${list}`;

/** A pattern would swallow the next rule, and that one may be a restriction. Text from web pages has such spaces. */
const JOINED = /[\p{Z}\p{Cf}\u0085]([&~%+(-]|db=|reset|off$|nocommands)|\*[,;]([&~%]|[+-]@|db=|$)/iu;
const NO_SEPARATOR = "Two rules are joined by a comma or a special space, such as a no-break space; use a plain space";
const TWO_LISTS = "A second db= would replace the first one; name all databases in one word, as in db=0,3";

const ALIASES = new Map(
  Object.entries({ allkeys: "~*", allchannels: "&*", allcommands: "+@all", nocommands: "-@all" }),
);

const newSelector = (): Selector => ({ commands: ["-@all"], keys: [], channels: [], databases: EVERY_DATABASE });

export function newRules(): UserRules {
  return { isOn: false, passwords: [], root: newSelector(), selectors: [] };
}

/** `password` has one character per byte. */
export function hashOf(password: string): string {
  return createHash("sha256").update(password, "latin1").digest("hex");
}

export function hasSpace(text: string): boolean {
  return /[ \t-\r\0]/.test(text);
}

/** The rules after all words, or the error of the first wrong one. */
export function applyRules(before: UserRules, words: readonly string[], commands: CommandTable): UserRules | string {
  const rules = structuredClone(before);
  let hasDatabases = false;
  for (let at = 0; at < words.length; at++) {
    const first = words[at] ?? "";
    let word = first;
    while (word.startsWith("(") && !word.endsWith(")")) {
      if (++at === words.length) return `Unmatched parenthesis in acl selector starting at '${shown(first)}'.`;
      word += ` ${words[at] ?? ""}`;
    }
    const namesDatabases = word.match(/(^\(?| )db=/gi)?.length ?? 0;
    const isRepeated = word.startsWith("(") ? namesDatabases > 1 : namesDatabases > 0 && hasDatabases;
    hasDatabases ||= namesDatabases > 0 && !word.startsWith("(");
    const problem = isRepeated ? TWO_LISTS : applyToUser(rules, word, commands);
    if (problem !== null) return `Error in ACL SETUSER modifier '${shown(word)}': ${problem}`;
  }
  return rules;
}

/** Clients log errors, so these repeat no password. */
function shown(word: string): string {
  return word.replace(/(^|[ (])([<>#!]).*/s, "$1$2...").slice(0, 256);
}

function applyToUser(rules: UserRules, word: string, commands: CommandTable): string | null {
  const lower = word.toLowerCase();
  // Payloads of RESTORE are always checked.
  if (["", "sanitize-payload", "skip-sanitize-payload"].includes(lower)) return null;
  if (/^[<>#!]/.test(word)) return applyPassword(rules, word);
  if (lower === "on" || lower === "off") rules.isOn = lower === "on";
  else if (lower === "nopass") rules.passwords = null;
  else if (lower === "resetpass") rules.passwords = [];
  else if (lower === "clearselectors") rules.selectors = [];
  else if (lower === "order=key") Object.assign(rules, { order: "key", trustsDeclaredKeys: undefined });
  else if (lower === "order=declared") Object.assign(rules, { order: "key", trustsDeclaredKeys: true });
  else if (lower === "order=connection") rules.order = "connection";
  else if (lower === "reset") Object.assign(rules, newRules(), { order: undefined });
  else if (!word.startsWith("(")) return applyToSelector(rules.root, word, commands);
  else {
    const selector = newSelector();
    rules.selectors.push(selector);
    for (const inner of word.slice(1, -1).match(/[^ \t-\r]+/g) ?? []) {
      const problem = applyToSelector(selector, inner, commands);
      if (problem !== null) return problem;
    }
  }
  return null;
}

function applyPassword(rules: UserRules, word: string): string | null {
  const hash = /^[<>]/.test(word) ? hashOf(word.slice(1)) : word.slice(1);
  if (!/^[0-9a-f]{64}$/.test(hash)) return BAD_HASH;
  const passwords = new Set(rules.passwords);
  if (/^[>#]/.test(word)) passwords.add(hash);
  else if (!passwords.delete(hash)) return "The password you are trying to remove from the user does not exist";
  rules.passwords = [...passwords];
  return null;
}

function applyToSelector(selector: Selector, given: string, commands: CommandTable): string | null {
  const word = ALIASES.get(given.toLowerCase()) ?? given;
  const lower = word.toLowerCase();
  if (hasSpace(word)) return SYNTAX;
  if (JOINED.test(Buffer.from(word, "latin1").toString())) return NO_SEPARATOR;
  if (/^[+-]/.test(word)) return applyCommand(selector, lower, commands);
  if (/^[~%]/.test(word)) return applyKeys(selector, word);
  if (lower === "resetkeys") selector.keys = [];
  else if (lower === "resetchannels") selector.channels = [];
  else if (lower === "resetdbs") selector.databases = 0;
  else if (lower === "alldbs") selector.databases = EVERY_DATABASE;
  else if (/^db=\d+(,\d+)*$/.test(lower)) {
    const numbers = word.slice(3).split(",").map(Number);
    if (numbers.some((number) => number >= DATABASES)) return "DB index is out of range";
    selector.databases = numbers.reduce((bits, number) => bits | (1 << number), 0);
  } else if (word === "&*") selector.channels = ["*"];
  else if (!word.startsWith("&")) return SYNTAX;
  else if (selector.channels.includes("*")) return afterAll("channels", "channels");
  else if (!selector.channels.includes(word.slice(1))) selector.channels.push(word.slice(1));
  return null;
}

function applyKeys(selector: Selector, word: string): string | null {
  const [, letters = "rw", pattern] = /^(?:%([rw]+))?~(.*)$/is.exec(word) ?? [];
  if (pattern === undefined) return SYNTAX;
  if (word !== "~*" && keysText(selector) === "~*") return afterAll("keys", "patterns");
  const entry = selector.keys.find(([known]) => known === pattern) ?? [pattern, 0];
  if (entry[1] === 0) selector.keys.push(entry);
  entry[1] |= (/r/i.test(letters) ? READ : 0) | (/w/i.test(letters) ? WRITE : 0);
  if (pattern === "*" && entry[1] === READ_WRITE) selector.keys = [entry];
  return null;
}

function applyCommand(selector: Selector, word: string, commands: CommandTable): string | null {
  const name = word.slice(1);
  const isKnown = name === "@all" || CATEGORIES.includes(name) || commands.byName(name) !== null;
  if (!isKnown && !isOtherCommandOfRedis(name)) {
    // A command without subcommands can be allowed with a certain first argument.
    const bar = name.lastIndexOf("|");
    const parent = bar < 0 || word.startsWith("-") ? null : commands.byName(name.slice(0, bar));
    if (parent?.subcommands !== null) return UNKNOWN;
    if (parent.spec.name.includes("|")) return "Allowing first-arg of a subcommand is not supported";
    if (name.endsWith("|")) return SYNTAX;
  }
  const stays = (old: string): boolean => name !== "@all" && !`${old}|`.startsWith(`${name}|`, 1);
  selector.commands = [...selector.commands.filter(stays), word];
  return null;
}

function keysText({ keys }: Selector): string {
  return keys.map(([pattern, may]) => `${may === READ_WRITE ? "" : may === READ ? "%R" : "%W"}~${pattern}`).join(" ");
}

/** As ACL GETUSER shows them. Clients of Redis do not expect `databases`, so it appears only if it restricts. */
export function selectorFields(selector: Selector): Record<string, string> {
  const { commands, channels, databases } = selector;
  const numbers = Array.from({ length: DATABASES }, (_, number) => number).filter((one) => (databases >> one) & 1);
  return {
    commands: commands.join(" "),
    keys: keysText(selector),
    channels: channels.map((pattern) => `&${pattern}`).join(" "),
    ...(databases === EVERY_DATABASE ? {} : { databases: databases === 0 ? "resetdbs" : `db=${numbers.join(",")}` }),
  };
}

export function flagsOf(rules: UserRules): string[] {
  const [{ isOn, passwords }, order] = [rules, orderOf(rules)];
  const flags = [isOn ? "on" : "off", ...(passwords === null ? ["nopass"] : []), "sanitize-payload"];
  return order === undefined ? flags : [...flags, `order=${order}`];
}

/** The words that give a new user these rules. */
export function rulesText(rules: UserRules): string {
  const textOf = (selector: Selector): string => {
    const { commands, keys, channels, databases } = selectorFields(selector);
    return [keys, channels === "&*" ? "" : "resetchannels", channels, databases, commands].filter(Boolean).join(" ");
  };
  const hashes = rules.passwords?.map((hash) => `#${hash}`) ?? [];
  return [...flagsOf(rules), ...hashes, textOf(rules.root), ...rules.selectors.map((one) => `(${textOf(one)})`)].join(
    " ",
  );
}

export function orderOf(rules: UserRules | undefined): UserRules["order"] | "declared" {
  return rules?.order === "key" && rules.trustsDeclaredKeys === true ? "declared" : rules?.order;
}
