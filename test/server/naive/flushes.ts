// The real coordination of a flush, for a service whose keys are in a map and can be removed at once.
import type { Clock } from "../../../src/base/clock.ts";
import { type FlushState, joinFlushes, NO_FLUSHES } from "../../../src/codec/flush.ts";
import { NodeFlushes } from "../../../src/executor/flushes/node-flushes.ts";
import type { Transactions } from "../../../src/executor/transactions/transactions.ts";
import type { FlushParticipant, FreezeOrder, FreezeResult } from "../../../src/replica/flush/participant.ts";
import type { Keys } from "../../../src/values/keys.ts";

export interface FlushedKeys extends Keys {
  readonly commits: Transactions;
  /** The highest position of any key. */
  readonly highestPosition: number;
  hasKeysIn(database: number): boolean;
  /** Removes the keys of a database. Later writes get positions above `horizon`. */
  clear(database: number, horizon: number): void;
}

class NaiveParticipant {
  state = NO_FLUSHES;
  onHorizon: (horizon: number) => void = () => undefined;
  readonly hold = (): void => undefined;
  readonly isQuiet = (): boolean => true;
  readonly pinnedIn = (): [] => [];
  readonly hasCleared = (): boolean => true;
  readonly phaseOf = (): "open" => "open";
  readonly markOf = (): string => "";
  readonly #keys: FlushedKeys;

  constructor(keys: FlushedKeys) {
    this.#keys = keys;
  }

  freeze({ databases }: FreezeOrder): FreezeResult {
    const filled = databases.filter((database) => this.#keys.hasKeysIn(database));
    return { highest: this.#keys.highestPosition, filled, replica: 0, losses: [0], isDamaged: false };
  }

  learn(state: FlushState): void {
    const before = this.state;
    this.state = joinFlushes(before, state);
    for (const [database, horizon] of this.state.horizons.entries()) {
      if (horizon === before.horizons[database]) continue;
      this.#keys.clear(database, horizon);
      this.onHorizon(horizon);
    }
  }
}

export function naiveFlushes(keys: FlushedKeys, clock: Clock): NodeFlushes {
  // The rest of a participant serves its replica, and the end of an attempt whose coordinator has died.
  const member = { isServing: true, flushes: new NaiveParticipant(keys) as unknown as FlushParticipant };
  const flushes = new NodeFlushes({
    clock,
    keys,
    commits: keys.commits,
    set: { all: [[0, member]], get: () => member },
  });
  flushes.attach(member.flushes);
  return flushes;
}
