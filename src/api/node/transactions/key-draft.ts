/**
 * One key during one run of a transaction's function: its state at the first use, and the changes on top of it. Nothing
 * leaves the node before the commit, which repeats the changes if the key still has that state. An unconditional `set` needs no
 * state, so it loads the key only if a later call needs it.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { PlogError } from "../../../base/plog-error.ts";
import { MAX_CALL_BYTES, tooManyBytes } from "../../../executor/limits.ts";
import type { LoadedPage } from "../../../executor/pages/pages.ts";
import type { Loaded } from "../../../executor/transactions/commits.ts";
import { Workspace } from "../../../executor/workspace.ts";
import { type KeyState, shownKind } from "../../../values/content.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { decodePage, type Page, PAGE_MISS } from "../../../values/structures/tree.ts";
import { PLAIN_BYTES } from "../../../values/structures/tree-split.ts";
import { KEEP_EXPIRY, NO_EXPIRY } from "../../../values/operation.ts";
import type { Expiry } from "../../calls/arguments.ts";
import type { CheckedBatch } from "../../calls/batch.ts";
import { putOf, renew } from "../../../values/write-batch.ts";
import { thrownError } from "../../errors.ts";
import type { ExecutorCalls } from "../calls.ts";
import type { Step } from "../../calls/structures/common.ts";

type KeyStep<Result = unknown> = (keyspace: Keyspace) => Result;

/** What all keys of a run share. */
export interface RunState {
  readonly calls: ExecutorCalls;
  loadedBytes: number;
  /** A load has failed. The run cannot commit, even if its function catches the error. */
  failure: unknown;
}

/** Throws a LimitError beyond the limit of a run. */
export function countLoaded(run: RunState, bytes: number): void {
  run.loadedBytes += bytes;
  if (run.loadedBytes > MAX_CALL_BYTES) throw tooManyBytes();
}

export function failRun(run: RunState, error: unknown): never {
  run.failure ??= thrownError(error, "not-applied");
  throw run.failure;
}

function putStep(key: Key, value: Uint8Array, expiry: Expiry): Step<Keyspace, unknown> {
  return (keyspace, nowMs) => keyspace.apply(key, putOf(value, expiry(nowMs)));
}

export class KeyDraft {
  readonly key: Key;
  /** Null until it is loaded. */
  base: KeyState | null = null;
  /** A write was called, which may not have run yet. */
  mayChange = false;
  #isChanged = false;
  /** The value after changes that only set a short string. Null: they delete one. Undefined: there are other changes. */
  #plain: Uint8Array | null | undefined;
  /** It follows the changes, and no step has needed it yet. */
  #put: { readonly value: Uint8Array; readonly expiry: Expiry } | null = null;
  readonly #run: RunState;
  readonly #pages = new Map<Key, Page>();
  #workspace: Workspace | null = null;
  /** They lead from the base to the present value, and do not depend on the time. */
  #changes: KeyStep[] = [];
  #setsString = false;
  #expiryMs = 0;
  /** The expiry was given as a duration at this time. The commit counts it again from its own. */
  #durationSinceMs: number | undefined;
  /** The number of steps that have not ended, and the last of them. */
  #unfinished = 0;
  #last: Promise<unknown> | null = null;

  constructor(key: Key, run: RunState) {
    this.key = key;
    this.#run = run;
  }

  /** Before the changes; 0 = absent. The stamp of a present key is its version (C1). */
  get version(): number {
    return this.base?.content ? this.base.stamp : 0;
  }

  /** Before or after the changes. */
  get hasHeldString(): boolean {
    const before = this.base?.content;
    return (!!before && shownKind(before.kind) === "string") || this.#setsString || this.#put !== null;
  }

  get isWritten(): boolean {
    return this.#isChanged || this.#put !== null;
  }

