/**
 * The calls on structures, as requests. The classes of node/structures run only where a request is answered. A caller gets a
 * stand-in with the same methods, each of which sends its name and its arguments there.
 */
import type { Key } from "../../../base/key.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import { shownName } from "../../errors.ts";
import type { RunOnKey, StructureCall } from "./common.ts";
import { HASH_CALLS, NodeHash } from "./hash.ts";
import { LIST_CALLS, NodeList } from "./list.ts";
import { NodeSet, SET_CALLS } from "./set.ts";
import { NodeSortedSet, SORTED_SET_CALLS } from "./sorted-set.ts";
import { NodeStream, STREAM_CALLS } from "./stream.ts";
import type { StructureName } from "../backend.ts";
import { type Caller, withArguments } from "../caller.ts";
import { readWithSignal } from "../signals.ts";

const STRUCTURES = {
  hash: { Type: NodeHash, calls: HASH_CALLS },
  list: { Type: NodeList, calls: LIST_CALLS },
  memberSet: { Type: NodeSet, calls: SET_CALLS },
  sortedSet: { Type: NodeSortedSet, calls: SORTED_SET_CALLS },
  stream: { Type: NodeStream, calls: STREAM_CALLS },
} as const;

type StructureOf<Name extends StructureName> = InstanceType<(typeof STRUCTURES)[Name]["Type"]>;

interface KnownCall extends StructureCall {
  readonly Type: new (run: RunOnKey, key: Key) => object;
  readonly method: string;
}

const CALLS = new Map<string, KnownCall>();
const PROTOTYPES = new Map<string, object>();
const TARGET = Symbol("target");

interface StandIn {
  readonly [TARGET]: { readonly caller: Caller; readonly key: Key; readonly name: Bytes };
}

for (const [structure, { Type, calls }] of Object.entries(STRUCTURES)) {
  const prototype = Object.create(Type.prototype) as object; // `scan` is inherited, and uses the other methods
  PROTOTYPES.set(structure, prototype);
  for (const [method, call] of Object.entries<StructureCall>(calls)) {
    const operation = `${structure}.${method}`;
    const isPlainRead = call.access === "read" && call.mayWait !== true; // the signal of a wait reaches its node
    CALLS.set(operation, { ...call, Type, method });
    Reflect.set(prototype, method, function (this: StandIn, ...values: unknown[]) {
      const { caller, key, name } = this[TARGET];
      const run = (given: unknown[]): Promise<unknown> =>
        withArguments(method, given, call.count, (taken) => caller.ask("structure", key, operation, taken));
      return caller.call(operation, name, () => (isPlainRead ? readWithSignal(values, run) : run(values)));
    });
  }
}

export function structureOf<Name extends StructureName>(structure: Name, caller: Caller, key: Key): StructureOf<Name> {
  const standIn: StandIn = { [TARGET]: { caller, key, name: shownName(key) } };
  return Object.assign(Object.create(PROTOTYPES.get(structure) ?? null) as StructureOf<Name>, standIn); // it has each method
}

/** Throws a TypeError for an unknown name, which only a client of a later release can send. */
export function structureCall(operation: string): KnownCall {
  const call = CALLS.get(operation);
  if (call !== undefined) return call;
  throw new TypeError(`this node has no call ${JSON.stringify(operation.slice(0, 60))}`);
}

export function answerOnStructure(
  run: RunOnKey,
  key: Key,
  operation: string,
  values: readonly unknown[],
): Promise<unknown> {
  const { Type, method } = structureCall(operation);
  const structure = new Type(run, key);
  const call = Reflect.get(structure, method) as (...values: unknown[]) => Promise<unknown>; // its table names only such methods
  return call.apply(structure, [...values]);
}
