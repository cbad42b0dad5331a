/** A string that was read, as callers get it. */
import type { Key } from "../../base/key.ts";
import { ownCopy } from "../../buffers/kept-buffers.ts";
import type { Content } from "../../values/content.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { wrongTypeError } from "../errors.ts";
import type { RunOnKey } from "./structures/common.ts";

export interface Versioned<Value = Buffer> {
  readonly value: Value;
  /** Rises with every change of the key, including deletions; at least 1. */
  readonly version: number;
  /** Expiry time in ms since 1970; undefined = never. */
  readonly expiresAtMs: number | undefined;
}

/**
 * Copies the value, because the entry's bytes may still be needed for messages to peers. The copy has a buffer of its own:
 * callers use `value.buffer`, and a byte stream detaches it.
 */
export function versionedOf({ kind, value, expiryMs }: Content, version: number): Versioned {
  if (kind !== "string") throw wrongTypeError(undefined);
  return { value: ownCopy(value), version, expiresAtMs: expiryMs === NO_EXPIRY ? undefined : expiryMs };
}

export function copyOfVersioned(found: Versioned): Versioned {
  return { ...found, value: ownCopy(found.value) };
}

/** Null: the key is absent. */
export function versionedIn(keyspace: Keyspace, key: Key): Versioned | null {
  const value = keyspace.kindOf(key) && keyspace.parts(key).read(0, Infinity);
  return value && versionedOf({ kind: "string", value, expiryMs: keyspace.expiryOf(key) }, keyspace.stampOf(key));
}

/** Reads a string that lies in pages. Null: the key is absent by now. */
export function readPaged(run: RunOnKey, key: Key): Promise<Versioned | null> {
  return run(key, "read", (keyspace) => versionedIn(keyspace, key));
}
