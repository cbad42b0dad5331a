/** What reads see: the present state of the store, or its state at one moment. Ranges work on any view. */
import { type Key, rawKey } from "../base/key.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import type { KeySpan, Page, PageFilter } from "../storage/native/ordered-pages.ts";
import { EXPIRING_CLASS, type Expiry, expiryOf } from "./expiry.ts";
import { type Earlier, stateAt } from "./history.ts";
import { readRecord, stateOf } from "./reads.ts";
import { storedExpiry } from "./stored-expiries.ts";
import { entriesIn, overlay } from "../storage/sorted-keys.ts";
import { JOURNAL_CLASS, isJournalKey, MAX_KEY_BYTES } from "./values.ts";
import type { Writer } from "./writer.ts";
import { SpilledValue } from "./spill.ts";
import { nextTurn } from "../storage/real-timers.ts";

export interface View {
  /** Throws if the view or its store has ended. */
  check(): void;
  /** What `page` has to wait for, or null. */
  prepare(): Promise<unknown> | null;
  page(span: KeySpan, limit: number, withValues: boolean): Page;
  get(key: Key): Promise<Uint8Array | null>;
}

/** Keys that are put in order between two turns of the event loop. */
const ORDERED_PER_STEP = 4096;

/** The commits that the engine is applying. Reads of their keys wait, so that they see all of a commit. */
interface Committing {
  /** With their earlier expiries. Reads that cannot wait get those, until `isApplied`. */
  readonly keys: ReadonlyMap<Key, Expiry>;
  readonly isApplied: () => boolean;
  readonly done: Promise<void>;
}

export class PresentView implements View {
  readonly writer: Writer;
  committing: Committing | null = null;
  #ordering: Promise<void> | null = null;
  #isOrdered = false;
  #resting: Promise<void> | null = null;

  constructor(writer: Writer) {
    this.writer = writer;
  }

  check(): void {
    this.writer.turn.check();
  }

  /** Builds the ordered index. Null: it exists. */
  order(): Promise<void> | null {
    return this.#isOrdered ? null : (this.#ordering ??= this.writer.turn.keepOpen(() => this.#buildOrder()));
  }

  async #buildOrder(): Promise<void> {
    while (!this.writer.store.buildOrder(ORDERED_PER_STEP)) await nextTurn();
    this.#isOrdered = true;
  }

  prepare(): Promise<unknown> | null {
    return this.whenAllWhole(this.order());
  }

  /** Resolves after `first`, when no batch or commit is writing any key. Null: there is nothing to wait for. */
  whenAllWhole(first: Promise<void> | null = null): Promise<void> | null {
    const { turn } = this.writer;
    const waiting = first ?? this.committing?.done ?? null;
    return turn.isolation.isEmpty || turn.hasEnded ? waiting : this.#restAfter(waiting);
  }

  async #restAfter(waiting: Promise<void> | null): Promise<void> {
    await this.writer.turn.keepOpen(async () => {
      await waiting;
      await this.#rest();
    });
    await this.committing?.done;
  }

  /**
   * Resolves when no write is under way, and lets none begin in that turn. Waiting for one batch would not do, because
   * the next one may have the same keys.
   */
  #rest(): Promise<void> {
    const { gate, turn } = this.writer;
    return (this.#resting ??= new Promise((resolve) => {
      void gate.exclusive(async () => {
        await turn.settled();
        this.#resting = null;
        resolve();
        await nextTurn();
      });
    }));
  }

  page(span: KeySpan, limit: number, withValues: boolean, nowMs?: number): Page {
    const isShown: PageFilter = (bytes, headerClass) => {
      if (headerClass !== EXPIRING_CLASS && headerClass !== JOURNAL_CLASS) return true;
      const key = rawKey(bytes.toString("latin1"));
      const state = stateOf(this.writer.store, key);
      return (
        !isJournalKey(key) && state !== null && (state === "corrupt" || expiryOf(state.header) > (nowMs ?? Date.now()))
      );
    };
    return this.writer.store.range(span, limit, withValues, isShown);
  }

  /** As KvStore.peek. */
  peek(key: Key): Uint8Array | null | undefined {
    const { store, mayExpire } = this.writer;
    if (key.length > MAX_KEY_BYTES) return null;
    if (this.#isWriting(key)) return undefined;
    const found = mayExpire ? stateOf(store, key) : store.newest(key);
    if (found === "corrupt") throw statusError("corrupt");
    if (found === "on-disk") return undefined;
    if (found === null || found instanceof Uint8Array) return found;
    return expiryOf(found.header) > Date.now() ? (found.value ?? undefined) : null;
  }

  get(key: Key): Promise<Uint8Array | null> {
    return this.writer.turn.keepOpen(() => this.whenWhole(key, () => this.read(key, Date.now())));
  }

  #isWriting(key: Key): boolean {
    return this.committing?.keys.has(key) === true || this.writer.turn.isolation.has(key);
  }

  /** Calls `read` when no batch or commit is writing the key. The caller keeps the store open. */
  async whenWhole<T>(key: Key, read: () => Promise<T>): Promise<T> {
    if (this.#isWriting(key)) await this.#written(key);
    const result = await read();
    // A read from the disk can end with the value of a batch that has begun meanwhile.
    if (this.#isWriting(key)) await this.#written(key);
    return result;
  }

  async #written(key: Key): Promise<void> {
    if (this.writer.turn.isolation.has(key)) await this.#rest();
    if (this.committing?.keys.has(key) === true) await this.committing.done;
  }

  async read(key: Key, nowMs: number): Promise<Uint8Array | null> {
    const { store, turn } = this.writer;
    const record = key.length > MAX_KEY_BYTES ? null : await readRecord(store, turn, key, "newest");
    return record !== null && expiryOf(record.header) > nowMs ? record.value : null;
  }

  /** Null: the key is absent. */
  expiresAt(key: Key, nowMs: number): number | null {
    const { store, turn } = this.writer;
    if (key.length > MAX_KEY_BYTES) return null;
    const earlier = this.committing?.isApplied() === false ? this.committing.keys.get(key) : undefined;
    const expiry = earlier ?? turn.isolation.reportedExpiry(key) ?? storedExpiry(store, key);
    if (expiry === "corrupt") throw statusError("corrupt");
    return expiry > nowMs ? expiry : null;
  }
}

