/**
 * What a replica remembers of joint commits, and when it forgets them (J6). Each commit that it has held has a record. Two
 * marks for each coordinator stand for all others: up to `closed` it begins no hold, and up to `settled` none is left.
 */
import { assert } from "../../base/assert.ts";
import { type Key, nodeKey } from "../../base/key.ts";
import { TransientMap } from "../../base/transient-map.ts";
import {
  type Commit,
  type CommitId,
  decodeCommit,
  isAfter,
  type KeptAnswer,
  NO_SERIAL,
  type Serial,
} from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { hasVote } from "../../paxos/quorum.ts";
import type { Store } from "../../storage/store.ts";
import { LocalRecords, Saves } from "../common/local-records.ts";
import type { JointHost } from "./host.ts";
import { enterStage, hasEnded, type Staged } from "./stage.ts";

/** A replica remembers at most this many commits. Their records have fixed names, so that a start finds them. */
export const SLOTS = 4096;
/** Together they have at most this size, and this share of the store. */
const MOST = { bytes: 32 << 20, share: 1 / 16 } as const;
const SLOT_KEYS = Array.from({ length: SLOTS }, (_, slot) => nodeKey(`joint-${slot}`));
const SLOT_FIELDS = ["lossAll", "coordinator", "incarnation", "sequence", "members"] as const;
const markKeysOf = (replicas: number): Key[] =>
  Array.from({ length: replicas }, (_, at) => nodeKey(`joint-marks-${at}`));
const MARK_FIELDS = [
  "lossAll",
  "closedIncarnation",
  "closedSequence",
  "settledIncarnation",
  "settledSequence",
] as const;

type Stored<Fields extends readonly string[]> = Record<Fields[number], number>;

export interface Remembered extends Staged {
  readonly id: CommitId;
  readonly members: number;
  readonly slot: number;
  /** The commit. Null if it was settled before the start. */
  readonly bytes: Uint8Array | null;
  readonly answer: KeptAnswer | undefined;
  /** The loss numbers that it names. Empty if it was settled before the start. */
  readonly losses: readonly number[];
  /** The batch with its record. */
  token: number;
}

interface Marks {
  /** The latest commit of which this replica has heard. */
  seen: Serial;
  closed: Serial;
  settled: Serial;
  /** `closed` has risen since their newest record. */
  isUnsaved: boolean;
  /** The batch with their newest record. */
  token: number;
}

/** The records that a start has found. */
export interface StoredLedger {
  readonly slots: LocalRecords<(typeof SLOT_FIELDS)[number]>;
  readonly marks: LocalRecords<(typeof MARK_FIELDS)[number]>;
  readonly commits: Map<number, { readonly fields: Stored<typeof SLOT_FIELDS>; commit: Commit | null }>;
  readonly marksOf: Map<ReplicaId, Stored<typeof MARK_FIELDS>>;
}

/** Reads the records of all slots, and the commits that were not settled. Without `replicas`, there are none. */
export function readLedger(store: Store, replicas: number, done: (stored: StoredLedger) => void): void {
  const [slots, marks] = [new LocalRecords(store, SLOT_FIELDS), new LocalRecords(store, MARK_FIELDS)];
  const stored: StoredLedger = { slots, marks, commits: new Map(), marksOf: new Map() };
  marks.load(markKeysOf(replicas), (key, fields, coordinator) => {
    if (fields === null) marks.damaged.add(key);
    else stored.marksOf.set(coordinator, fields);
  });
  const unsettled: { key: Key; position: number; slot: number }[] = [];
  slots.load(replicas === 0 ? [] : SLOT_KEYS, (key, fields, slot) => {
    if (fields === null) {
      slots.damaged.add(key);
      return;
    }
    stored.commits.set(slot, { fields, commit: null });
    const own = stored.marksOf.get(fields.coordinator);
    if (own?.lossAll !== fields.lossAll || isAfter(fields, settledIn(own)))
      unsettled.push({ key, position: slots.positionOf(key), slot });
  });
  if (unsettled.length === 0) {
    done(stored);
    return;
  }
  store.bulk.read(unsettled, (values) => {
    for (const [at, { key, slot }] of unsettled.entries()) {
      const [value, found] = [values[at] ?? null, stored.commits.get(slot)];
      const commit = value === null ? null : decodeCommit(value);
      if (commit === null) slots.damaged.add(key);
      else if (found !== undefined) found.commit = commit;
    }
    done(stored);
  });
}

