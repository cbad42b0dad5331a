/** Which keys a restore concerns. It changes and holds no others. */
import { DATABASES } from "../../base/key.ts";
import type { StoredSelection } from "../cluster/restore-calls.ts";

/** An empty list is the same as none. */
export interface SelectionOptions {
  /** Only keys that begin with one of these texts. */
  readonly prefixes?: readonly string[] | undefined;
  /** Only these keys. */
  readonly keys?: readonly string[] | undefined;
  /** Default: 0 with `keys`, and otherwise all. */
  readonly databases?: readonly number[] | undefined;
}

interface Named {
  readonly database: number;
  /** One character per byte. */
  readonly key: string;
}

const ALL_DATABASES = Array.from({ length: DATABASES }, (_, number) => number);
const MOST_QUOTED = 3;

const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
export const textOf = (key: string): string => Buffer.from(key, "latin1").toString();

/** Sorted, and without those that begin with another one. */
function shortest(prefixes: readonly string[]): string[] {
  const kept: string[] = [];
  for (const prefix of prefixes.map((one) => one.toWellFormed()).sort())
    if (kept.length === 0 || !prefix.startsWith(kept.at(-1) ?? "")) kept.push(prefix);
  return kept;
}

function commonStart(sorted: readonly string[]): string {
  const [first, last] = [Array.from(sorted[0] ?? ""), Array.from(sorted.at(-1) ?? "")];
  const end = first.findIndex((character, at) => character !== last[at]);
  return first.slice(0, end < 0 ? undefined : end).join("");
}

function quoted(texts: readonly string[]): string {
  const first = texts.slice(0, MOST_QUOTED).map((text) => JSON.stringify(text));
  return first.concat(texts.length > MOST_QUOTED ? `${texts.length - MOST_QUOTED} more` : []).join(" or ");
}

export class Selection {
  /** Only then does a restore include users and libraries. */
  readonly isAll: boolean;
  /** Follows the word "keys" in a sentence. */
  readonly text: string;
  readonly stored: StoredSelection;
  readonly databases: readonly number[];
  /** Each selected name begins with exactly one of these. Like `names`, they have one character per byte. */
  readonly prefixes: readonly string[];
  /** Empty unless keys are selected by their names. */
  readonly names: ReadonlySet<string>;
  /** The named keys that were found, by database. */
  readonly #found = new Map<number, Set<string>>();

  constructor(options: SelectionOptions) {
    const [prefixes, keys] = [shortest(options.prefixes ?? []), [...new Set(options.keys)].sort()];
    const given = ALL_DATABASES.filter((number) => options.databases?.includes(number));
    const databases = given.length === 0 && keys.length > 0 ? [0] : given;
    const prefix = commonStart(prefixes);
    const hasPrefix = prefix !== "" || prefixes.length > 1;
    this.prefixes = hasPrefix ? prefixes.map(bytesOf) : [""];
    this.names = new Set(keys.map(bytesOf));
    this.databases = databases.length > 0 ? databases : ALL_DATABASES;
    this.isAll = !hasPrefix && databases.length === 0;
    this.stored = {
      prefix,
      keys,
      ...(prefixes.length > 1 ? { prefixes } : {}),
      ...(databases.length > 1 ? { databases } : { database: databases[0] }),
    };
    this.text =
      (hasPrefix ? ` that begin with ${quoted(prefixes)}` : "") +
      (keys.length === 0 ? "" : ` with the name ${quoted(keys)}`) +
      (databases.length === 0 ? "" : ` in database ${databases.join(" or ")}`);
  }

  static of({ prefix, prefixes = [prefix], keys, database, databases }: StoredSelection): Selection {
    return new Selection({ prefixes, keys, databases: databases ?? (database === undefined ? [] : [database]) });
  }

  has({ database, key }: Named): boolean {
    return this.hasDatabase(database) && this.hasName(key);
  }

  hasDatabase(database: number): boolean {
    return this.databases.includes(database);
  }

  hasName(key: string): boolean {
    return this.prefixes.some((prefix) => key.startsWith(prefix)) && (this.names.size === 0 || this.names.has(key));
  }

  hasNameWithStart(start: string): boolean {
    if (this.names.size > 0) return this.names.values().some((name) => name.startsWith(start));
    return this.prefixes.some((prefix) => prefix.startsWith(start) || start.startsWith(prefix));
  }

  /** From `low` on, and below `high`. Null: there is no upper bound. */
  hasNameBetween(low: string, high: string | null): boolean {
    const isBelow = (name: string): boolean => high === null || name < high;
    if (this.names.size > 0) return this.names.values().some((name) => name >= low && isBelow(name));
    return this.prefixes.some((prefix) => isBelow(prefix) && (low < prefix || low.startsWith(prefix)));
  }

  equals(other: StoredSelection): boolean {
    return JSON.stringify(Selection.of(other).stored) === JSON.stringify(this.stored);
  }

  onFound(found: readonly Named[]): void {
    if (this.names.size === 0) return;
    for (const { database, key } of found) this.#found.getOrInsertComputed(database, () => new Set()).add(key);
  }

  /** The named keys that none of the selected databases has. */
  get notFound(): string[] {
    const found = [...this.#found.values()];
    return [...this.names].filter((key) => !found.some((keys) => keys.has(key))).map(textOf);
  }
}
