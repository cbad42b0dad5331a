/** The caller's side of a batch: its options, its results, and its repetition after a lost answer (A3). */
import { PlogError } from "../../base/plog-error.ts";
import { isOptions, refuseUnknownOptions } from "../../config/known-options.ts";
import { copied } from "../../callers/context.ts";
import type { Proof, Unproven } from "../../values/structures/log-batch.ts";
import { appendError } from "../errors.ts";
import { flagOf } from "./arguments.ts";
import type { NodeBatchOperation, WrittenBatch } from "./batch.ts";
import { checkBatchSize } from "./batch-size.ts";
import type { Ask, Backend } from "./backend.ts";

/** Each can take the time limit of a request. */
const MOST_REPETITIONS = 3;
/** A new log needs up to three: with the time alone, for the absent log, and for the one that another caller has created. */
const MOST_PROOFS = 10;

export interface BatchOptions {
  /** Returns the versions of the keys. */
  readonly versions?: boolean | undefined;
  /** Returns the indexes of appends, and the sums of increments. */
  readonly results?: boolean | undefined;
  /** If a condition does not hold, the call rejects with CHECK_FAILED, which names it. */
  readonly orThrow?: boolean | undefined;
}

/** The index of an append, the sum of an increment, or the count of a trim. Null: the operation has no result, or a known `requestId` has skipped it. */
export type BatchResult<Operation> = Operation extends { readonly type: "logs.append" }
  ? Operation extends { readonly requestId: string }
    ? number
    : number | null
  : Operation extends { readonly type: "increment" | "hash.increment" }
    ? bigint | null
    : Operation extends { readonly type: "sortedSet.increment" | "logs.trim" }
      ? number | null
      : null;

/** What `batch` returns with `results: true`: one result for each operation. */
export type BatchResults<Operations extends readonly unknown[]> = {
  -readonly [At in keyof Operations]: BatchResult<Operations[At]>;
};

export type Shown = "nothing" | "versions" | "results";

export function shownBy(options: BatchOptions | undefined): Shown {
  refuseUnknownOptions("batch", options ?? {}, { versions: true, results: true, orThrow: true });
  const results = flagOf("results", options?.results);
  if (!flagOf("versions", options?.versions)) return results ? "results" : "nothing";
  if (results) throw new TypeError("a batch returns `versions` or `results`, but not both");
  return "versions";
}

type Answer = WrittenBatch | Unproven | null;

/** Null: a condition did not hold. */
export function sendBatch(
  ask: Ask,
  backend: Pick<Backend, "nowMs" | "tries">,
  operations: readonly NodeBatchOperation[],
  shown: Shown,
  { orThrow }: BatchOptions = {},
): Promise<WrittenBatch | null> {
  checkBatchSize(operations);
  const isRepeatable = operations.some(hasRequestId);
  const sent = isRepeatable ? operations.map(snapshotOf) : operations;
  const versions = shown === "versions";
  const results = shown === "results";
  let proof: Proof | undefined = isRepeatable ? { sinceMs: timeBefore(backend) } : undefined;
  const naming = flagOf("orThrow", orThrow) && { orThrow };
  const send = (): Promise<Answer> =>
    results || isRepeatable || naming
      ? ask("batch", sent, versions, { results, proof, ...naming })
      : ask("batch", sent, versions);
  const run = async (): Promise<WrittenBatch | null> => {
    for (let left = MOST_PROOFS; left > 0; left--) {
      let answer: Answer;
      try {
        answer = await send();
      } catch (error) {
        if (!isRepeatable || !isUnknown(error)) throw error;
        return repeat(send, error);
      }
      if (answer === null || !("epochs" in answer)) return answer;
      // No try is in doubt, so the request begins anew.
      proof = { sinceMs: timeBefore(backend), epochs: answer.epochs };
    }
    throw new PlogError("BUSY", "other callers keep deleting the log; nothing was changed", "not-applied");
  };
  return isRepeatable ? backend.tries(run) : run();
}

/** The own clock is no substitute, because it may be ahead. */
function timeBefore(backend: Pick<Backend, "nowMs">): number {
  try {
    return Math.floor(backend.nowMs());
  } catch (error) {
    if (error instanceof PlogError) return 0;
    throw error;
  }
}

/** Only a success ends the doubt. After any other answer, the first try may have been applied, or may still be. */
async function repeat(send: () => Promise<Answer>, first: PlogError): Promise<WrittenBatch> {
  let doubt = first;
  for (let left = MOST_REPETITIONS; left > 0; left--) {
    try {
      const answer = await send();
      if (answer !== null && !("epochs" in answer)) return answer;
      if (answer !== null) doubt = appendError("forgotten");
      break;
    } catch (error) {
      if (isUnknown(error)) doubt = error;
      else if (!(error instanceof PlogError && error.code === "BUSY")) break;
    }
  }
  throw doubt;
}

function isUnknown(error: unknown): error is PlogError {
  return error instanceof PlogError && error.outcome === "unknown";
}

function hasRequestId(operation: NodeBatchOperation): boolean {
  return isOptions(operation) && operation.type === "logs.append" && operation.requestId !== undefined;
}

/** The caller may change its objects and buffers before a repetition. A wrong operation stays wrong, and its node says why. */
export function snapshotOf(operation: NodeBatchOperation): NodeBatchOperation {
  if (!isOptions(operation)) return operation;
  const own: Record<string, unknown> = { ...operation };
  for (const name of Object.keys(own)) if (typeof own[name] === "object") own[name] = deepCopyOf(own[name], 2);
  return own as NodeBatchOperation; // it has the same fields
}

/** `depth`: the `fields` of a stream are pairs, or an object, of bytes. */
function deepCopyOf(given: unknown, depth: number): unknown {
  const copy = copied(given);
  if (copy !== given || typeof given !== "object" || given === null || depth === 0) return copy;
  const inner = (item: unknown): unknown => deepCopyOf(item, depth - 1);
  if (Symbol.iterator in given) return Array.from(given as Iterable<unknown>, inner); // it has an iterator
  return isOptions(given)
    ? Object.fromEntries(Object.entries(given).map(([name, item]) => [name, inner(item)]))
    : given;
}

/** `types`: those of the operations. */
export function resultsOf(types: readonly string[], { numbers = [] }: WrittenBatch): (number | bigint | null)[] {
  let at = 0;
  return types.map((type) => {
    const text = type === "check" ? null : (numbers[at++] ?? null);
    if (text === null) return null;
    return type === "increment" || type === "hash.increment" ? BigInt(text) : Number(text);
  });
}
