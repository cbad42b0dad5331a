/** Which keys of a backup a restore takes. */
import { counted } from "../../common/output.js";

export interface SelectionOptions {
  /** Only keys that begin with this text; "" = all. */
  readonly prefix: string;
  /** Only these keys. */
  readonly keys?: readonly string[] | undefined;
  /** Default: 0 with `keys`, and otherwise all. */
  readonly database?: number | undefined;
}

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
  readonly #prefix: string;
  /** For each named key, whether it was found. */
  readonly #named: Map<string, boolean>;

  constructor({ prefix, keys = [], database = keys.length > 0 ? 0 : undefined }: SelectionOptions) {
    this.#prefix = bytesOf(prefix);
    this.#named = new Map(keys.map((key) => [bytesOf(key), false]));
    this.database = database;
    this.isAll = prefix === "" && database === undefined;
    const others = keys.length > 1 ? ` or ${counted(keys.length - 1, "other name")}` : "";
    this.text =
      (prefix === "" ? "" : ` that begin with ${JSON.stringify(prefix)}`) +
      (keys.length === 0 ? "" : ` with the name ${JSON.stringify(keys[0])}${others}`) +
      (database === undefined ? "" : ` in database ${database}`);
  }

  has({ database, key }: Named): boolean {
    if (database !== (this.database ?? database) || !key.startsWith(this.#prefix)) return false;
    return this.#named.size === 0 || this.#named.has(key);
  }

  onFound(found: readonly Named[]): void {
    if (this.#named.size > 0) for (const { key } of found) this.#named.set(key, true);
  }

  get notFound(): string[] {
    return [...this.#named].flatMap(([key, isFound]) => (isFound ? [] : [textOf(key)]));
  }
}
