/** Access to the executor of a node for a caller that outlives the node's process, as a simulated application does. */
import type { Executor } from "./executor.ts";
import type { PageStore } from "./loads.ts";
import type { Transactions } from "./transactions/transactions.ts";

export interface ReachedParts {
  readonly executor: Executor;
  readonly commits: Transactions;
  readonly pages: PageStore;
}

/** Calls `done` once. "down": `begin` was not called. "died": the process ended before the answer. */
export type Reach = <Answer extends object>(
  begin: (parts: ReachedParts, done: (answer: Answer) => void) => void,
  done: (answer: Answer | "down" | "died") => void,
) => void;
