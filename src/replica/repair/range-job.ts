/**
 * Compares a range of buckets with the lists of some peers, key by key. The job requests the lists, acts on the
 * differences, and repeats the comparison until nothing is left to do. Its owner decides when it runs.
 */
import type { Account } from "../../base/budget.ts";
import { isDataKey, type Key, isReplicated } from "../../base/key.ts";
import type { AntiEntropyMessage, KeyState, ListReply, Parts } from "../../codec/anti-entropy.ts";
import { heldState } from "../../codec/key-records.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { NOT_POLLED } from "../../paxos/restore.ts";
import { damagedKeys, spansOf } from "./answers.ts";
import { type Action, compare, type OwnState, type PeerState } from "./compare.ts";
import type { Findings } from "./findings.ts";
import type { AntiEntropyHost } from "./host.ts";
import { DIGEST_BUCKETS, type KeyVisitor } from "../../storage/store.ts";
import { loadKey } from "../../storage/loaded-key.ts";
import { rangeOfBucket } from "../gate/survey.ts";

/** Keys in flight have this long to complete before they count as different. */
const IN_FLIGHT_TICKS = 20;
const MAX_CHECKS = 6;
/** The job gives up if its range stays frozen for this long. */
const FROZEN_TICKS = 2000;
const KEYS_PER_STEP = 256;

interface Listed {
  readonly replica: ReplicaId;
  readonly states: Map<Key, KeyState>;
  open: boolean;
  done: boolean;
}

interface Step {
  readonly key: Key;
  readonly action: Action;
  /** A peer with all its state holds a newer entry. */
  readonly isMissed: boolean;
}

export interface RangeOptions {
  readonly first: number;
  readonly end: number;
  /** Only these parts of the range. */
  readonly parts?: Parts;
  /** The replica is catching up, so it also waits for missed entries of keys in flight. */
  readonly isBehind: boolean;
  readonly query: number;
  readonly peers: readonly ReplicaId[];
  /** All peers are asked, and all have confirmed the last loss (P31). */
  readonly isPoll: boolean;
  /** An operator gave up what another replica has lost too (P31). */
  readonly acceptsLoss: boolean;
}

export class RangeJob {
  readonly #host: AntiEntropyHost;
  readonly #options: RangeOptions;
  readonly #findings: Findings;
  readonly #loss: number;
  readonly #lists: readonly Listed[];
  #phase: "listing" | "waiting" | "acting" | "over" = "listing";
  #dueTick = 0;
  /** When the job began, or last got a part of a list. */
  #askedTick: number;
  #isFrozen = false;
  /** Tick at which the last list was complete. */
  #listedTick = 0;
  #checks = 0;
  #steps: Step[] = [];
  #keys: ReadonlySet<Key> | null = null;
  #unrestored = 0;
  #isComplete = true;
  #hasGap = false;
  #needsLoss = false;
  #awaitsVotes = false;

  constructor(host: AntiEntropyHost, options: RangeOptions, findings: Findings) {
    this.#host = host;
    this.#options = options;
    this.#findings = findings;
    this.#loss = host.context.loss;
    this.#lists = options.peers.map((replica) => ({ replica, states: new Map(), open: false, done: false }));
    this.#askedTick = host.context.tick;
    for (const list of this.#lists) this.#ask(list, 0n);
  }

  get query(): number {
    return this.#options.query;
  }

  get isOver(): boolean {
    return this.#phase === "over";
  }

  /** All lists were complete, and no key was left for lack of time. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** This replica may still lack an entry that a peer knew as chosen when the job began. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  /** The job waits until no hash range is frozen here (F15). */
  get waitsForRanges(): boolean {
    return this.#phase === "waiting" && this.#isFrozen;
  }

  get isPoll(): boolean {
    return this.#options.isPoll;
  }

  /** Keys that this replica still has no vote for. */
  get unrestored(): number {
    return this.#unrestored;
  }

  /** Some restored keys get their vote only when this replica has learned a position that was undecided (P31). */
  get awaitsVotes(): boolean {
    return this.#awaitsVotes;
  }

  /** Some unrestored keys were damaged after the last loss, so they need a new loss number to be restored (P31). */
  get needsLoss(): boolean {
    return this.#needsLoss;
  }

  /** Keys with an action that is still to be done. */
  get backlog(): number {
    return this.#steps.length;
  }

  #ask(list: Listed, after: bigint): void {
    if (!this.#host.send(list.replica, this.#queryAfter(after))) this.#giveUp();
  }

  #queryAfter(after: bigint): AntiEntropyMessage {
    const { first, end, query, parts } = this.#options;
    const loss = this.#loss;
    if (parts !== undefined) return { type: "parts-query", loss, query, after, ...parts };
    return { type: "list-query", loss, query, first, end, after };
  }

