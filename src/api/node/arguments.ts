/** Checks arguments of a node's calls. Callers in JavaScript pass anything. */
import { type OptionNames, warnOfUnknownOptions } from "../../config/known-options.js";
import { parseName } from "../../config/units.js";

export const MAX_KEY_BYTES = 16 * 1024;

export function isOptions(given: unknown): boolean {
  return Object.prototype.toString.call(given) === "[object Object]";
}

export function checkOptions<T>(call: string, options: T, known: OptionNames<T>): void {
  if (!isOptions(options)) {
    throw new TypeError(`the \`options\` of ${call} are an object: { ${Object.keys(known).join(", ")} }`);
  }
  warnOfUnknownOptions(call, options, known);
}

/** The result has one character per byte. */
export function prefixOf(prefix: unknown = ""): string {
  if (!(prefix instanceof Uint8Array) && !(typeof prefix === "string" && prefix.isWellFormed())) {
    throw new TypeError("`prefix` is well-formed text or a Uint8Array");
  }
  if (Buffer.byteLength(prefix) > MAX_KEY_BYTES) throw new RangeError(`\`prefix\` has at most ${MAX_KEY_BYTES} bytes`);
  return Buffer.from(prefix).toString("latin1");
}

export function limitOf(limit: unknown = Number.POSITIVE_INFINITY): number {
  if (typeof limit !== "number") throw new TypeError(`\`limit\` is a number, not ${typeof limit}`);
  if (limit >= 0 && Math.floor(limit) === limit) return limit;
  throw new RangeError(`\`limit\` is a whole number from 0, not ${limit}`);
}

export function signalOf(signal: unknown): AbortSignal | undefined {
  if (signal === undefined || signal === null) return undefined;
  // Libraries have signals of their own classes.
  if (typeof signal === "object" && "aborted" in signal && "addEventListener" in signal) return signal as AbortSignal;
  throw new TypeError("`signal` is an AbortSignal");
}

export function flagOf(name: string, flag: unknown = false): boolean {
  if (typeof flag === "boolean") return flag;
  throw new TypeError(`\`${name}\` is true or false, not ${typeof flag}`);
}

export function pathOf(name: string, path: unknown): string {
  if (typeof path === "string" && path !== "" && !path.includes("\0")) return path;
  throw new TypeError(`\`${name}\` is the path of a directory`);
}

export function nodeNameOf(name: string, node: unknown): string {
  if (typeof node !== "string") throw new TypeError(`\`${name}\` is the name of a node, not ${typeof node}`);
  const parsed = parseName(node);
  if (!parsed.ok) throw new RangeError(`\`${name}\`: ${parsed.problem}`);
  return parsed.value;
}

export function nodeNamesOf(nodes: unknown): readonly string[] {
  if (!Array.isArray(nodes)) throw new TypeError('`nodes` is an array of names, such as ["n4"]');
  if (nodes.length === 0) throw new RangeError("`nodes` names at least one node");
  return [...new Set(Array.from(nodes, (node, at) => nodeNameOf(`nodes[${at}]`, node)))];
}
