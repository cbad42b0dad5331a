/**
 * Numbers the losses of this node's disk (P29 to P31). A loss number is durable before the peers learn it. The peers
 * learn it before this node sends any query with that number. A loss of all state is "open" until every key was
 * restored, and is then closed. Anti-entropy restores the keys.
 */
import { MAX_LOSS } from "../../codec/record.ts";
import type { Context } from "../../paxos/context.ts";
import { HandoffLog } from "../../paxos/handoffs.ts";
import { type Identity, numberTotalLoss, nextLoss } from "./identity.ts";

/**
 * Announcing a loss ends all connections, so damage that is found within this time shares one loss. The time doubles up
 * to a few seconds while more damage is found: such a disk can have thousands of damaged keys.
 */
const DAMAGED_TICKS = 1000;
const MOST_DOUBLINGS = 2;

export interface LossesHost {
  readonly context: Context;
  readonly identity: Identity;
  save(done: () => void): void;
  /** Sends the changed identity to the peers. */
  announce(): void;
  /** Returns the highest loss number of this node that all peers have bound. */
  fencedLoss(): number;
}

export class Losses {
  readonly #host: LossesHost;
  /** Damage was found that the last loss does not cover. */
  #isDamaged = false;
  #nextDamagedTick = 0;
  #damagedTicks = DAMAGED_TICKS;
  #isSaving = false;

  constructor(host: LossesHost) {
    this.#host = host;
    copyToContext(host);
  }

  /** All peers have bound the last loss, so they ignore every vote from before it (P31). */
  get isFenced(): boolean {
    return !this.#isSaving && this.#host.fencedLoss() >= this.#host.context.loss;
  }

  get isOpen(): boolean {
    return this.#host.context.lossOpen;
  }

  /**
   * Records a loss of all state. `remembered` holds the highest numbers that the peers remember. `done` is called when
   * the loss is durable (P29).
   */
  recordTotalLoss(remembered: { readonly incarnation: number; readonly loss: number }, done: () => void): void {
    const { identity, context } = this.#host;
    numberTotalLoss(identity, identity.pendingLoss, remembered);
    this.#saveAndAnnounce(() => {
      context.incarnation = identity.incarnation;
      // Submits and Forwards are numbered anew in each incarnation (P16).
      context.handoffsSent.fill(0);
      for (let peer = 0; peer < context.replicas; peer++) context.handoffsTaken[peer] = new HandoffLog();
      done();
    });
  }

  /** What becomes of a damaged record, for operators. */
  get repairText(): string {
    const isAlone = this.#host.context.replicas === 1;
    return isAlone ? "no other replica can repair it" : "it will be repaired from the other replicas";
  }

  /** A damaged record was found after the last loss was announced (P30). */
  markDamaged(): void {
    const { nodeIds, loss } = this.#host.identity;
    if (nodeIds.length > 1 && loss < MAX_LOSS) this.#isDamaged = true;
  }

  beat(): void {
    const { context, identity } = this.#host;
    if (!this.#isDamaged || this.#isSaving || identity.pendingLoss !== "" || context.tick < this.#nextDamagedTick)
      return;
    this.#isDamaged = false;
    const isNext = context.tick < this.#nextDamagedTick + this.#damagedTicks;
    this.#damagedTicks = isNext ? Math.min(this.#damagedTicks * 2, DAMAGED_TICKS << MOST_DOUBLINGS) : DAMAGED_TICKS;
    this.#nextDamagedTick = context.tick + this.#damagedTicks;
    identity.loss = nextLoss(identity.loss);
    this.#saveAndAnnounce(() => undefined);
  }

  #saveAndAnnounce(then: () => void): void {
    this.#isSaving = true;
    this.#host.save(() => {
      this.#isSaving = false;
      copyToContext(this.#host);
      then();
      this.#host.announce();
    });
  }

  /** Every key that another replica holds was restored. From now on a key without a record is a new one (P31). */
  close(done: () => void): void {
    const { identity } = this.#host;
    identity.lossOpen = false;
    identity.lossReason = "";
    this.#host.save(() => {
      copyToContext(this.#host);
      done();
    });
  }
}

function copyToContext({ context, identity }: LossesHost): void {
  context.loss = identity.loss;
  context.lossAll = identity.lossAll;
  context.lossOpen = identity.lossOpen;
}
