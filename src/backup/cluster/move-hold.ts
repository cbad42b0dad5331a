/**
 * Keeps slots in their groups while a backup reads them (M15). The hold only saves work: the backup still compares the
 * cluster map before and after. It lies in the memory of the nodes and runs out, so moves resume if the backup dies.
 */
import { randomUUID } from "node:crypto";
import { clearTimeout, setTimeout, sleep } from "../../storage/real-timers.ts";
import { type BackupAnswer, HOLD_MS, type RequestOf } from "./calls.ts";

const RENEW_MS = HOLD_MS / 10;
/** A range that is being taken over comes to rest within seconds, if its new group has a majority. */
const REST = { pollMs: 100, polls: 600 } as const;
const MOST_ATTEMPTS = 3;

export interface HoldOptions {
  /** Resolves with the answer of any node. Rejects if none answers. */
  readonly ask: (request: RequestOf<"hold">) => Promise<BackupAnswer | null>;
  /** True for the error of a backup that has found slots moving or moved. */
  readonly isMoveError: (error: unknown) => boolean;
  readonly signal?: AbortSignal;
}

/** Calls `read` when no slots move. A node that has missed the hold can move some all the same: then it begins again. */
export async function withMovesHeld<T>({ ask, isMoveError, signal }: HoldOptions, read: () => Promise<T>): Promise<T> {
  const session = randomUUID();
  // Without an answer the backup continues, and reports what is wrong with the nodes.
  const hold = (ms: number): Promise<BackupAnswer | null> =>
    ask({ call: "hold", session, ms, isPassedOn: false }).catch(() => null);
  const renew = (): void => {
    timer = setTimeout(renew, RENEW_MS);
    void hold(HOLD_MS);
  };
  let timer = setTimeout(renew, RENEW_MS);
  let answer: BackupAnswer | null = null;
  try {
    for (let attempt = 1; ; attempt++) {
      answer = await hold(HOLD_MS);
      for (let polls = 0; answer?.isMoving === true && polls < REST.polls; polls++) {
        signal?.throwIfAborted();
        await sleep(REST.pollMs);
        answer = await hold(HOLD_MS);
      }
      try {
        return await read();
      } catch (error) {
        if (!isMoveError(error) || answer?.isMoving !== false || attempt === MOST_ATTEMPTS) throw error;
      }
      await sleep(RENEW_MS);
    }
  } finally {
    clearTimeout(timer);
    if (answer !== null) await hold(0);
  }
}
