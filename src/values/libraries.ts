/**
 * The libraries of Redis functions, as hidden keys: one with the code of each, and a catalog. A transaction changes them
 * together (C50). Texts have one character per byte.
 */
import { type Key, settingKey } from "../base/key.ts";
import { LimitError } from "./errors.ts";
import type { Keyspace } from "./keyspace.ts";
import { toBytes, toByteString } from "./structures/byte-string.ts";

export const CATALOG_KEY = settingKey("functions");
/** Of the code of all libraries. */
const MAX_CODE_BYTES = 8 << 20;

export interface FunctionFacts {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
}

export interface LibraryFacts {
  readonly name: string;
  /** The SHA-1 and the length of its code. */
  readonly sha: string;
  readonly bytes: number;
  readonly functions: readonly FunctionFacts[];
}

export function codeKey({ sha }: LibraryFacts): Key {
  return settingKey(`library ${sha}`);
}

export function decodeCatalog(bytes: Uint8Array | null): readonly LibraryFacts[] {
  return bytes === null || bytes.length === 0 ? [] : (JSON.parse(toByteString(bytes)) as LibraryFacts[]); // `storeLibraries` wrote it
}

/** By the names of their functions, in lower case. */
export function librariesByFunction(all: readonly LibraryFacts[]): ReadonlyMap<string, LibraryFacts> {
  return new Map(all.flatMap((library) => library.functions.map(({ name }) => [name.toLowerCase(), library] as const)));
}

export function librariesIn(keyspace: Keyspace): readonly LibraryFacts[] {
  return decodeCatalog(keyspace.string(CATALOG_KEY));
}

/** Empty only in a run that will be repeated. */
export function codeIn(keyspace: Keyspace, library: LibraryFacts): string {
  return toByteString(keyspace.string(codeKey(library)) ?? new Uint8Array(0));
}

/** Replaces all libraries. `added` has the code of those that are new. */
export function storeLibraries(
  keyspace: Keyspace,
  kept: readonly LibraryFacts[],
  added: ReadonlyMap<LibraryFacts, string> = new Map(),
): void {
  const all = [...kept, ...added.keys()];
  if (all.reduce((sum, { bytes }) => sum + bytes, 0) > MAX_CODE_BYTES) {
    throw new LimitError(`all libraries together may have ${MAX_CODE_BYTES >> 20} MiB; use FUNCTION DELETE`);
  }
  const catalog = JSON.stringify(all);
  if ([catalog, ...added.values()].some(({ length }) => length > keyspace.maxValueBytes)) {
    throw new LimitError(
      `a library, and the list of all functions, may have storage.maxValue (${keyspace.maxValueBytes} bytes)`,
    );
  }
  const needed = new Set(all.map(codeKey));
  for (const key of librariesIn(keyspace).map(codeKey)) if (!needed.has(key)) keyspace.delete(key);
  for (const [library, code] of added) {
    if (keyspace.kindOf(codeKey(library)) === null) keyspace.setString(codeKey(library), toBytes(code));
  }
  if (all.length === 0) keyspace.delete(CATALOG_KEY);
  else keyspace.setString(CATALOG_KEY, toBytes(catalog));
}
