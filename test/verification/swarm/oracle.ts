/**
 * The oracle checks agreement. It observes every record that a replica writes and every batch that becomes durable, and
 * knows nothing of messages and clients. It checks these rules:
 * - An entry that a replica takes for chosen is durable on a majority (P9, P11).
 * - A position never has two chosen entries (P6).
 * - A replica never goes back behind its durable state (P1, P4).
 */
import type { Key } from "../../../src/base/key.ts";
import { NODE_NAMESPACE } from "../../../src/base/key.ts";
import { type Head, headOf } from "../../../src/codec/record.ts";
import { type Ballot, isBallot, isFastBallot, sameBallot, type ReplicaId } from "../../../src/paxos/ballot.ts";
import { absentEntry, decodeEntry, type Entry, GENESIS } from "../../../src/paxos/entry.ts";
import { emptyLoadedKey } from "../../../src/storage/loaded-key.ts";
import type { LoadedKey, Store, StoreStatus } from "../../../src/storage/store.ts";
import { describe, isAtLeast, NOTHING, type Standing, standingOf } from "./standing.ts";
import type { StoreWatch } from "../group/tapped-store.ts";

/** Reports a violation. */
export type Report = (checker: string, text: string) => void;

interface Put {
  readonly key: Key;
  readonly position: number;
  readonly head: Head;
}

interface Vote {
  readonly ballot: Ballot;
  readonly hash: number;
  /** Replicas on which the vote is or was durable. */
  mask: number;
}

export interface KeyFacts {
  readonly key: Key;
  /** Hash of the chosen entry, by index. */
  readonly chosen: Map<number, number>;
  /** All entries that a replica has written, by hash. */
  readonly entries: Map<number, Entry>;
  readonly votes: Map<number, Vote[]>;
  highest: number;
  /** Horizons at which a replica took the key for absent (F1). */
  readonly absentAt: Set<number>;
  /** The highest horizon in `absentAt`. */
  horizon: number;
}

export class Oracle implements StoreWatch {
  readonly #replicas: number;
  readonly #report: Report;
  readonly #onChosen: (facts: KeyFacts, position: number, hash: number) => void;
  readonly #isPast: (expiryMs: number) => boolean;
  readonly #facts = new Map<Key, KeyFacts>();
  // Each of these has one item per replica.
  /** Records since the last batch. */
  readonly #nextBatch: Put[][];
  /** Unfinished batches. */
  readonly #batches: Map<number, Put[]>[];
  /** The latest state that the present process wrote. */
  readonly #present: Map<Key, Standing>[];
  /** The latest durable state. */
  readonly #durable: Map<Key, Standing>[];
  /** A fault was injected into the disk, so it may lose records. */
  readonly #mayLose: boolean[];
  readonly #distrusted: Set<Key>[];
  #decisions = 0;

  /** `onChosen` is called once for each chosen position. `isPast` is true if a right clock can have shown this time. */
  constructor(
    replicas: number,
    report: Report,
    onChosen: (facts: KeyFacts, position: number, hash: number) => void = () => undefined,
    isPast: (expiryMs: number) => boolean = () => false,
  ) {
    this.#replicas = replicas;
    this.#report = report;
    this.#onChosen = onChosen;
    this.#isPast = isPast;
    const each = <T>(make: () => T): T[] => Array.from({ length: replicas }, make);
    this.#nextBatch = each(() => []);
    this.#batches = each(() => new Map<number, Put[]>());
    this.#present = each(() => new Map<Key, Standing>());
    this.#durable = each(() => new Map<Key, Standing>());
    this.#mayLose = each(() => false);
    this.#distrusted = each(() => new Set<Key>());
  }

  get decisions(): number {
    return this.#decisions;
  }

  keys(): IterableIterator<KeyFacts> {
    return this.#facts.values();
  }

  factsOf(key: Key): KeyFacts {
    let facts = this.#facts.get(key);
    if (facts === undefined) {
      facts = {
        key,
        chosen: new Map(),
        entries: new Map(),
        votes: new Map(),
        highest: 0,
        absentAt: new Set(),
        horizon: 0,
      };
      this.#facts.set(key, facts);
    }
    return facts;
  }

  /** The chosen entry at an index; null: unknown. */
  chosenAt(key: Key, position: number): Entry | null {
    const facts = this.#facts.get(key);
    const hash = facts?.chosen.get(position);
    return hash === undefined ? null : (facts?.entries.get(hash) ?? null);
  }

