/** What the logs need of their node or client. */
import type { Clock } from "../../base/clock.ts";
import type { Done } from "../../executor/logs/log-calls.ts";
import type { Key } from "../../base/key.ts";
import type { Ask } from "../calls/backend.ts";
import { callError } from "../errors.ts";
import type { Pages } from "../calls/keys.ts";

export interface LogHost {
  /** Stands before the name of each entity. */
  readonly prefix: string;
  readonly ask: Ask;
  readonly clock: Clock;
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  maxValueBytes(): number;
  /** Reports changed keys, at least those under the prefix. Returns the function that ends this. */
  hint(prefix: Key, onKey: (key: Key) => void): () => void;
  /** Begins a listing. */
  pages(prefix: string): Pages;
}

export async function resultOf<Result>(access: "read" | "write", begin: (done: Done<Result>) => void): Promise<Result> {
  const outcome = await new Promise<Parameters<Done<Result>>[0]>(begin);
  if (outcome.status === "ok") return outcome.result;
  throw callError(outcome, access);
}
