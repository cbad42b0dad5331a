/** Finds the keys that a command may change, by the table that the server itself returns (COMMAND). */
import type { Connection } from "../connection.js";
import type { Reply } from "../reply-parser.js";

/** Commands whose third word is the number of keys that follow. */
const SCRIPTS: ReadonlySet<string> = new Set(["eval", "evalsha", "fcall"]);
const FIRST_OF_SCRIPT = 3;

interface Places {
  readonly first: number;
  /** Negative: counted from the end. */
  readonly last: number;
  readonly step: number;
  /** Further keys depend on the other words: SORT ... STORE, EVAL. */
  readonly isMovable: boolean;
}

export class KeyFinder {
  readonly #places = new Map<string, Places>();

  static async of(connection: Connection): Promise<KeyFinder> {
    const finder = new KeyFinder();
    const table = await connection.call("COMMAND");
    for (const row of Array.isArray(table) ? (table as readonly Reply[]) : []) {
      const [name, , flags, first, last, step] = Array.isArray(row) ? (row as readonly Reply[]) : [];
      if (typeof first !== "number" || typeof last !== "number" || typeof step !== "number") continue;
      const text = Buffer.isBuffer(name) || typeof name === "string" ? name.toString() : "";
      const isMovable = Array.isArray(flags) && flags.some((flag) => String(flag) === "movablekeys");
      if (first > 0 || isMovable) finder.#places.set(text.toLowerCase(), { first, last, step, isMovable });
    }
    return finder;
  }

  /** `words` begins with the name of the command. */
  keysOf(name: string, words: readonly Buffer[]): readonly Buffer[] {
    const places = this.#places.get(name);
    if (places === undefined) return [];
    const { first, last, step, isMovable } = places;
    const keys = isMovable ? movableKeys(name, words) : [];
    const end = last < 0 ? words.length + last : Math.min(last, words.length - 1);
    for (let at = first; at > 0 && at <= end; at += Math.max(1, step)) keys.push(words[at] ?? Buffer.alloc(0));
    return keys;
  }
}

/**
 * Returns the target of STORE or STOREDIST, or the keys of a script. Scripts occur because old servers replicate the
 * script itself, not the commands that it ran.
 */
function movableKeys(name: string, words: readonly Buffer[]): Buffer[] {
  if (SCRIPTS.has(name)) return words.slice(FIRST_OF_SCRIPT, FIRST_OF_SCRIPT + Number(words[2]?.toString("latin1")));
  const at = words.findLastIndex((word, i) => i > 1 && /^store(dist)?$/i.test(word.toString("latin1", 0, 10)));
  return at < 0 ? [] : words.slice(at + 1, at + 2);
}