  /** A collection may end the value (F12). */
  isDead({ tombstone, expiryMs }: Entry): boolean {
    return tombstone || (expiryMs > 0 && this.#isPast(expiryMs));
  }

  /** The entry below `position`; null: unknown. */
  below(facts: KeyFacts, position: number): Entry | null {
    if (position === 1) return GENESIS;
    return (
      this.chosenAt(facts.key, position - 1) ?? (facts.absentAt.has(position - 1) ? absentEntry(position - 1) : null)
    );
  }

  /** From now on, records on this replica's disk may be damaged or old. */
  allowLoss(replica: ReplicaId): void {
    this.#mayLose[replica] = true;
  }

  /**
   * The replica runs on an old copy of its disk and has not noticed it yet (P29). `keys` have lost votes there. Until
   * they are restored, accepts of these keys are no votes. Their ballots can repeat, because the incarnation was
   * already used.
   */
  distrust(replica: ReplicaId, keys: ReadonlySet<Key>): void {
    this.#distrusted[replica] = new Set(keys);
  }

  /** Keys for which the replica has given a vote that its store does not contain. */
  missingVotes(replica: ReplicaId, store: Store | null): ReadonlySet<Key> {
    const missing = new Set<Key>();
    if (store === null) return missing;
    for (const facts of this.#facts.values()) if (lacksVotes(store, facts, replica)) missing.add(facts.key);
    return missing;
  }

  // ---- StoreWatch

  onPut(replica: ReplicaId, key: Key, position: number, header: Uint8Array, value: Uint8Array): void {
    if (key.startsWith(NODE_NAMESPACE)) return;
    const head = headOf(header, this.#replicas);
    if (head === null) {
      this.#report("records", `${name(replica)} writes an unreadable record`);
      return;
    }
    const facts = this.factsOf(key);
    if (head.hasEntry && !facts.entries.has(head.entryHash)) {
      const entry = decodeEntry(value);
      if (entry === null || entry.hash !== head.entryHash) {
        this.#report("records", `${name(replica)} writes an entry that does not match its header`);
      } else facts.entries.set(entry.hash, entry);
    }
    this.#claims(replica, facts, position, head);
    const standing = standingOf(position, head);
    const before = this.#present[replica]?.get(key) ?? NOTHING;
    if (!head.learner && standing.loss > before.loss) this.#isRestored(replica, facts, head.votesFrom);
    else if (!head.learner) this.#mustNotFall(replica, key, before, standing, "while it runs");
    this.#present[replica]?.set(key, standing);
    this.#nextBatch[replica]?.push({ key, position, head });
  }

  onHeaderUpdate(replica: ReplicaId, key: Key, position: number, header: Uint8Array): void {
    const head = headOf(header, this.#replicas);
    if (head === null) return;
    this.#claims(replica, this.factsOf(key), position, head);
    const before = this.#present[replica]?.get(key) ?? NOTHING;
    if (position > before.chosenPosition) this.#present[replica]?.set(key, standingOf(position, head));
  }

  /** From here on the key counts as deleted, whether or not the batch becomes durable. */
  onDrop(replica: ReplicaId, key: Key, through: number): void {
    const { chosenPosition, promised, accepted } = this.#present[replica]?.get(key) ?? NOTHING;
    if (chosenPosition + Number(isBallot(promised)) > through) return;
    const held = this.chosenAt(key, isBallot(accepted) ? chosenPosition + 1 : chosenPosition);
    this.#present[replica]?.delete(key);
    this.#durable[replica]?.delete(key);
    if (held !== null && !this.isDead(held) && !(this.#mayLose[replica] ?? false)) {
      this.#report("horizon", `${name(replica)} deletes ${quote(key)}, which has a value at ${held.position}`);
    }
  }

  onSubmit(replica: ReplicaId, token: number): void {
    this.#batches[replica]?.set(token, this.#nextBatch[replica] ?? []);
    this.#nextBatch[replica] = [];
  }

  onDurable(replica: ReplicaId, token: number, status: StoreStatus): void {
    const batch = this.#batches[replica]?.get(token);
    this.#batches[replica]?.delete(token);
    if (batch === undefined || status !== "ok") return;
    for (const put of batch) this.#becomesDurable(replica, put);
  }

  onDamaged(replica: ReplicaId, key: Key): void {
    if (!(this.#mayLose[replica] ?? false)) {
      this.#report("damage", `${name(replica)} found ${quote(key)} damaged without an injected fault`);
    }
  }

  #becomesDurable(replica: ReplicaId, { key, position, head }: Put): void {
    this.#votes(replica, this.factsOf(key), position, head);
    const standing = standingOf(position, head);
    const before = this.#durable[replica]?.get(key) ?? NOTHING;
    if (standing.loss > before.loss || isAtLeast(standing, before)) this.#durable[replica]?.set(key, standing);
  }

  /**
   * Removes the votes that the replica gave from `votesFrom` on before its loss (P31). Entries that only this replica
   * had accepted at its own ballots are removed completely: if no peer knew the lost incarnation, its ballots are used
   * again.
   */
  #isRestored(replica: ReplicaId, facts: KeyFacts, votesFrom: number): void {
    this.#distrusted[replica]?.delete(facts.key);
    for (const [position, votes] of facts.votes) {
      if (position < votesFrom) continue;
      for (const vote of votes) vote.mask &= ~(1 << replica);
      const left = votes.filter(({ mask, ballot }) => mask !== 0 || ballot.replica !== replica);
      facts.votes.set(position, left);
    }
  }

  #votes(replica: ReplicaId, facts: KeyFacts, position: number, head: Head): void {
    if (head.chosen || !head.hasEntry || head.learner || this.#distrusted[replica]?.has(facts.key) === true) return;
    let votes = facts.votes.get(position);
    if (votes === undefined) {
      votes = [];
      facts.votes.set(position, votes);
    }
    let vote = votes.find((one) => sameBallot(one.ballot, head.accepted));
    if (vote === undefined) {
      vote = { ballot: head.accepted, hash: head.entryHash, mask: 0 };
      votes.push(vote);
    }
    if (vote.hash !== head.entryHash) {
      this.#report("agreement", `two entries of ${quote(facts.key)} were accepted at ${position} at one ballot`);
    }
    vote.mask |= 1 << replica;
  }

  /** A record implies that an entry was chosen, or that the key was absent. */
  #claims(replica: ReplicaId, facts: KeyFacts, position: number, head: Head): void {
    if (head.chosen) this.claim(name(replica), facts, position, head.entryHash);
    else if (position > 1 && head.baseHash === 0) {
      if (!head.learner) this.claimAbsent(name(replica), facts, position - 1);
    } else if (position > 1) this.claim(name(replica), facts, position - 1, head.baseHash);
  }

  /** `who` takes the key for absent: nothing at or below the horizon has a value or will be chosen (F1). */
  claimAbsent(who: string, facts: KeyFacts, horizon: number): void {
    if (facts.absentAt.has(horizon)) return;
    const what = `${quote(facts.key)} at horizon ${horizon}`;
    for (const position of [...facts.votes.keys()].sort((a, b) => a - b)) {
      // A collection can decide a position that no replica has taken for chosen, but only if all replicas hold its
      // entry.
      const hash = position <= horizon && !facts.chosen.has(position) ? this.#decidedAt(facts, position) : 0;
      if (hash !== 0) this.#choose(facts, position, hash);
    }
    let last = 0;
    for (const position of facts.chosen.keys()) if (position <= horizon) last = Math.max(last, position);
    const newest = this.chosenAt(facts.key, last);
    if (newest !== null && !this.isDead(newest)) {
      this.#report("horizon", `${who} takes ${what} for absent, but position ${last} has a value`);
    }
    facts.absentAt.add(horizon);
    facts.horizon = Math.max(facts.horizon, horizon);
  }

  /** `who` takes the entry with this hash for chosen. */
  claim(who: string, facts: KeyFacts, position: number, hash: number): void {
    const known = facts.chosen.get(position);
    if (known === hash) return;
    const what = `position ${position} of ${quote(facts.key)}`;
    if (known !== undefined) {
      this.#report("agreement", `${who} has another chosen entry than others at ${what}`);
      return;
    }
    if (facts.absentAt.has(position))
      this.#report("horizon", `${who} has a chosen entry at ${what}, where the key was absent`);
    if (this.#decidedAt(facts, position, hash) !== hash)
      this.#report("majority", `${who} takes an entry for chosen that is not durable on a majority, at ${what}`);
    this.#choose(facts, position, hash);
  }

  /**
   * Hash of the only entry that can still be chosen at `position`, or 0. A majority has accepted it at one ballot, or all
   * replicas have accepted it at any ballots. If `wanted` is not 0, other entries are ignored.
   */
  #decidedAt(facts: KeyFacts, position: number, wanted = 0): number {
    const votes = (facts.votes.get(position) ?? []).filter(({ hash }) => wanted === 0 || hash === wanted);
    const chosen = votes.find((vote) => this.#isMajority(vote));
    if (chosen !== undefined) return chosen.hash;
    for (const { hash } of votes) {
      const holders = votes.reduce((mask, vote) => (vote.hash === hash ? mask | vote.mask : mask), 0);
      if (countBits(holders) === this.#replicas) return hash;
    }
    return 0;
  }

  #choose(facts: KeyFacts, position: number, hash: number): void {
    facts.chosen.set(position, hash);
    facts.highest = Math.max(facts.highest, position);
    this.#decisions++;
    this.#onChosen(facts, position, hash);
  }

  /** The entry at an index that a client got in an answer. Null: nothing is chosen there, which is a violation. */
  claimAnswered(key: Key, position: number): Entry | null {
    const facts = this.factsOf(key);
    if (!facts.chosen.has(position)) {
      const vote = facts.votes.get(position)?.find((one) => this.#isMajority(one));
      if (vote === undefined) return null;
      this.claim("a client's answer", facts, position, vote.hash);
    }
    return this.chosenAt(key, position);
  }

  /** True if the vote makes its entry chosen (P9, P11). */
  #isMajority({ ballot, mask }: Vote): boolean {
    if (isFastBallot(ballot) && (mask & (1 << ballot.replica)) === 0) return false;
    return countBits(mask) > this.#replicas / 2;
  }

  // ---- restarts

  onKilled(replica: ReplicaId): void {
    this.#nextBatch[replica] = [];
    this.#batches[replica]?.clear();
  }

  /** Checks that the disk of a new process has all durable state. Additional records count as durable from now on. */
  onStarted(replica: ReplicaId, store: Store): void {
    const present = this.#present[replica];
    const durable = this.#durable[replica];
    if (present === undefined || durable === undefined) return;
    present.clear();
    const keys: Key[] = [];
    store.forEachKey((key) => {
      if (!key.startsWith(NODE_NAMESPACE)) keys.push(key);
    });
    for (const key of durable.keys()) if (!keys.includes(key)) keys.push(key);
    const results: LoadedKey[] = keys.map(() => emptyLoadedKey());
    store.load(keys, results);
    for (const [at, key] of keys.entries()) {
      const found = results[at];
      if (found !== undefined) this.#found(replica, key, found);
    }
  }

  #found(replica: ReplicaId, key: Key, records: LoadedKey): void {
    if (records.corrupt) {
      this.onDamaged(replica, key);
      return;
    }
    let standing = NOTHING;
    for (let at = 0; at < records.slots; at++) {
      const slot = records.slot[at as 0 | 1];
      const head = headOf(slot.header, this.#replicas);
      if (head === null) {
        this.#report("records", `${name(replica)} finds a record of ${quote(key)} that it cannot read`);
        continue;
      }
      this.#votes(replica, this.factsOf(key), slot.position, head);
      this.#claims(replica, this.factsOf(key), slot.position, head);
      standing = standingOf(slot.position, head);
    }
    this.#present[replica]?.set(key, standing);
    const before = this.#durable[replica]?.get(key) ?? NOTHING;
    if (!(this.#mayLose[replica] ?? false)) this.#mustNotFall(replica, key, before, standing, "after a restart");
    this.#durable[replica]?.set(key, standing);
  }

  #mustNotFall(replica: ReplicaId, key: Key, before: Standing, after: Standing, when: string): void {
    if (isAtLeast(after, before)) return;
    const text = `${name(replica)} goes back ${when} at ${quote(key)}: ${describe(before)}, then ${describe(after)}`;
    this.#report("regression", text);
  }
}

function countBits(mask: number): number {
  let count = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) count++;
  return count;
}

function name(replica: ReplicaId): string {
  return `n${replica + 1}`;
}

function quote(key: Key): string {
  return JSON.stringify(key.slice(1));
}

/** True if the store lacks the replica's last vote for the key. */
function lacksVotes(store: Store, { key, votes, horizon }: KeyFacts, replica: ReplicaId): boolean {
  let last = 0;
  for (const [position, all] of votes)
    if (all.some(({ mask }) => (mask & (1 << replica)) !== 0)) last = Math.max(last, position);
  if (last <= horizon) return false;
  const results = [emptyLoadedKey()];
  store.load([key], results);
  const [found = emptyLoadedKey()] = results;
  const newest = found.slots === 0 ? null : found.slot[found.slots === 2 ? 1 : 0];
  if (newest?.position !== last) return (newest?.position ?? 0) < last;
  return newest.valueBytes === 0; // only the promise is left, not the accepted entry
}
