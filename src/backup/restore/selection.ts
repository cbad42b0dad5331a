/** Which keys of a backup a restore takes. */
import { z } from "zod";
import { DATABASES } from "../../base/key.ts";

export const selectionShape = z.object({
  /** Only keys that begin with this text; "" = all. */
  prefix: z.string(),
  /** Only these keys. */
  keys: z.array(z.string()).readonly().optional(),
  /** Default: 0 with `keys`, and otherwise all. */
  database: z.int().min(0).lt(DATABASES).optional(),
});
export type SelectionOptions = Readonly<z.infer<typeof selectionShape>>;

interface Named {
  readonly database: number;
  /** One character per byte. */
  readonly key: string;
}

const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");
export const textOf = (key: string): string => Buffer.from(key, "latin1").toString();

export class Selection {
  /** Only then does a restore include users and libraries. */
  readonly isAll: boolean;
  /** Follows the word "keys" in a sentence. */
  readonly text: string;
  readonly database: number | undefined;
  readonly options: SelectionOptions;
  readonly #prefix: string;
  /** For each named key, whether it was found. */
  readonly #named: Map<string, boolean>;

  constructor({ prefix, keys = [], database = keys.length > 0 ? 0 : undefined }: SelectionOptions) {
    this.#prefix = bytesOf(prefix);
    this.#named = new Map(keys.map((key) => [bytesOf(key), false]));
    this.database = database;
    this.options = { prefix, keys: keys.toSorted(), database };
    this.isAll = prefix === "" && database === undefined;
    const others = keys.length > 1 ? ` or ${keys.length - 1} other name${keys.length > 2 ? "s" : ""}` : "";
    this.text =
      (prefix === "" ? "" : ` that begin with ${JSON.stringify(prefix)}`) +
      (keys.length === 0 ? "" : ` with the name ${JSON.stringify(keys[0])}${others}`) +
      (database === undefined ? "" : ` in database ${database}`);
  }

  has({ database, key }: Named): boolean {
    return this.hasDatabase(database) && this.hasName(key);
  }

  hasDatabase(database: number): boolean {
    return database === (this.database ?? database);
  }

  hasName(key: string): boolean {
    return key.startsWith(this.#prefix) && (this.#named.size === 0 || this.#named.has(key));
  }

  /** From `low` on, and below `high`. Null: there is no upper bound. */
  hasNameBetween(low: string, high: string | null): boolean {
    const isBelow = (name: string): boolean => high === null || name < high;
    if (this.#named.size > 0) return [...this.#named.keys()].some((name) => name >= low && isBelow(name));
    return isBelow(this.#prefix) && (low < this.#prefix || low.startsWith(this.#prefix));
  }

  equals(other: SelectionOptions): boolean {
    return JSON.stringify(new Selection(other).options) === JSON.stringify(this.options);
  }

  onFound(found: readonly Named[]): void {
    if (this.#named.size > 0) for (const { key } of found) this.#named.set(key, true);
  }

  get notFound(): string[] {
    return [...this.#named].flatMap(([key, isFound]) => (isFound ? [] : [textOf(key)]));
  }
}
