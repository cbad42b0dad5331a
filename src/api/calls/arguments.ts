/** Checks arguments of a node's calls. Callers in JavaScript pass anything. */
import { packedCopy } from "../../buffers/kept-buffers.ts";
import { whyTooEarly } from "../../base/expiry-time.ts";
import { type Key, userKey } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { type OptionNames, refuseUnknownOptions } from "../../config/known-options.ts";
import { parseName } from "../../config/units.ts";
import { type Condition, KEEP_EXPIRY, NO_EXPIRY } from "../../values/operation.ts";
import { type Bytes, bytesOf } from "../../callers/bytes.ts";
import { EXPIRY_NAMES } from "../../kv/expiry.ts";

export const MAX_KEY_BYTES = 16 * 1024;

/** When a key expires. Give at most one of the two. Default: never. */
export interface NodeExpiry {
  /** Milliseconds from the moment at which the write takes effect, by the cluster's time. */
  readonly ttlMs?: number | undefined;
  /** Milliseconds since 1970. Count them from `node.now()`. "keep" leaves the key's expiry time unchanged. */
  readonly expiresAtMs?: number | "keep" | undefined;
}

export interface SetOptions extends NodeExpiry {
  /** Sets the value only if the key is absent, or only if it is present. */
  readonly when?: "absent" | "present" | undefined;
}

/** The argument of `expire`: a duration, a time in ms since 1970, or null for never. */
export type ExpiresAt = { readonly ttlMs: number } | { readonly expiresAtMs: number } | number | null;

/** Gives an expiry time once the cluster's time is known. */
export interface Expiry {
  (nowMs: () => number): number;
  /** Its duration, which a write that waits for its key counts again. */
  readonly ttlMs?: number;
}

const BEYOND_ASCII = /[\u0080-\uffff]/;
const CONDITIONS: readonly string[] = ["none", "absent", "present"];
const SET_NAMES: OptionNames<SetOptions> = { when: true, ...EXPIRY_NAMES };

export function keyOf(key: Bytes): Key {
  if (typeof key === "string" && key.length <= MAX_KEY_BYTES && !BEYOND_ASCII.test(key)) return userKey(key);
  const bytes = bytesOf(key, "key");
  if (bytes.length > MAX_KEY_BYTES) {
    const text = `a key has at most ${MAX_KEY_BYTES} bytes, not ${bytes.length}`;
    throw new PlogError("TOO_LARGE", text, "not-applied");
  }
  return userKey(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"));
}

export function expiryOf({ ttlMs, expiresAtMs }: NodeExpiry): Expiry {
  if (ttlMs === undefined) {
    const atMs = expiresAtMs === undefined ? NO_EXPIRY : expiresAtMs === "keep" ? KEEP_EXPIRY : timeOf(expiresAtMs);
    return () => atMs;
  }
  if (expiresAtMs !== undefined) throw invalid("give either `ttlMs` or `expiresAtMs`, not both");
  if (typeof ttlMs !== "number" || !(ttlMs > 0)) throw invalid("`ttlMs` is a number of milliseconds above 0");
  if (ttlMs === Infinity) return () => NO_EXPIRY;
  const expiry: Expiry = (nowMs) => Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(nowMs() + ttlMs));
  return Object.assign(expiry, { ttlMs: Math.ceil(ttlMs) });
}

export function newExpiryOf(when: ExpiresAt): Expiry {
  if (when === null) return () => NO_EXPIRY;
  const options: NodeExpiry = typeof when === "object" ? when : { expiresAtMs: when };
  refuseUnknownOptions<NodeExpiry>("expire", options, EXPIRY_NAMES);
  if (typeof (options.ttlMs ?? options.expiresAtMs) === "number") return expiryOf(options);
  throw invalid("expire takes { ttlMs }, a time in milliseconds since 1970, or null");
}

function timeOf(atMs: number): number {
  if (atMs === Infinity) return NO_EXPIRY; // as a store reports it
  if (!Number.isSafeInteger(atMs)) throw invalid("a time is a whole number of milliseconds since 1970");
  const mistake = whyTooEarly(atMs);
  if (mistake !== null) throw invalid(mistake);
  return atMs;
}

export function invalid(message: string): PlogError {
  return new PlogError("INVALID", message, "not-applied");
}

export function setOptionsOf(options: SetOptions): { readonly condition: Condition; readonly expiry: Expiry } {
  refuseUnknownOptions("set", options, SET_NAMES);
  const condition: Condition = { kind: options.when ?? "none" };
  if (!CONDITIONS.includes(condition.kind)) throw invalid('the option when is "absent" or "present"');
  return { condition, expiry: expiryOf(options) };
}

/** Returns a copy of the value, because the caller may overwrite its own buffer. */
export function valueOf(value: Bytes, maxBytes: number): Uint8Array {
  const bytes = bytesOf(value, "value");
  if (bytes.length <= maxBytes) return packedCopy(bytes);
  throw new PlogError("TOO_LARGE", `a value has at most ${maxBytes} bytes, not ${bytes.length}`, "not-applied");
}

export function versionOf(version: number): number {
  if (Number.isSafeInteger(version) && version >= 0) return version;
  throw invalid("a version is a whole number from 0");
}

export function deltaOf(by: bigint | number): bigint {
  if (typeof by === "bigint" || Number.isSafeInteger(by)) return BigInt(by);
  throw invalid("an increment is a whole number or a bigint");
}

export function checkArray(name: string, given: unknown): void {
  if (!Array.isArray(given)) throw new TypeError(`\`${name}\` is an array`);
}

/** Like `refuseUnknownOptions`, where the options must be given. */
export function checkOptions<T>(call: string, options: T, known: OptionNames<T>): void {
  refuseUnknownOptions<unknown>(call, options ?? false, known);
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
