/** A load is one kind of call. A shape gives it sizes, and the sweep changes one of them at a time. */
import type { PlogDatabase } from "../../src/api/database.ts";
import type { Words } from "../verification/nodes/connections/server.ts";

export interface Shape {
  /** The keys of a call, or the elements of its structure. */
  readonly keys: number;
  /** Of each value. */
  readonly bytes: number;
  readonly nameBytes: number;
  readonly callers: number;
  /** All callers draw their keys from so many. 0: each has its own. */
  readonly pool: number;
  /** The values are only on the disks when their call begins. */
  readonly isCold: boolean;
}

/** What one call works on. */
export interface Target {
  /** Of all its keys. */
  readonly prefix: string;
  /** The names of its keys, or of the elements in `key`. */
  readonly keys: readonly string[];
  /** The first of its keys, or its structure. */
  readonly key: string;
  /** One of `keys`, which changes from call to call. */
  readonly element: string;
  readonly value: string;
  /** Call it at the start of a transaction's function. */
  readonly countRun: () => void;
}

export type Data = "nothing" | "strings" | "hashes" | "hash" | "list" | "set" | "sortedSet" | "stream" | "log";

interface Traits {
  /** What a call finds. "hashes": a small one in each of its keys. */
  readonly data: Data;
  /**
   * How the work of a call depends on `keys`. "one": it uses only `key`. "many": all of them, also those of other callers.
   * "all": all under its own prefix, or all elements. "element": one element among them.
   */
  readonly uses: "one" | "many" | "all" | "element";
  /** Neither its result nor its effect depends on the bytes of old values. */
  readonly isBlind?: true;
  /** It removes its data, so each call needs new ones. */
  readonly consumes?: true;
  /** Default: 1,024. Larger calls cost the sweep much CPU time, so one load of each kind has them. */
  readonly mostKeys?: number;
}

export type Load = Traits &
  (
    | { readonly call: (db: PlogDatabase, target: Target) => Promise<unknown> }
    | { readonly commands: (target: Target) => readonly Words[] }
  );