/** A replica that cannot tell what it has held has lost all state (J7). */
export function isDamaged({ slots, marks }: StoredLedger): boolean {
  return slots.damaged.size + marks.damaged.size > 0;
}

function settledIn({ settledIncarnation, settledSequence }: Stored<typeof MARK_FIELDS>): Serial {
  return { incarnation: settledIncarnation, sequence: settledSequence };
}

/** Only the bytes are kept, because the objects of many keys would burden the garbage collector. */
export function commitOf({ bytes }: Remembered): Commit | null {
  return bytes === null ? null : decodeCommit(bytes);
}

export function nameOf({ coordinator, incarnation, sequence }: CommitId): string {
  return `${sequence} ${coordinator} ${incarnation}`;
}

/** What the replica keeps of it. */
function sizeOf({ bytes, answer }: Commit | Remembered): number {
  return (bytes?.length ?? 0) + (answer?.bytes.length ?? 0);
}

function later(a: Serial, b: Serial): Serial {
  return isAfter(b, a) ? b : a;
}

function newMarks(): Marks {
  return { seen: NO_SERIAL, closed: NO_SERIAL, settled: NO_SERIAL, isUnsaved: false, token: 0 };
}

export class Ledger {
  readonly #host: JointHost;
  readonly #slots: StoredLedger["slots"];
  readonly #markRecords: StoredLedger["marks"];
  readonly #markKeys: readonly Key[];
  readonly #commits = new TransientMap<string, Remembered>();
  readonly #saves = new Saves();
  /** By coordinator. */
  #marks: Marks[] = [];
  /** By replica and coordinator: what that replica has durably settled. */
  #reports: Serial[][] = [];
  /** Slots without a record. Those from `#unused` on are such slots too. */
  readonly #empty: number[] = [];
  #unused = 0;
  /** Slots whose record is no longer needed. A new one replaces it, or the next call of `advance` deletes it. */
  readonly #outdated: number[] = [];
  /** The calls of `close` in this turn. */
  #closing: { readonly coordinator: ReplicaId; readonly done: () => void }[] = [];
  readonly #mostBytes: number;
  #bytes = 0;

  constructor(host: JointHost, stored: StoredLedger) {
    const { lossAll, replicas, self } = host.context;
    this.#host = host;
    this.#slots = stored.slots;
    this.#markRecords = stored.marks;
    this.#markKeys = markKeysOf(replicas);
    const storeBytes = host.store.facts.volumes.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#mostBytes = Math.min(MOST.bytes, storeBytes * MOST.share);
    this.#reset();
    for (const [coordinator, fields] of stored.marksOf) {
      if (fields.lossAll !== lossAll) continue;
      const closed = { incarnation: fields.closedIncarnation, sequence: fields.closedSequence };
      this.#marks[coordinator] = { ...newMarks(), seen: closed, closed, settled: settledIn(fields) };
    }
    this.#reports[self] = this.#marks.map(({ settled }) => settled);
    for (const [slot, key] of SLOT_KEYS.entries()) {
      const found = stored.commits.get(slot);
      if (found === undefined && !stored.slots.damaged.has(key)) continue;
      while (this.#unused < slot) this.#empty.push(this.#unused++);
      this.#unused++;
      if (found?.fields.lossAll !== lossAll || isDamaged(stored)) this.#outdated.push(slot);
      else {
        const { coordinator, incarnation, sequence, members } = found.fields;
        this.#remember({ coordinator, incarnation, sequence }, members, slot, found.commit);
      }
    }
  }

  #reset(): void {
    this.#marks = Array.from({ length: this.#host.context.replicas }, newMarks);
    this.#reports = this.#marks.map(() => this.#marks.map(() => NO_SERIAL));
  }