  onList(replica: ReplicaId, { loss, keys, open, next }: ListReply): void {
    const list = this.#lists.find((one) => one.replica === replica);
    if (list === undefined || list.done || this.#phase !== "listing" || loss !== this.#loss) return;
    this.#askedTick = this.#host.context.tick;
    for (const state of keys) list.states.set(state.key, state);
    list.open ||= open;
    if (next !== 0n) {
      this.#ask(list, next);
      return;
    }
    list.done = true;
    if (this.#lists.some(({ done }) => !done)) return;
    this.#phase = "waiting";
    this.#listedTick = this.#host.context.tick;
    this.#dueTick = this.#listedTick + IN_FLIGHT_TICKS;
  }

  /** A peer disconnected. */
  onGone(replica: ReplicaId): void {
    if (this.#phase === "listing" && this.#options.peers.includes(replica)) this.#giveUp();
  }

  #giveUp(): void {
    this.#isComplete = false;
    this.#hasGap = true;
    this.#phase = "over";
  }

  /** Compares if that is due. Always called before `act`. With an account, it waits for time there, and pays. */
  compare(account: Account | null): void {
    const { context, answerTime } = this.#host;
    if (this.#phase === "listing") {
      if (answerTime.endsWait(this.query, this.#askedTick, context.tick)) this.#giveUp();
      return;
    }
    if (context.loss !== this.#loss) {
      this.#giveUp(); // the lists were made under another loss
      return;
    }
    if (this.#phase !== "waiting" || context.tick < this.#dueTick) return;
    if (account === null) this.#check();
    else if (account.mayWork()) account.run(() => this.#check());
  }

  /** Continues as far as the rate allows. */
  act(): void {
    if (this.#phase === "acting" && this.#host.pace.hasPortion) this.#act();
  }

  #check(): void {
    const { ranges, slots, context } = this.#host;
    this.#isFrozen = slots.isFrozen || ranges.isFrozenAmong(this.#options.first, this.#options.end);
    if (this.#isFrozen) {
      // This replica's state may be about to change (F15).
      if (context.tick >= this.#listedTick + FROZEN_TICKS) this.#giveUp();
      else this.#dueTick = context.tick + IN_FLIGHT_TICKS;
      return;
    }
    const steps = this.#compareAll();
    const first = this.#checks === 0;
    this.#checks++;
    if (first) this.#findings.count(steps, this.#reach());
    this.#unrestored = steps.filter(({ action: { kind } }) => isOfLearner(kind)).length;
    // A key that only lost disks held is in no list. Such a key may exist while this replica and a peer are both still
    // restoring after a loss of all state.
    const lostDisks = this.#host.context.lossOpen ? this.#lists.filter(({ open }) => open).length : 0;
    this.#findings.countLostDisks(lostDisks);
    if (lostDisks > 0 && !this.#options.acceptsLoss) this.#unrestored++;
    // Keys with an instance are in flight, and are skipped. The exceptions are missed entries, and a learner's keys.
    this.#steps = steps.filter(({ key, action: { kind }, isMissed }) => {
      if (isLeft(kind) || (kind === "diverged" && !first)) return false;
      return isOfLearner(kind) || (isMissed && this.#options.isBehind) || !this.#host.hasInstance(key);
    });
    if (this.#steps.length === 0 || this.#checks > MAX_CHECKS) {
      if (this.#steps.some(({ action }) => isOfLearner(action.kind))) this.#isComplete = false;
      this.#hasGap = this.#steps.some(
        ({ action, isMissed }) => isMissed && ["fetch", "open-instance"].includes(action.kind),
      );
      this.#steps = [];
      this.#phase = "over";
      return;
    }
    this.#phase = "acting";
  }

  /** The share of all keys that lies before the end of the range. */
  #reach(): number {
    const { store } = this.#host;
    const [begin, end] = [store.placeOfBucket(0), store.placeOfBucket(DIGEST_BUCKETS)];
    const until = spansOf(store, this.#options.parts ?? this.#options).at(-1)?.[1] ?? end;
    return Number(until - begin) / Number(end - begin);
  }

  #compareAll(): Step[] {
    const { context, ranges } = this.#host;
    const { isPoll, acceptsLoss } = this.#options;
    const horizonOf = ranges.horizonOf.bind(ranges);
    const standing = { loss: this.#loss, lossOpen: context.lossOpen, isPoll, acceptsLoss, horizonOf };
    const own = this.#ownStates();
    this.#needsLoss = [...own.values()].some(({ learner, loss }) => learner && loss > this.#loss);
    this.#keys ??= this.#keysToSee(own);
    const steps: Step[] = [];
    for (const key of this.#keys) {
      const peers = this.#lists.map(({ replica, states, open }): PeerState => {
        const state = states.get(key) ?? null;
        // A peer without a vote may have lost one from after the flush.
        const isFlushed = state !== null && ranges.databases.isFlushed(key, state.top);
        return isFlushed ? { replica, state: null, open: open || !state.votes } : { replica, state, open };
      });
      if (!this.#host.slots.isOpen(key)) continue; // the key's slot has left since the first check
      const held = own.get(key) ?? null;
      const found = compare(held, peers, standing);
      const isGone = found.kind === "restore" && found.from < 0 && ranges.databases.isFlushed(key, held?.top ?? 0);
      const action: Action = isGone ? { kind: "drop", position: held?.top ?? 0 } : found;
      if (action.kind !== "none") steps.push({ key, action, isMissed: isMissed(held, peers) });
    }
    this.#awaitsVotes = [...own.values()].some(({ votes }) => !votes);
    return steps;
  }

  /**
   * The listed keys, and those that this replica held when all lists had arrived. Later keys are left to the next pass,
   * or the job might never end.
   */
  #keysToSee(own: ReadonlyMap<Key, OwnState>): ReadonlySet<Key> {
    const keys = new Set<Key>(own.keys());
    const { slots } = this.#host;
    for (const { states } of this.#lists) for (const key of states.keys()) if (slots.isOpen(key)) keys.add(key);
    return keys;
  }

  #ownStates(): Map<Key, OwnState> {
    const { store, context, ranges, slots } = this.#host;
    const own = new Map<Key, OwnState>();
    const { parts } = this.#options;
    const add: KeyVisitor = (key, top, header) => {
      if (!isReplicated(key) || !slots.isOpen(key)) return;
      const held = heldState(top, header, context, () => ranges.horizonOf(key));
      if (held !== null && held.chosenPosition > top) return; // a leftover from before the key was collected
      own.set(key, held === null ? this.#damagedState(key, top) : { key, top, ...held, damaged: false });
    };
    for (const span of spansOf(store, parts ?? this.#options))
      for (const cursor = store.beginIteration(...span); !cursor.done;) store.iterate(cursor, KEYS_PER_STEP, add);
    for (const key of damagedKeys(store, [...own.keys()]))
      own.set(key, this.#damagedState(key, own.get(key)?.top ?? 1));
    return own;
  }

  /** A damaged key: nothing of it can be trusted, and it needs a loss number of its own. */
  #damagedState(key: Key, top: number): OwnState {
    const loss = this.#host.context.loss + 1;
    return {
      key,
      top,
      chosenPosition: 0,
      chosenHash: 0,
      acceptedHash: 0,
      learner: true,
      votes: false,
      loss,
      damaged: true,
    };
  }

  #act(): void {
    const { pace, context } = this.#host;
    let at = 0;
    for (; at < this.#steps.length; at++) {
      const step = this.#steps[at];
      if (step === undefined || !pace.mayTake) break;
      pace.takeKey();
      if (this.#hasMemoryFor(step.key)) this.#do(step.key, step.action);
      else context.space.onNotFetched(context.tick);
    }
    this.#steps.splice(0, at);
    if (this.#steps.length > 0) return;
    this.#phase = "waiting";
    // Before the retry timeout, a check would fetch the entries again that a busy peer is still sending.
    this.#dueTick =
      context.tick + Math.max(context.retryTimeoutTicks, IN_FLIGHT_TICKS << Math.min(this.#checks, MAX_CHECKS));
  }

  /** A key without it stays lacking. Fetching it would only burden the peers (D37). */
  #hasMemoryFor(key: Key): boolean {
    const { context, store } = this.#host;
    if (!context.space.lacksMemory || !isDataKey(key)) return true;
    const { slots, corrupt, bucket } = loadKey(store, key);
    return slots > 0 || corrupt || context.space.takesNewKeysIn(rangeOfBucket(bucket));
  }

  #do(key: Key, action: Action): void {
    switch (action.kind) {
      case "fetch":
      case "diverged":
      case "recover":
        this.#host.fetch(action.from, key, action.position, action.kind === "recover");
        return;
      case "open-instance":
        this.#host.openInstance(key);
        return;
      case "record-learner":
        this.#host.enqueue(key, { type: "restore", loss: NOT_POLLED, votesFrom: 0, from: -1, position: 0 });
        return;
      case "drop":
        if (!this.#host.hasInstance(key)) this.#host.drop(key, action.position);
        return;
      case "restore": {
        const { from, position } = action;
        const least = this.#options.acceptsLoss ? this.#host.ranges.databases.absentAs(key).position + 1 : 0;
        const votesFrom = Math.max(action.votesFrom, least);
        this.#host.enqueue(key, { type: "restore", loss: this.#loss, votesFrom, from, position });
        return;
      }
      default:
    }
  }
}

function isMissed(own: OwnState | null, peers: readonly PeerState[]): boolean {
  const entryPosition = ({ top, chosenPosition, acceptedHash }: KeyState): number =>
    acceptedHash > 0 ? top : chosenPosition;
  const held = own === null ? 0 : entryPosition(own);
  return peers.some(
    ({ state, open }) =>
      state !== null && !open && (entryPosition(state) > held || state.chosenPosition > (own?.chosenPosition ?? 0)),
  );
}

function isOfLearner(kind: Action["kind"]): boolean {
  return kind === "restore" || kind === "record-learner" || kind === "drop" || isLeft(kind);
}

function isLeft(kind: Action["kind"]): boolean {
  return kind === "refused" || kind === "learner";
}