/** The store at one moment: the present, with the earlier states of the keys that were written since. */
export class MomentView implements View {
  readonly #present: PresentView;
  #opening: Promise<void> | null = null;
  /** 0 until the moment has come. */
  #moment = 0;
  #nowMs = 0;
  #isClosed = false;

  /** "now": the caller has the gate, and no write is under way. */
  constructor(present: PresentView, when: "now" | "at-rest") {
    this.#present = present;
    const { gate, history } = present.writer;
    const opening = new Promise<void>((resolve) => {
      const open = (): void => {
        if (!this.#isClosed) this.#moment = history.open();
        this.#nowMs = Date.now();
        // At rest, a commit is unfinished only if the disk has failed in the middle of it.
        this.#opening = present.committing?.done ?? null;
        resolve();
      };
      if (when === "now") open();
      else gate.atRest(open);
    });
    if (this.#moment === 0) this.#opening = opening;
  }

  close(): void {
    if (!this.#isClosed) this.#present.writer.history.close(this.#moment);
    this.#isClosed = true;
  }

  check(): void {
    const { history, turn } = this.#present.writer;
    if (turn.hasEnded) throw statusError("closed");
    if (this.#isClosed) throw new StoreError("closed", "the snapshot or transaction has ended");
    if (this.#moment === 0 || history.isOpen(this.#moment)) return;
    const text = `more than ${history.maxBytes} bytes of values were replaced since the snapshot or transaction began`;
    throw new StoreError("snapshot-too-old", `${text}; begin a new one, or raise \`maxSnapshotMemory\``);
  }

  async #opened(): Promise<void> {
    while (this.#opening !== null) await this.#opening;
  }

  prepare(): Promise<unknown> | null {
    const ordering = this.#present.order();
    return this.#opening === null ? ordering : Promise.all([ordering, this.#opened()]);
  }

  page(span: KeySpan, limit: number, withValues: boolean): Page {
    const page = this.#present.page(span, limit, withValues, this.#nowMs);
    if (this.#present.writer.history.isPresent(this.#moment)) return page;
    return overlay(page, span, limit, this.#present.writer.history.states, (states) => {
      const state = stateAt(states, this.#moment);
      return state === undefined ? undefined : this.#exists(state);
    });
  }

  #exists({ value, expiresAtMs }: Earlier): boolean {
    return value !== null && expiresAtMs > this.#nowMs;
  }

  #earlier(key: Key): Earlier | undefined {
    this.check();
    return stateAt(this.#present.writer.history.states.get(key), this.#moment);
  }

  get(key: Key): Promise<Uint8Array | null> {
    this.check();
    return this.#present.writer.turn.keepOpen(async () => {
      await this.#opened();
      let earlier = this.#earlier(key);
      if (earlier === undefined) {
        const reading = this.#present.read(key, this.#nowMs);
        await Promise.allSettled([reading]);
        earlier = this.#earlier(key); // the key may have been written during the read
        if (earlier === undefined) return reading;
      }
      const value = this.#exists(earlier) ? await earlier.value : null;
      if (value instanceof StoreError) throw value;
      return value instanceof SpilledValue ? value.read() : (value?.slice() ?? null);
    });
  }

  async expiresAt(key: Key): Promise<number | null> {
    await this.#opened();
    const earlier = this.#earlier(key);
    if (earlier === undefined) return this.#present.expiresAt(key, this.#nowMs);
    if (earlier.value instanceof StoreError) throw earlier.value;
    return this.#exists(earlier) ? earlier.expiresAtMs : null;
  }

  /** True unless it is certain that none of these keys was written since the moment. */
  hasChanged(keys: Iterable<Key>, spans: readonly KeySpan[]): boolean {
    const { history } = this.#present.writer;
    if (!history.isOpen(this.#moment)) return true;
    if (history.isPresent(this.#moment)) return false;
    const isLater = (states?: readonly Earlier[]): boolean => (states?.at(-1)?.moment ?? 0) >= this.#moment;
    for (const key of keys) if (isLater(history.states.get(key))) return true;
    for (const span of spans) {
      for (const [, states] of entriesIn(history.states, span)) if (isLater(states)) return true;
    }
    return false;
  }
}
