// Goal: a round waits for returning callers only where that can pay (C5). Method: rounds of 20 ms with 16 commands.
import { expect, it } from "vitest";
import { Linger } from "../../../src/server/connection/linger.ts";
import type { Sequence } from "../../../src/server/connection/pending-reply.ts";
import { DEFAULT_ROUNDS } from "../../../src/server/state/round-tuning.ts";

const [STARTED_US, ENDED_US, CALLERS] = [1000, 21_000, 16];

/** `waitingSinceUs`: when the command behind the round arrived, if there is one. */
function afterRound(linger: Linger, waitingSinceUs?: number, endedUs = ENDED_US): Linger {
  const first = waitingSinceUs === undefined ? null : { sinceUs: waitingSinceUs };
  linger.onRoundEnded({ first, startedUs: STARTED_US } as Sequence, CALLERS, endedUs, DEFAULT_ROUNDS);
  return linger;
}

function shared(): Linger {
  const linger = afterRound(new Linger(), STARTED_US + 1);
  expect(linger.take(1, ENDED_US)).toBe(2);
  return linger;
}

it("the first caller that returns to a shared connection waits for the others, once", () => {
  const linger = afterRound(shared());
  expect([linger.take(1, ENDED_US), linger.take(2, ENDED_US)]).toEqual([2, 0]);
});

it("nobody waits when all callers are back, long after the round, or after a quick round", () => {
  expect(afterRound(shared()).take(CALLERS, ENDED_US)).toBe(0);
  expect(afterRound(shared()).take(1, 2 * ENDED_US)).toBe(0);
  expect(afterRound(shared(), undefined, STARTED_US + 3000).isDue).toBe(false);
});

it("neither a client that awaits its pipelines nor the rest of a long pipeline waits", () => {
  expect(afterRound(new Linger()).isDue).toBe(false);
  expect(afterRound(shared(), STARTED_US).isDue).toBe(false);
});

it("a connection whose commands no longer overlap ceases to be shared", () => {
  const linger = shared();
  for (let round = 0; round < 32; round++) {
    expect(linger.isShared).toBe(true);
    linger.onRoundBegun();
    afterRound(linger);
  }
  expect(linger.isShared).toBe(false);
});