  /** The commit only sets a short string, or deletes one. */
  get isPlain(): boolean {
    if (this.#put === null) return this.#plain !== undefined;
    return this.#put.value.length <= PLAIN_BYTES && (this.base?.content?.kind ?? "string") === "string";
  }

  /** An unconditional `set`. */
  put(value: Uint8Array, expiry: Expiry): Promise<unknown> {
    const keepsExpiry = expiry.ttlMs === undefined && expiry(() => 0) === KEEP_EXPIRY;
    if (this.#unfinished > 0 || (keepsExpiry && this.#isChanged)) return this.step(putStep(this.key, value, expiry));
    this.#put = { value, expiry: keepsExpiry ? (this.#put?.expiry ?? expiry) : expiry };
    return Promise.resolve();
  }

  /** Adds its changes to a commit. False: they are no data, so the commit must call `repeatOn`. */
  addTo(commit: CheckedBatch): boolean {
    if (this.#put !== null) commit.addValue(this.key, this.#put.value, this.#put.expiry);
    else if (this.#plain === undefined) return false;
    else commit.addValue(this.key, this.#plain, this.#plain && this.#expiry());
    return true;
  }

  #expiry(): Expiry {
    const expiryMs = this.#expiryMs;
    const sinceMs = this.#durationSinceMs;
    if (sinceMs === undefined || expiryMs === NO_EXPIRY) return () => expiryMs;
    return Object.assign(() => expiryMs, { ttlMs: expiryMs - sinceMs });
  }

  /** Steps run in the order of their calls. */
  step<Result>(step: Step<Keyspace, Result>): Promise<Result> {
    const put = this.#put;
    if (put === null) return this.#enqueue(step);
    this.#put = null;
    // This write has already returned success to the function.
    this.#enqueue(putStep(this.key, put.value, put.expiry)).catch((error: unknown) => (this.#run.failure ??= error));
    return this.#enqueue(step);
  }

  #enqueue<Result>(step: Step<Keyspace, Result>): Promise<Result> {
    const run = (): Promise<Result> => this.#step(step);
    const before = this.#unfinished++ === 0 ? null : this.#last;
    const result = before === null ? run() : before.then(run, run);
    this.#last = result;
    return result;
  }

  repeatOn(keyspace: Keyspace): void {
    for (const change of this.#changes) {
      change(keyspace);
      keyspace.endCommand();
    }
    const lateMs = Math.max(0, keyspace.nowMs - (this.#durationSinceMs ?? Infinity));
    if (this.#isChanged) renew(keyspace, this.key, Math.min(Number.MAX_SAFE_INTEGER, this.#expiryMs + lateMs));
  }

  async #step<Result>(timed: Step<Keyspace, Result>): Promise<Result> {
    let atMs: number | undefined; // the commit repeats the step, and must get the same result
    const step: KeyStep<Result> = (keyspace) =>
      timed(keyspace, () => (atMs ??= Math.floor(this.#run.calls.host.nowMs())));
    try {
      if (this.base === null) {
        const loaded = await this.#loadKey();
        this.base ??= loaded; // the check of a range may have loaded it meanwhile
      }
      for (;;) {
        const workspace = (this.#workspace ??= this.#open(this.base));
        workspace.endCall();
        const expiryMs = workspace.expiryOf(this.key);
        try {
          const result = step(workspace);
          if (workspace.endCall().isChange) this.#note(step, workspace, expiryMs);
          if (workspace.expiryOf(this.key) !== expiryMs) this.#durationSinceMs = atMs;
          return result;
        } catch (error) {
          if (workspace.endCall().isChange) this.#workspace = null; // undoes half a step
          if (error !== PAGE_MISS) throw thrownError(error, "not-applied");
        }
        await this.#loadPages([...workspace.missedPages.keys()]).catch((error: unknown) => failRun(this.#run, error));
        workspace.missedPages.clear();
      }
    } finally {
      this.#unfinished--;
    }
  }

  /** Its clock stands at 0, so nothing expires before the commit. */
  #open(base: KeyState): Workspace {
    const [states, maxValueBytes] = [new Map([[this.key, base]]), this.#run.calls.host.maxValueBytes()];
    const input = { states, nowMs: 0, maxValueBytes, seed: 0, stopsAtMiss: false, recordsEvents: false };
    const workspace = new Workspace(input, { pages: this.#pages });
    this.repeatOn(workspace);
    return workspace;
  }

  #note(step: KeyStep, workspace: Workspace, expiryBeforeMs: number): void {
    const { key } = this;
    const kind = workspace.kindOf(key);
    this.#isChanged = true;
    this.#setsString = kind === "string";
    this.#expiryMs = workspace.expiryOf(key);
    this.#plain = undefined;
    const plain = kind === "string" ? workspace.parts(key).plain : null;
    // A long value that has only got another expiry time is not written again.
    if (plain !== null && plain.length > PLAIN_BYTES && plain === this.base?.content?.value) this.#changes = [];
    else if (kind === null || plain !== null) {
      const value = workspace.string(key);
      if ((value?.length ?? 0) <= PLAIN_BYTES && (this.base?.content?.kind ?? "string") === "string")
        this.#plain = value;
      this.#changes = [
        value === null ? (keyspace) => keyspace.delete(key) : (keyspace) => keyspace.setString(key, value),
      ];
    } else if (this.#expiryMs === expiryBeforeMs) this.#changes.push(step);
  }

  async #loadKey(): Promise<KeyState> {
    try {
      const [loaded] = await this.#run.calls.ask<readonly Loaded[]>(({ commits }, done) =>
        commits.load([this.key], "strong", done),
      );
      assert(loaded !== undefined, "each key has an answer");
      if (loaded.status === "refused") throw new PlogError(loaded.code, loaded.message, "not-applied");
      countLoaded(this.#run, loaded.content?.value.length ?? 0);
      return loaded;
    } catch (error) {
      return failRun(this.#run, error);
    }
  }

  async #loadPages(names: readonly Key[]): Promise<void> {
    const found = await this.#run.calls.ask<readonly LoadedPage[]>(({ pages }, done) =>
      pages.load(names, done, MAX_CALL_BYTES),
    );
    for (const [at, name] of names.entries()) {
      const page = found[at] ?? null;
      // If the key has changed since it was loaded, the transaction runs again and this error does not count (C17).
      if (page === null) throw new PlogError("CORRUPT", "a part of the structure is lost", "not-applied");
      if ("code" in page) throw new PlogError(page.code, page.message, "not-applied");
      countLoaded(this.#run, page.length);
      this.#pages.set(name, decodePage(page));
    }
  }
}
