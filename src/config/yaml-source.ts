/** A YAML text, and the place of each key in it. */
import type { Document, Node } from "yaml";
import { ConfigError } from "./config-error.ts";
import type { KeyPath } from "./settings.ts";
import { yaml } from "./yaml-library.ts";

/** Limit for the file that is read into memory. */
export const MAX_FILE_BYTES = 1024 * 1024;

const ANCHOR =
  'YAML takes a leading & for an anchor, and drops that word; put the rules in quotes: rules: "&app:* ~app:*"';

export class YamlSource {
  /** Plain values: maps as objects, lists as arrays. */
  readonly value: unknown;
  readonly #name: string;
  readonly #lines = new (yaml().LineCounter)();
  readonly #root: Node | null;

  /** Throws ConfigError if the text is not YAML. Messages call the file `name`. */
  constructor(text: string, name: string) {
    this.#name = name;
    // YAML allows CR alone as a line end, but the parser does not.
    const document = yaml().parseDocument(text.replaceAll(/\r(?!\n)/g, "\n"), {
      lineCounter: this.#lines,
      prettyErrors: false,
      logLevel: "error",
    });
    const lines = text.split(/\r\n?|\n/);
    const problems = [...document.errors, ...document.warnings].map((error) => ({
      where: this.#at(error.pos[0]),
      key: "",
      message: explain(error.message, lines[this.#lines.linePos(error.pos[0]).line - 1] ?? ""),
    }));
    for (const offset of rulesTakenForAnchors(document))
      problems.push({ where: this.#at(offset), key: "", message: ANCHOR });
    for (const [offset, message] of changedKeys(document)) problems.push({ where: this.#at(offset), key: "", message });
    if (problems.length > 0) throw new ConfigError(problems);
    this.#root = document.contents;
    try {
      this.value = document.toJS({ maxAliasCount: 100 });
    } catch (error) {
      // `toJS` rejects valid documents only for aliases: if they expand beyond the limit, or have no anchor.
      const message = error instanceof Error ? error.message : String(error);
      throw new ConfigError([
        { where: this.#at(0), key: "", message: `cannot be expanded: ${withoutSource(message)}` },
      ]);
    }
  }

  /** The scalar at `path` as it was typed. */
  readonly typedAt = (path: KeyPath): string | undefined => {
    const { isMap, isScalar } = yaml();
    const node: unknown = isMap(this.#root) ? this.#root.getIn(path, true) : undefined;
    return isScalar(node) ? node.source : undefined;
  };

  /** "file:line:column" of the key at `path`. If the text lacks that key, the place of its nearest ancestor. */
  locate(path: KeyPath): string {
    const { isMap, isPair, isScalar, isSeq } = yaml();
    let node: unknown = this.#root;
    let offset = this.#root?.range?.[0] ?? 0;
    for (const part of path) {
      if (isMap(node)) {
        const pair = node.items.find((item) => isScalar(item.key) && String(item.key.value) === String(part));
        if (!isPair(pair) || !isScalar(pair.key)) break;
        offset = pair.key.range?.[0] ?? offset;
        node = pair.value;
      } else if (isSeq(node)) {
        const item: unknown = node.items[Number(part)];
        if (!isScalar(item)) break;
        offset = item.range?.[0] ?? offset;
        node = item;
      } else {
        break;
      }
    }
    return this.#at(offset);
  }

  #at(offset: number): string {
    const { line, col } = this.#lines.linePos(offset);
    return `${this.#name}:${Math.max(line, 1)}:${Math.max(col, 1)}`;
  }
}

/** A user whose rule for channels is dropped gets all channels. An anchor that an alias uses is meant as one. */
function rulesTakenForAnchors(document: Document): number[] {
  const { isScalar, visit } = yaml();
  const used = new Set<string>();
  const anchors: [name: string, offset: number][] = [];
  visit(document, {
    Alias: (_, { source }) => void used.add(source),
    Pair: (_, { key, value }) => {
      if (!isScalar(key) || key.value !== "rules" || !isScalar(value) || value.anchor === undefined) return;
      if (value.type === "PLAIN" || !/^[\w-]+$/.test(value.anchor)) anchors.push([value.anchor, key.range?.[0] ?? 0]);
    },
  });
  return anchors.filter(([name]) => !used.has(name)).map(([, offset]) => offset);
}

/** Keys that YAML takes for numbers or null, and writes differently. The user 007 would become the user 7. */
function changedKeys(document: Document): [offset: number, message: string][] {
  const { isScalar, visit } = yaml();
  const found: [number, string][] = [];
  visit(document, {
    Pair: (_, { key }) => {
      if (!isScalar(key) || typeof key.value === "string" || !key.source) return;
      const read = key.value === null ? "" : String(key.toJSON());
      if (read !== key.source)
        found.push([key.range?.[0] ?? 0, `YAML reads the key ${key.source} as "${read}"; put it in quotes`]);
    },
  });
  return found;
}

/** Adds the usual cause to the parser's message. */
function explain(message: string, line: string): string {
  const address = /(?<!["'])\[[\dA-Fa-f:.]+\]:\d+/.exec(line)?.[0];
  if (address !== undefined) return `YAML takes the [ of this address for a list; put it in quotes: "${address}"`;
  const first = withoutSource(message);
  if (/tab/i.test(first)) return `${first}; indent with spaces`;
  if (/unique/i.test(first)) return `${first}; remove one of the two`;
  return `is not YAML: ${first}`;
}

/** The parser's message without the text that it quotes, which can be a password that begins with !, * or |. */
function withoutSource(message: string): string {
  return message.replace(/(?:(?<=[\w)]): |\n|(?<=escape sequence|directive) ).*/s, "").replace(/^The \S+ tag/, "A tag");
}
