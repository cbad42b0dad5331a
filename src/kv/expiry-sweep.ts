/** Deletes expired keys once a second, to free their space. Reads hide them from the moment of their expiry. */
import type { Key } from "../base/key.ts";
import { StoreError } from "../storage/errors.ts";
import { expiryOf, LAST_SECOND, NEVER } from "./expiry.ts";
import { stateOf } from "./reads.ts";
import { deletionOf } from "./values.ts";
import type { Writer } from "./writer.ts";
import { nextTurn, setTimeout } from "../storage/real-timers.ts";

const SWEEP_MS = 1000;
const KEYS_PER_STEP = 4096;

/** The timer keeps neither the process nor the store alive. */
export function sweepPeriodically(weak: WeakRef<Writer>): void {
  const timer = setTimeout(() => {
    const writer = weak.deref();
    if (writer === undefined || writer.turn.closed) return;
    void sweep(writer).then(() => sweepPeriodically(weak));
  }, SWEEP_MS);
  timer.unref();
}

async function sweep(writer: Writer): Promise<void> {
  const { store, turn } = writer;
  const cursor = store.beginIteration();
  try {
    while (!cursor.done && !turn.closed) {
      const keys: Key[] = [];
      store.iterateDue(
        cursor,
        KEYS_PER_STEP,
        Math.min(Math.floor(Date.now() / 1000), LAST_SECOND),
        (key, _, header) => {
          if (expiryOf(header) !== NEVER) keys.push(key);
        },
      );
      await (keys.length > 0 ? writer.gate.exclusive(() => deleteExpired(writer, keys)) : nextTurn());
    }
  } catch (error) {
    // The disk is full or has failed. The keys stay hidden, and the next sweep tries again.
    if (!(error instanceof StoreError)) throw error;
  }
}

/** Looks at each key again, because a write may have been under way. */
async function deleteExpired(writer: Writer, keys: readonly Key[]): Promise<void> {
  await writer.turn.settled();
  const expired = keys.filter((key) => {
    const state = stateOf(writer.store, key);
    return state !== null && state !== "corrupt" && expiryOf(state.header) <= Date.now();
  });
  await Promise.all(expired.map((key) => writer.apply([deletionOf(key)], "expire")));
}
