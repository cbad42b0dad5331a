// A KeyService in memory for tests of the server. It evaluates writes in the order of arrival, reads at a random moment
// before their answer, and answers in random order, so the order that a client sees is made by the server. Tests can
// force outcomes.
import { NUMBERS } from "../../src/node/index.ts";
import { noFindings, type PassFindings } from "../../src/replica/repair/findings.ts";
import { Random } from "../../src/base/random.ts";
import { SLOTS, slotOfName } from "../../src/base/hash-slot.ts";
import { databaseOf, isUserKey, type Key } from "../../src/base/key.ts";
import type { ChangeListener, ReplySink } from "../../src/values/keys.ts";
import type { GroupStats, KeyService, NodeStats, Now, PLogView } from "../../src/replica/service.ts";
import { NO_BALLOT, ordinaryBallot } from "../../src/paxos/ballot.ts";
import type { Executor } from "../../src/executor/executor.ts";
import type { PageStore } from "../../src/executor/loads.ts";
import { CompletedRead } from "../../src/executor/transactions/intents/reads.ts";
import type { Transactions } from "../../src/executor/transactions/transactions.ts";
import { STRUCTURE } from "../../src/replica/loop/change-details.ts";
import { EntryDraft } from "../../src/values/draft.ts";
import { NO_FIELDS, type TransactionFields } from "../../src/values/transaction-fields.ts";
import type { NodeFlushes } from "../../src/executor/flushes/node-flushes.ts";
import { naiveFlushes } from "./naive/flushes.ts";
import { clock, naiveExecutor, type NaiveSettings } from "./naive/executor.ts";
import type { AnyOperation, LiveValue, Operation, ReadOutcome, WriteOutcome } from "../../src/values/operation.ts";
import { PROTOCOL_VERSION } from "../../src/base/levels.ts";
import { GroupNames } from "../../src/replica/group-names.ts";
import { MemoryNames } from "../../src/sim/store/memory-names.ts";
import { HEADER_BYTES } from "../../src/storage/store.ts";
import { Health } from "../../src/base/health.ts";
import { Budget } from "../../src/base/budget.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import { ListNotes } from "../../src/replica/gate/list-notes.ts";

const EMPTY = new Uint8Array(0);
/** Every number of the statistics. */
const ZEROS = Object.fromEntries(NUMBERS.map(({ row }) => [row, 0])) as Record<(typeof NUMBERS)[number]["row"], number>;

interface Stored extends LiveValue {
  readonly position: number;
  readonly fields: TransactionFields;
}

const NEW_KEY: Stored = {
  exists: false,
  kind: "string",
  value: EMPTY,
  version: 0,
  expiryMs: 0,
  position: 0,
  fields: NO_FIELDS,
};

export class NaiveService implements KeyService {
  readonly health = new Health("n1", new SystemClock());
  readonly budget = new Budget(new SystemClock());
  readonly leastWriteUs = 0;
  readonly hasAwaitedSpace = false;
  readonly refusalOfInput = (): null => null;
  readonly clusterLevel = PROTOCOL_VERSION;
  servesAllKeys = true;
  readonly isJoined = true;
  isCutOff = false;
  holds = (): boolean => true;
  readonly #values = new Map<Key, Stored>();
  readonly #random: Random;
  readonly #jobs: (() => void)[] = [];
  #scheduled = false;
  /** While true, no operation is answered. */
  held = false;
  writes = 0;
  reads = 0;
  /** Operations without an answer. */
  pending = 0;
  maxPending = 0;
  /** The outcome of a write; undefined = evaluate it. */
  forceWrite: (key: Key, operation: AnyOperation) => WriteOutcome | undefined = () => undefined;
  forceRead: (key: Key) => ReadOutcome | undefined = () => undefined;
  state: NodeStats["state"] = "serving";
  readonly protocolVersion = PROTOCOL_VERSION;
  /** Why no deadline can be counted from now. */
  clockRefusal: string | null = null;

  readonly executor: Executor;
  readonly pages: PageStore;
  readonly commits: Transactions;
  readonly flushes: NodeFlushes;
  readonly storedPages: Map<Key, Uint8Array>;
  /** Writes that wait for the end of an intent. */
  readonly #blocked: (() => void)[] = [];

