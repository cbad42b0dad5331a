/** Batches of a store in memory. */
import type { Key } from "../../base/key.ts";
import type { StoreStatus } from "../../storage/store.ts";

export interface Put {
  readonly kind: "put";
  readonly key: Key;
  readonly position: number;
  readonly floor: number;
  readonly header: Uint8Array;
  readonly value: Uint8Array;
}

export interface HeaderUpdate {
  readonly kind: "header";
  readonly key: Key;
  readonly position: number;
  readonly floor: number;
  readonly header: Uint8Array;
}

export interface Drop {
  readonly kind: "drop";
  readonly key: Key;
  /** It has no effect if the key has a record above this position (D41). */
  readonly through: number;
}

export type Change = Put | HeaderUpdate | Drop;

export interface Read {
  readonly tag: number;
  readonly key: Key;
  readonly position: number;
}

export interface Batch {
  readonly token: number;
  readonly changes: readonly Change[];
  readonly status: StoreStatus;
}
