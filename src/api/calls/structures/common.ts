/** What the calls on all types share. They run alike on a node and in a transaction. */
import { sliceOf } from "../../../values/write-batch.ts";
import type { Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import type { StructureKind } from "../../../values/content.ts";
import { toByteString } from "../../../values/structures/byte-string.ts";
import type { Tree } from "../../../values/structures/tree.ts";
import type { ScanStep } from "../../../values/structures/member-hash.ts";
import { type Bytes, bytesOf } from "../../../callers/bytes.ts";
import { signalOf } from "../arguments.ts";
import { PURPOSE } from "../../../values/purpose.ts";
import { isOptions } from "../../../config/known-options.ts";

type Access = "read" | "write";

/** With one of these, a call waits until it has something to return. Not in a transaction. */
export interface WaitOptions {
  /** After this time the call returns nothing. It may be Infinity. Default: 0, and Infinity with a `signal`. */
  readonly timeoutMs?: number | undefined;
  /** Rejects the call with its reason, unless the call has taken something already. */
  readonly signal?: AbortSignal | undefined;
}

export interface Waiting<Result> {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly until: (result: Result) => boolean;
}

/** Fields with their values: an object, a Map, or other pairs. */
export type Fields = Iterable<readonly [field: Bytes, value: Bytes]> | Readonly<Record<string, Bytes>>;

/** It can run several times. In a transaction, each run gets the same time. */
export type Step<Subject, Result> = (subject: Subject, nowMs: () => number) => Result;
/** `step` uses only this key. */
export type RunOnKey = <Result>(
  key: Key,
  access: Access,
  step: Step<Keyspace, Result>,
  waiting?: Waiting<Result>,
) => Promise<Result>;
/** "consume": a write that a full node takes, although it stores something. */
export type Use<Structure> = <Result>(
  access: Access | "consume",
  use: Step<Structure, Result>,
  waiting?: Waiting<Result>,
) => Promise<Result>;

/** What is known of a method before it runs. */
export interface StructureCall {
  /** Of its arguments. */
  readonly count: number;
  readonly access: Access;
  /** The Redis command whose right a user needs. */
  readonly command: string;
  /** Its last argument can have WaitOptions. */
  readonly mayWait?: true;
}

/** The type demands all methods that make one request, so a new one cannot be forgotten. */
export type StructureCalls<T> = Readonly<Record<Exclude<keyof T, "scan">, StructureCall>>;

export const reads = (count: number, command: string): StructureCall => ({ count, access: "read", command });
export const writes = (count: number, command: string): StructureCall => ({ count, access: "write", command });
export const waiting = (call: StructureCall): StructureCall => ({ ...call, mayWait: true });

export const WAIT_NAMES = { timeoutMs: true, signal: true } as const;
const SCAN_COUNT = 50;
const ASCII = /^[\0-\x7f]*$/;

export function useOf<Structure>(
  run: RunOnKey,
  key: Key,
  kind: StructureKind,
  Type: new (tree: Tree) => Structure,
): Use<Structure> {
  return (access, use, waiting) =>
    run(
      key,
      access === "read" ? "read" : "write",
      (keyspace, nowMs) => {
        if (access === "consume") keyspace.statePurpose?.(PURPOSE.consumes);
        return use(new Type(keyspace.tree(key, kind)), nowMs);
      },
      waiting,
    );
}

/** Waits for a result that is not empty. Undefined: the call does not wait. */
export function waitingOf(options: WaitOptions): Waiting<readonly unknown[]> | undefined {
  const signal = signalOf(options.signal);
  const { timeoutMs = signal === undefined ? 0 : Infinity } = options;
  if (typeof timeoutMs !== "number" || !(timeoutMs >= 0)) throw new RangeError("`timeoutMs` is a number from 0");
  signal?.throwIfAborted();
  return timeoutMs === 0 ? undefined : { timeoutMs, signal, until: ({ length }) => length > 0 };
}

export function pairsOf(fields: Fields): (readonly [field: string, value: string])[] {
  const wrong = (): TypeError => new TypeError("`fields` are an object, or pairs of a field and its value");
  if (typeof fields !== "object" || !(Symbol.iterator in fields || isOptions(fields))) throw wrong();
  return (Symbol.iterator in fields ? [...fields] : Object.entries(fields)).map((pair) => {
    if (typeof pair !== "object" || pair.length > 2) throw wrong();
    return [textOf(pair[0]), textOf(pair[1])];
  });
}

/** The result has one character per byte. */
export function textOf(given: Bytes): string {
  return typeof given === "string" && ASCII.test(given) ? given : toByteString(bytesOf(given, "value"));
}

export function textsOf(given: Bytes | readonly Bytes[], more: readonly Bytes[]): readonly string[] {
  return [given, ...more].flat().map(textOf);
}

/** Counts the names for which `change` returns true. */
export function countEach(
  of: { need(names: readonly string[]): void },
  names: readonly string[],
  change: (name: string) => boolean,
): number {
  of.need(names);
  return names.filter(change).length;
}

/** The indexes of `Array.prototype.slice`, for a given size. */
export function spanOf(start = 0, end = Infinity): (size: number) => [from: number, to: number] {
  if (Math.trunc(start) !== start || Math.trunc(end) !== end) throw new RangeError("an index is a whole number");
  return (size) => sliceOf(size, start, end);
}

export function scanStep<Item>(
  use: Use<{ scan(cursor: number, count: number): ScanStep<Item> }>,
  cursor: number,
): Promise<ScanStep<Item>> {
  if (!Number.isSafeInteger(cursor) || cursor < 0) throw new RangeError("a cursor is a whole number from 0");
  return use("read", (structure) => structure.scan(cursor, SCAN_COUNT));
}

export async function* scanned<Item, Shown>(
  stepAt: (cursor: number) => Promise<ScanStep<Item>>,
  show: (item: Item) => Shown,
): AsyncGenerator<Shown> {
  let cursor = 0;
  do {
    const step = await stepAt(cursor);
    yield* step.items.map(show);
    cursor = step.cursor;
  } while (cursor !== 0);
}
