/**
 * Runs the function of a transaction until a run is confirmed (C9). On contested keys it takes a turn, first at this node and then in
 * the cluster (C58). A claim costs a write for each key. So it claims them only if it loses in its turn too (C11).
 */
import type { Key } from "../../../base/key.ts";
import { MAX_CALL_KEYS } from "../../../executor/limits.ts";
import type { Turn } from "../../../services/keys/key-turns.ts";
import type { Committed, RunBody, TransactionLimits } from "../../calls/backend.ts";
import { Patience } from "../../calls/patience.ts";
import type { ExecutorCalls } from "../calls.ts";
import type { RangeLists } from "../ranges/range-lists.ts";
import type { ServingNode } from "../serving.ts";
import type { RecentConflicts } from "./recent-conflicts.ts";
import { type Ending, type Loss, Run, type RunOwner } from "./run.ts";

const LEAST_CLAIM_MS = 20;
const MOST_CLAIM_MS = 250;
/** A claim gives up when its age reaches the time limit of a request. */
const MOST_AGE_MS = 1000;

/** The ways of a first run, and of one that has reserved its keys. They share their turns. */
export interface TransactionCalls {
  readonly first: ExecutorCalls;
  readonly reserved: ExecutorCalls;
  readonly listings: RangeLists;
  readonly conflicts: RecentConflicts;
  readonly node: Pick<ServingNode, "withServices">;
}

export class Transaction<Result> implements RunOwner {
  readonly #ways: TransactionCalls;
  readonly #body: RunBody<Result>;
  readonly patience: Patience;
  readonly reserved = new Set<Key>();
  /** Those that it waits for, or has. */
  readonly #turns: Turn[] = [];
  #run: Run | null = null;
  #claimMs = LEAST_CLAIM_MS;

  constructor(ways: TransactionCalls, body: RunBody<Result>, limits: TransactionLimits) {
    this.#ways = ways;
    this.#body = body;
    this.patience = new Patience(ways.first.host.clock, limits);
  }

  /** Those that the last run has used. */
  keys(): readonly Key[] {
    return this.#run?.keys() ?? [];
  }

  /** The way of its calls into the node. */
  get calls(): ExecutorCalls {
    return this.#turns.length === 0 ? this.#ways.first : this.#ways.reserved;
  }

  get hasTurn(): boolean {
    return this.#turns.length > 0;
  }

  async end(): Promise<Committed<Result>> {
    try {
      let ending = await this.#attempt(null, []);
      this.patience.excuse(this.patience.ageMs); // in a burst, the first run mostly waits
      for (let losses = 1; !("result" in ending); losses++) ending = await this.#attemptAgain(ending, losses);
      const { turns, host } = this.calls;
      if (this.hasTurn) turns.succeededTick = host.clock.tick();
      return ending;
    } finally {
      this.#endTurn();
    }
  }

  /**
   * A first run that did not wait would spoil the runs of the queue, and these would need claims. It has met no conflict yet, so
   * the time that it has taken must not make it fail.
   */
  async beforeCommit(keys: readonly Key[]): Promise<void> {
    const { patience } = this;
    if (this.hasTurn || !this.#ways.conflicts.hasAny(keys) || patience.leftMs === 0) return;
    patience.excuse(patience.ageMs);
    for (const key of keys) this.reserved.add(key);
    await this.#takeTurn(keys);
  }

  async #attempt(loss: Loss | null, claimed: readonly Key[]): Promise<Ending<Result>> {
    const { clock } = this.calls.host;
    const sinceMs = clock.tick();
    this.#run = new Run(this, { listings: this.#ways.listings, claimed, loss });
    const ending = await this.#run.end(this.#body);
    if (loss !== null || !this.hasTurn)
      this.#claimMs = Math.min(MOST_CLAIM_MS, 2 * Math.max(this.#claimMs, Math.ceil(clock.tick() - sinceMs)));
    return ending;
  }

  async #attemptAgain(loss: Loss, losses: number): Promise<Ending<Result>> {
    const { reserved } = this;
    this.#ways.conflicts.add(loss.lost);
    const keepsTurn =
      losses === 1 && this.hasTurn && loss.turns.length === 0 && loss.lost.every((key) => reserved.has(key));
    if (keepsTurn) this.patience.check();
    else {
      this.#endTurn();
      if (reserved.size + loss.lost.length > MAX_CALL_KEYS) reserved.clear();
      for (const key of loss.lost) reserved.add(key);
      await this.#takeTurn([...reserved, ...loss.turns]);
    }
    const claimed = losses > 1 ? [...reserved] : [];
    if (claimed.length > 0) await this.#claim(claimed);
    return this.#attempt(loss, claimed);
  }

  /** The cluster's queue has at most one turn of this node on a key, so a node that dies leaves few there. */
  async #takeTurn(keys: readonly Key[]): Promise<void> {
    const { patience } = this;
    const { turns, host } = this.calls;
    const queuedMs = host.clock.tick();
    const own = turns.take(keys);
    this.#turns.push(own);
    await patience.wait(own.ready);
    // The default limit is not for the wait behind transactions that succeed.
    patience.excuse(turns.succeededTick - queuedMs);
    patience.check();
    const inCluster = turnInCluster(this.#ways.node, keys);
    this.#turns.push(inCluster);
    await patience.wait(inCluster.ready);
    own.limit();
    await this.#awaitWrites(keys);
  }

  #endTurn(): void {
    for (const turn of this.#turns.splice(0)) turn.end();
  }

  /** Those that this node has begun already. */
  #awaitWrites(keys: readonly Key[]): Promise<unknown> {
    const calls = this.#ways.reserved;
    return this.patience.wait(
      calls.ask(({ executor }, done) => {
        executor.awaitsTurn = calls.turns.awaits;
        // The commits of all turns go to one host (H1). Elsewhere each would meet the intents of the one before, or a late replica.
        executor.hosts.markHot(keys);
        if (keys.some((key) => executor.isBusy(key))) executor.submit({ keys, access: "write", run: () => null }, done);
        else done({});
      }),
    );
  }

  /** Claims that come after the end of the wait run out by themselves. */
  #claim(keys: readonly Key[]): Promise<unknown> {
    const ageMs = Math.min(this.patience.ageMs, MOST_AGE_MS);
    return this.patience.wait(
      this.#ways.reserved.ask(({ commits }, done) => commits.claim(keys, ageMs, this.#claimMs, done)),
    );
  }
}

function turnInCluster(node: TransactionCalls["node"], keys: readonly Key[]): Turn {
  let turn: Turn | undefined;
  let hasEnded = false;
  const ready = node.withServices("keys", async ({ turns }) => {
    if (hasEnded) return;
    turn = turns.take(keys);
    await turn.ready;
  });
  const end = (): void => {
    hasEnded = true;
    turn?.end();
  };
  // The next request of a node that does not serve says so.
  return { ready: ready.catch(() => undefined), end };
}