  /** The replica has lost all state, so its records mean nothing. */
  clear(): void {
    for (const { slot } of this.#commits.values()) this.#outdated.push(slot);
    this.#commits.clear();
    this.#bytes = 0;
    this.#saves.clear();
    this.#closing = [];
    this.#reset();
  }

  get size(): number {
    return this.#commits.size;
  }

  /** The number of its records in the store, with those that are not durable yet. */
  get records(): number {
    const marks = this.#markKeys.filter((key) => this.#markRecords.positionOf(key) > 0);
    return this.#commits.size + this.#outdated.length + marks.length;
  }

  all(): Iterable<Remembered> {
    return this.#commits.values();
  }

  get(id: CommitId): Remembered | undefined {
    return this.#commits.get(nameOf(id));
  }

  /** The answer to the origin of a transaction whose decision has committed here. Its aborted tries have other answers (G8). */
  keptAnswerOf(transaction: string): Uint8Array | null {
    for (const { answer, verdict } of this.#commits.values())
      if (verdict === "commit" && answer?.transaction === transaction) return answer.bytes;
    return null;
  }

  #marksOf(coordinator: ReplicaId): Marks {
    return this.#marks[coordinator] as Marks; // the codec has checked the number
  }

  /** False if the replica must not begin to hold the commit, or has no slot for it. */
  mayAdd(id: CommitId): boolean {
    return this.#commits.size < SLOTS && isAfter(id, this.#marksOf(id.coordinator).closed);
  }

  /** While a member cannot settle, the commits must not fill the memory and the disks of the others. */
  hasRoomFor(commit: Commit): boolean {
    return this.#bytes + sizeOf(commit) <= this.#mostBytes;
  }

  /** The part of the ledger that the commit takes, of its slots or of its bytes. */
  shareOf(commit: Commit): number {
    return Math.max(1 / SLOTS, sizeOf(commit) / this.#mostBytes);
  }

  /** The commit exists, so it will have to be settled. */
  see(id: CommitId): void {
    const marks = this.#marksOf(id.coordinator);
    marks.seen = later(marks.seen, id);
  }

  /** Adds the record of the commit to a batch. */
  add(commit: Commit): Remembered {
    assert(this.mayAdd(commit.id), "a closed commit is not held");
    assert(this.get(commit.id) === undefined, "a commit is held once");
    const slot = this.#outdated.pop() ?? this.#empty.pop() ?? this.#unused++;
    assert(slot < SLOTS, "a commit has a slot that a start reads");
    const remembered = this.#remember(commit.id, commit.members, slot, commit);
    this.#save(remembered);
    return remembered;
  }

  /** `commit`: null if it was settled before the start. */
  #remember(id: CommitId, members: number, slot: number, commit: Commit | null): Remembered {
    const bytes = commit?.bytes ?? null;
    const losses = commit?.losses ?? [];
    const stage = commit === null ? "settled" : "held";
    const answer = commit?.answer;
    const remembered: Remembered = { id, members, slot, bytes, answer, losses, token: 0, stage, verdict: null };
    this.#commits.set(nameOf(id), remembered);
    this.#bytes += sizeOf(remembered);
    this.see(id);
    return remembered;
  }

  #save(remembered: Remembered): void {
    const { context, store, batches, records } = this.#host;
    const { id, members, slot, bytes } = remembered;
    const isLarge = bytes !== null && bytes.length >= store.facts.largeValueBytes;
    if (isLarge) records.submit(); // other keys must not wait for it (D14)
    const { coordinator, incarnation, sequence } = id;
    const fields = { lossAll: context.lossAll, coordinator, incarnation, sequence, members };
    this.#slots.put(SLOT_KEYS[slot] as Key, fields, bytes ?? undefined);
    remembered.token = batches.nextToken;
    records.onOwnRecord(bytes?.length ?? 0, true);
    if (isLarge) records.submit();
    else records.submitIfLarge();
  }