  constructor(seed = 1, settings?: NaiveSettings) {
    this.#random = new Random(seed);
    const { executor, commits, pages, storedPages } = naiveExecutor(
      {
        read: (key, _how, done) => this.#read(key, done),
        write: (key, operation, done) => {
          this.#write(key, operation, done);
          for (const retry of this.#blocked.splice(0)) retry();
        },
      },
      settings,
    );
    this.executor = executor;
    this.pages = pages;
    this.commits = commits;
    this.storedPages = storedPages;
    this.flushes = naiveFlushes(this, clock);
  }

  get highestPosition(): number {
    return [...this.#values.values()].reduce((highest, { position }) => Math.max(highest, position), 0);
  }

  hasKeysIn(database: number): boolean {
    return [...this.#values].some(([key, { exists }]) => exists && isUserKey(key) && databaseOf(key) === database);
  }

  clear(database: number, horizon: number): void {
    for (const key of this.#values.keys())
      if (isUserKey(key) && databaseOf(key) === database) this.#values.set(key, { ...NEW_KEY, position: horizon });
  }

  earliestMs(): number {
    return Date.now();
  }

  now(): Now {
    return { wallMs: Date.now(), refusal: this.clockRefusal };
  }

  write(key: Key, operation: Operation, sink: ReplySink, tag: number): void {
    if (this.#draft(key).blocksWrites()) this.#blocked.push(() => this.write(key, operation, sink, tag));
    else this.#write(key, operation, (outcome) => sink.onWrite(tag, outcome));
  }

  #write(key: Key, operation: AnyOperation, done: (outcome: WriteOutcome) => void): void {
    this.writes++;
    const outcome = this.forceWrite(key, operation) ?? this.#apply(key, operation);
    this.#later(() => done(outcome));
  }

  read(key: Key, sink: ReplySink, tag: number): void {
    this.#read(key, (outcome) => new CompletedRead(this.commits.reads, key, sink).onRead(tag, outcome));
  }

  #read(key: Key, done: (outcome: ReadOutcome) => void): void {
    this.reads++;
    const early = this.#random.chance(0.5) ? this.#look(key) : null;
    this.#later(() => done(early ?? this.#look(key)));
  }

  inspect(key: Key, done: (views: readonly PLogView[]) => void): void {
    const chosenIndex = this.#values.get(key)?.position ?? 0;
    this.#later(() => {
      const view = { nodeId: "n1", answered: true, votes: true, chosenIndex, leader: 0 };
      done([
        { ...view, replica: 0, accepted: NO_BALLOT },
        { ...view, replica: 1, nodeId: "n2", accepted: ordinaryBallot(3, 1, 7) },
        { ...view, replica: 2, nodeId: "n3", answered: false, accepted: NO_BALLOT },
      ]);
    });
  }

  /** The argument of the latest `setLearner`. */
  isLearner = false;

  setLearner(on: boolean, done: () => void): void {
    this.isLearner = on;
    queueMicrotask(done);
  }

  acceptLoss(): boolean {
    return false;
  }

  verifyNow(done: (found: Readonly<PassFindings>, isWhole: boolean) => void): void {
    queueMicrotask(() => done({ ...noFindings(), buckets: 65_536 }, true));
  }

  #listener: ChangeListener | null = null;

  listen(listener: ChangeListener | null): void {
    this.#listener = listener;
  }

  isReachable(nodeId: string): boolean {
    return nodeId === "n1";
  }

  groupStats(): readonly GroupStats[] {
    return [{ group: 0, stats: this.stats() }];
  }

  stats(): NodeStats {
    const { state, writes, reads } = this;
    return {
      ...ZEROS,
      hasCompared: true,
      repairProgress: null,
      lacksKeys: false,
      lacksSlots: false,
      nodeId: "n1",
      clusterId: "test",
      protocolVersion: this.protocolVersion,
      incarnation: 1,
      storageId: "0123456789abcdef0123456789abcdef",
      state,
      mode: this.isLearner ? "learner-by-order" : "voter",
      waitingFor: state === "waiting" ? ["n2"] : [],
      lossOpen: false,
      memoryLevel: "plenty",
      memoryLimitBytes: Infinity,
      restoring: false,
      lossReason: "",
      deadKeysProblem: "",
      unfenced: [],
      peers: [
        {
          replica: 0,
          nodeId: "n1",
          state: "self",
          detail: "",
          incarnation: 1,
          rttUs: 0,
          isSlow: false,
          isBehind: false,
          role: "voter",
        },
      ],
      isCutOff: false,
      writes,
      reads,
      sweepBucketsDone: 65_536,
      sweepSinceTicks: -1,
      sweepFound: noFindings(),
      spaceLevel: "plenty",
      secondsToFull: Number.POSITIVE_INFINITY,
    };
  }

  countKeys(): number {
    let count = 0;
    for (const stored of this.#values.values()) if (stored.exists) count++;
    return count;
  }

  countBySlot(database: number, onlyExpiring?: boolean): Uint32Array {
    const counts = new Uint32Array(SLOTS);
    for (const [key, { exists, expiryMs }] of this.#values) {
      if (onlyExpiring === true && expiryMs === 0) continue;
      if (exists && databaseOf(key) === database) counts[slotOfName(key)] = (counts[slotOfName(key)] ?? 0) + 1;
    }
    return counts;
  }

  #onRecord: ((key: Key) => void) | null = null;
  readonly #notes = new ListNotes({
    context: { tick: 0, incarnation: 1 },
    stateOf: () => "",
    submit: () => () => true,
    listen: (onRecord) => (this.#onRecord = onRecord),
  });

  /** Its records are undecided, so that lists read each key. */
  groupNames(): GroupNames {
    const records = [{ position: 1, current: new Uint8Array(HEADER_BYTES), corrupt: false }];
    const held = [...this.#values].filter(([, { exists, fields }]) => exists || fields.intents.length > 0);
    const names = new MemoryNames(() => held.map(([key]) => [key, records]));
    const slots = { isOn: false, isOpenIn: () => true };
    return new GroupNames({
      names,
      slots,
      wallMs: Date.now(),
      notes: this.#notes,
      hasAllVotes: true,
      isConfirmed: true,
    });
  }

  groupKeys: KeyService["groupKeys"] = () => null;

  /** Answers everything that was held back. */
  release(): void {
    this.held = false;
    this.#schedule();
  }

  #draft(key: Key): EntryDraft {
    const stored = this.#values.get(key) ?? NEW_KEY;
    const draft = new EntryDraft(stored, stored.fields, Date.now());
    if (draft.isExpired()) draft.expire();
    return draft;
  }

  #apply(key: Key, operation: AnyOperation): WriteOutcome {
    this.#onRecord?.(key);
    const before = this.#values.get(key) ?? NEW_KEY;
    const draft = this.#draft(key);
    const expired = before.exists && !draft.live.exists;
    const evaluation = draft.apply(operation);
    const { result } = evaluation;
    const { exists, kind, value, version } = draft.live;
    if (!evaluation.applied) return { status: "failed", reason: evaluation.reason, version, result };
    const position = before.position + 1;
    // The value is a view of received bytes: copy it, as an entry does.
    this.#values.set(key, { ...draft.live, value: new Uint8Array(value), position, fields: draft.lastingFields() });
    if (version !== before.version) {
      this.executor.onChange(key, version, exists);
      this.#listener?.(key, version, exists, expired, kind === "string" ? 0 : STRUCTURE);
    }
    return { status: "ok", position, version, result };
  }

  #look(key: Key): ReadOutcome {
    const { live, fields: transactions } = this.#draft(key);
    const { exists: found, kind, value, version: stamp, expiryMs } = live;
    const { position } = this.#values.get(key) ?? NEW_KEY;
    const version = found ? stamp : 0;
    return (
      this.forceRead(key) ?? { status: "ok", found, kind, value, version, stamp, expiryMs, position, transactions }
    );
  }

  #later(job: () => void): void {
    this.pending++;
    this.maxPending = Math.max(this.maxPending, this.pending);
    this.#jobs.push(job);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.held) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#answerSome();
    });
  }

  /** Sends some of the pending answers, in random order, and the others later. */
  #answerSome(): void {
    if (this.held) return;
    let count = 1 + this.#random.below(this.#jobs.length + 1);
    while (count-- > 0 && this.#jobs.length > 0) {
      const position = this.#random.below(this.#jobs.length);
      const [job] = this.#jobs.splice(position, 1);
      this.pending--;
      job?.();
    }
    if (this.#jobs.length > 0) this.#schedule();
  }
}
