/** The string that the key of a held lock has. It stays the same while the lock is renewed. The form is stored data. */
import type { Key } from "../base/key.ts";
import type { Keyspace } from "./keyspace.ts";
import { toBytes, toByteString } from "./structures/byte-string.ts";

export interface LockValue {
  /** The version that the key got when the lock was taken. So each later holder has a higher one (F17). */
  readonly token: number;
  /** A random name, by which a holder recognizes its own write after an unknown outcome. */
  readonly owner: string;
  /** Text of the holder, with one character per byte. */
  readonly value: string;
}

const FORM = /^lock (\d{1,16}) (\w+) (.*)$/s;
const DRAWN_OWNER = /^[0-9a-z]{1,7}_[0-9a-z]{1,7}_[0-9a-z]{1,7}$/;
/** For the text of the holder. So the string never lies in pages. */
export const MAX_LOCK_VALUE_BYTES = 1024;

export function encodeLock({ token, owner, value }: LockValue): Uint8Array {
  return toBytes(`lock ${token} ${owner} ${value}`);
}

/** Null: these bytes are no lock. */
export function decodeLock(bytes: Uint8Array): LockValue | null {
  if (bytes.length > 2 * MAX_LOCK_VALUE_BYTES) return null;
  const [, token, owner, value = ""] = FORM.exec(toByteString(bytes)) ?? [];
  return owner === undefined ? null : { token: Number(token), owner, value };
}

/** Stricter than `decodeLock`, which also takes a text such as "lock 3 front door". */
export function isLockOfLibrary(bytes: Uint8Array): boolean {
  return DRAWN_OWNER.test(decodeLock(bytes)?.owner ?? "");
}

/** 0: the key holds no lock. */
export function tokenAt(keyspace: Keyspace, key: Key): number {
  const bytes = keyspace.kindOf(key) === "string" ? keyspace.parts(key).plain : null;
  return (bytes && decodeLock(bytes))?.token ?? 0;
}
