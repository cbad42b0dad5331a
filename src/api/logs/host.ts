/** What the logs need of their node, real or simulated. */
import type { Clock } from "../../base/clock.js";
import type { Done, Submit } from "../../executor/logs/log-calls.js";
import type { ChangeFeed } from "../../services/notifications/change-feed.js";
import { callError } from "../errors.js";
import type { Pages } from "../node/keys.js";

export interface LogHost {
  readonly submit: Submit;
  readonly clock: Clock;
  /** Aborted when the node is closed. */
  readonly closed: AbortSignal;
  maxValueBytes(): number;
  changes(): ChangeFeed;
  /** Begins a listing. */
  pages(prefix: string): Pages;
}

export async function resultOf<Result>(access: "read" | "write", begin: (done: Done<Result>) => void): Promise<Result> {
  const outcome = await new Promise<Parameters<Done<Result>>[0]>(begin);
  if (outcome.status === "ok") return outcome.result;
  throw callError(outcome, access);
}
