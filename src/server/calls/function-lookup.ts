/**
 * Gives each FCALL the code of its library before it runs, by one strong read of the catalog. The code stays in the cache
 * of scripts. So the catalog is no key of the call, and calls of functions do not conflict on it (C51).
 */
import { ownCopy } from "../../buffers/kept-buffers.ts";
import type { Key } from "../../base/key.ts";
import { type Task, waitFor } from "../../base/task.ts";
import { NO_FUNCTION, NO_TEXT } from "../../redis/calls/script-call.ts";
import type { ScriptCache } from "../../redis/scripts/script-cache.ts";
import { IGNORE_REPLIES, type Keys } from "../../values/keys.ts";
import { CATALOG_KEY, codeKey, decodeCatalog, librariesByFunction, type LibraryFacts } from "../../values/libraries.ts";
import type { ReadOutcome } from "../../values/operation.ts";
import type { Part, ProgramPlan } from "./plan.ts";

type Refused = Extract<ReadOutcome, { status: "refused" }>;

/** The newest catalog that each node has read, so that it is decoded once. */
const DECODED = new WeakMap<Keys, { readonly bytes: Buffer; readonly byFunction: ReadonlyMap<string, LibraryFacts> }>();

export function lacksFunction({ parts }: ProgramPlan): boolean {
  return parts.some((part) => "missing" in part && part.missing.function !== undefined);
}

export function managesFunctions({ parts }: ProgramPlan): boolean {
  return parts.some((part) => "script" in part && part.script.isFunctionCommand === true);
}

function read(service: Keys, key: Key): Task<ReadOutcome> {
  return waitFor((done) => service.read(key, { ...IGNORE_REPLIES, onRead: (_tag, outcome) => done(outcome) }, 0));
}

/** Null: the library has just been replaced, or cannot be read now. */
function* codeOf(library: LibraryFacts, service: Keys, cache: ScriptCache): Task<Uint8Array | null> {
  const { sha } = library;
  const known = cache.get(sha);
  if (known !== null) return known;
  const found = yield* read(service, codeKey(library));
  return found.status === "ok" && found.found
    ? cache.add({ sha, text: found.value, isLoaded: false, isShared: false })
    : null;
}

/** A call that gets no code reads its library in its run, as one must that follows FUNCTION in a transaction. */
export function* withFunctions(
  programs: readonly ProgramPlan[],
  service: Keys,
  cache: ScriptCache,
): Task<readonly ProgramPlan[] | Refused> {
  const found = yield* read(service, CATALOG_KEY);
  if (found.status !== "ok") return found;
  let catalog = DECODED.get(service);
  if (catalog?.bytes.equals(found.value) !== true) {
    catalog = { bytes: ownCopy(found.value), byFunction: librariesByFunction(decodeCatalog(found.value)) };
    DECODED.set(service, catalog);
  }
  const codes = new Map<LibraryFacts, Uint8Array | null>();
  const completed: ProgramPlan[] = [];
  for (const program of programs) {
    const [parts, isManaging]: [Part[], boolean] = [[...program.parts], managesFunctions(program)];
    for (const [at, part] of parts.entries()) {
      if (!("missing" in part) || part.missing.function === undefined) continue;
      const library = catalog.byFunction.get(part.missing.function.toLowerCase());
      if (isManaging) parts[at] = { script: { ...part.missing, text: NO_TEXT } };
      else if (library === undefined) parts[at] = { error: NO_FUNCTION };
      else {
        if (!codes.has(library)) codes.set(library, yield* codeOf(library, service, cache));
        parts[at] = { script: { ...part.missing, sha: library.sha, text: codes.get(library) ?? NO_TEXT } };
      }
    }
    completed.push({ ...program, parts });
  }
  return completed;
}