  /** From now on the replica begins no hold of this commit. Calls `done` when `saveClosed` has made that durable. */
  close(id: CommitId, done: () => void): void {
    const marks = this.#marksOf(id.coordinator);
    this.see(id);
    if (isAfter(id, marks.closed)) {
      marks.closed = id;
      marks.isUnsaved = true;
    }
    this.#closing.push({ coordinator: id.coordinator, done });
  }

  /** One record of marks serves all inquiries of a turn. Thousands of them in one batch would not fit into a run (D6). */
  saveClosed(): void {
    for (const { coordinator, done } of this.#closing.splice(0)) {
      const marks = this.#marksOf(coordinator);
      if (marks.isUnsaved) this.#saveMarks(coordinator, true);
      this.whenDurable(marks.token, done);
    }
  }

  #saveMarks(coordinator: ReplicaId, isAwaited: boolean): void {
    const { context, batches, records } = this.#host;
    const marks = this.#marksOf(coordinator);
    const { closed, settled } = marks;
    this.#markRecords.put(this.#markKeys[coordinator] as Key, {
      lossAll: context.lossAll,
      ...{ closedIncarnation: closed.incarnation, closedSequence: closed.sequence },
      ...{ settledIncarnation: settled.incarnation, settledSequence: settled.sequence },
    });
    marks.isUnsaved = false;
    marks.token = batches.nextToken;
    records.onOwnRecord(0, isAwaited);
  }

  whenDurable(token: number, then: () => void): void {
    if (this.#host.batches.hasEnded(token)) then();
    else this.#saves.add(token, then);
  }

  onDurable(token: number): void {
    this.#saves.end(token, token, "ok");
  }

  /** Writes a damaged record again from memory. Returns false if the key is none of the ledger. */
  rewrite(key: Key): boolean {
    const [slot, coordinator] = [SLOT_KEYS.indexOf(key), this.#markKeys.indexOf(key)];
    const remembered = [...this.#commits.values()].find((one) => one.slot === slot);
    if (remembered !== undefined) {
      this.#slots.damaged.add(key);
      this.#save(remembered);
    } else if (coordinator >= 0) {
      this.#markRecords.damaged.add(key);
      this.#saveMarks(coordinator, true);
    }
    return remembered !== undefined || coordinator >= 0;
  }

  /** True while `advance` has something to write. */
  get hasWork(): boolean {
    const isBehind = this.#marks.some(({ seen, settled }) => isAfter(seen, settled));
    return isBehind || this.#outdated.length > 0 || this.#markRecords.damaged.size > 0;
  }

  /** Called periodically. `waiting`: the commits that the replica may still begin to hold. */
  advance(waiting: readonly CommitId[]): void {
    for (const slot of this.#outdated.splice(0)) {
      this.#slots.drop(SLOT_KEYS[slot] as Key);
      this.#host.records.onOwnRecord(0, false);
      this.#empty.push(slot);
    }
    for (const key of this.#markRecords.damaged) this.#saveMarks(this.#markKeys.indexOf(key), false);
    const saved = this.settledNow(waiting).map((limit, coordinator) => this.#raise(coordinator, limit));
    if (saved.every((serial) => serial === NO_SERIAL)) {
      this.#askPeers();
      return;
    }
    this.whenDurable(this.#host.batches.nextToken, () => {
      const { self, peerOrder } = this.#host.context;
      this.#onSettled(saved);
      this.#takeReport(self, saved);
      this.#forgetFinished();
      for (const peer of peerOrder) this.report(peer, false);
    });
  }

  /** `marks`: by coordinator, what has become durable. */
  #onSettled(marks: readonly Serial[]): void {
    for (const remembered of this.#commits.values()) {
      const isCovered = !isAfter(remembered.id, marks[remembered.id.coordinator] ?? NO_SERIAL);
      if (isCovered && remembered.stage !== "settled") enterStage(remembered, "settled");
    }
  }

  /** True if the peer may have voted for a commit before this loss, and the replica can still come to ask about it (J7). */
  predates(peer: ReplicaId, loss: number): boolean {
    if (loss === 0) return false;
    for (const remembered of this.#commits.values()) {
      const isEarlier = hasVote(remembered.members, peer) && (remembered.losses[peer] ?? 0) < loss;
      if (isEarlier && this.mayBeHeld(remembered)) return true;
    }
    return false;
  }

  /** Now, or after a restart. */
  mayBeHeld({ stage }: Staged): boolean {
    return stage !== "settled";
  }

  /** Returns `limit` if it has entered the open batch. */
  #raise(coordinator: ReplicaId, limit: Serial): Serial {
    const marks = this.#marksOf(coordinator);
    if (!isAfter(limit, marks.settled)) return NO_SERIAL;
    marks.settled = limit;
    marks.closed = later(marks.closed, limit);
    this.#saveMarks(coordinator, false);
    return limit;
  }

  /** By coordinator, up to where all commits have ended here. */
  settledNow(waiting: readonly CommitId[]): Serial[] {
    const limits = this.#marks.map(({ seen }) => seen);
    const stopAt = (id: CommitId): void => {
      const before = { incarnation: id.incarnation, sequence: id.sequence - 1 };
      if (isAfter(limits[id.coordinator] ?? NO_SERIAL, before)) limits[id.coordinator] = before;
    };
    for (const remembered of this.#commits.values()) if (!hasEnded(remembered)) stopAt(remembered.id);
    for (const id of waiting) stopAt(id);
    return limits;
  }

  /** A report may have been lost, a member may never have heard of a commit, and only a third replica may reach it. */
  #askPeers(): void {
    if (this.#commits.size > 0) for (const peer of this.#host.context.peerOrder) this.report(peer, true);
  }

  report(peer: ReplicaId, asks: boolean): void {
    this.#host.send(peer, { type: "settled", reports: this.#reports, asks });
  }

  /** For its own marks, a replica trusts only its disk. */
  onReports(reports: readonly (readonly Serial[])[]): void {
    for (const [replica, through] of reports.entries()) {
      if (replica !== this.#host.context.self) this.#takeReport(replica, through);
      for (const [coordinator, serial] of through.entries()) this.see({ coordinator, ...serial });
    }
    this.#forgetFinished();
  }

  #takeReport(replica: ReplicaId, through: readonly Serial[]): void {
    this.#reports[replica] = through.map((serial, coordinator) => later(this.#reportOf(replica, coordinator), serial));
  }

  #forgetFinished(): void {
    for (const remembered of [...this.#commits.values()]) {
      const { id, members, slot } = remembered;
      if (isAfter(id, this.finishedThrough(id.coordinator, members))) continue;
      enterStage(remembered, "finished");
      this.#commits.delete(nameOf(id));
      this.#bytes -= sizeOf(remembered);
      this.#outdated.push(slot);
    }
  }

  #reportOf(replica: ReplicaId, coordinator: ReplicaId): Serial {
    return this.#reports[replica]?.[coordinator] ?? NO_SERIAL;
  }

  /** Up to here, all of `members` have settled the coordinator's commits. Nobody needs the verdicts of those that only they got. */
  finishedThrough(coordinator: ReplicaId, members: number): Serial {
    let least = this.#reportOf(coordinator, coordinator);
    for (let replica = 0; replica < this.#reports.length; replica++) {
      const report = this.#reportOf(replica, coordinator);
      if (hasVote(members, replica) && isAfter(least, report)) least = report;
    }
    return least;
  }
}
