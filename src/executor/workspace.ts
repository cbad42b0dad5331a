/**
 * The `Keyspace` of one run: copies of the loaded keys, and a record of what each call used, changed and missed. It
 * sends and stores nothing, so it also works in the thread for scripts.
 */
import { isWarmUpKey, type Key } from "../base/key.ts";
import { Random } from "../base/random.ts";
import { type Content, type KeyState, type ShownKind, shownKind, type StructureKind } from "../values/content.ts";
import { LimitError } from "../values/errors.ts";
import { evaluate } from "../values/evaluate.ts";
import type { Keyspace, TaskTarget } from "../values/keyspace.ts";
import { renews, NO_EXPIRY, type Step } from "../values/operation.ts";
import type { StepAnswer } from "../values/steps.ts";
import { type Page, PAGE_MISS, type PageSource, Tree, type TreeLimits } from "../values/structures/tree.ts";
import { Draft } from "./draft.ts";
import {
  type CallLimits,
  DEFAULT_CALL_LIMITS,
  MAX_BATCH_BYTES,
  MAX_RUN_KEYS,
  tooManyBytes,
  tooManyKeys,
  tooManyNames,
} from "./limits.ts";
import type { LoadedLists, MissedList } from "./lists/list-loads.ts";
import { RunLists } from "./lists/run-lists.ts";
import { isOverwrite } from "../paxos/outline.ts";
import { checkValueLength, DraftString, isString } from "./draft-string.ts";
import { RunTasks, type TaskInput } from "./tasks/run-tasks.ts";
import type { Task } from "../values/tasks/task.ts";
import { COPY_TREE } from "../values/tasks/copies.ts";
import { rootWithLength } from "../values/structures/paged-string.ts";
import { lowerPurpose, PURPOSE, type Purpose } from "../values/purpose.ts";

export const MAX_KEY_BYTES = 16 * 1024;
const MAX_WHOLE_MIB = 64;

/** What a run begins with. It is plain data, which can be sent to a thread. */
export interface RunInput {
  readonly states: ReadonlyMap<Key, KeyState>;
  readonly nowMs: number;
  readonly maxValueBytes: number;
  readonly callLimits?: CallLimits | undefined;
  /** The same in all runs of an attempt, so that a random choice does not miss other pages each time. */
  readonly seed: number;
  /** A key that was not loaded ends its call, as a missing page does. Otherwise its content is guessed (C8). */
  readonly stopsAtMiss: boolean;
  readonly recordsEvents: boolean;
  readonly lists?: LoadedLists | undefined;
  readonly tasks?: TaskInput;
}

export interface WorkspaceParts {
  readonly pages: PageSource;
  /** Without them, no string moves into pages. */
  readonly limits?: TreeLimits;
  /** Called once for each key or page that the run lacks. */
  readonly onMiss?: () => void;
  /** Called with the number of keys that the run has used, whenever it rises. */
  readonly onKeys?: (count: number) => void;
  /** What a missed key is taken for. Without it, such a key counts as absent. */
  readonly guesses?: { get(key: Key, nowMs: number): Content | null };
}

export type KeyEvent = readonly [key: Key, eventClass: string, event: string];

/** What a call did. */
export interface Footprint {
  readonly keys: readonly Key[];
  readonly isChange: boolean;
  /** The lowest one for which it has stored something. */
  readonly purpose: Purpose;
}

export class Workspace implements Keyspace {
  readonly nowMs: number;
  readonly maxValueBytes: number;
  readonly limits: CallLimits;
  readonly drafts = new Map<Key, Draft>();
  readonly missedKeys: Key[] = [];
  readonly guesses: (Content | null)[] = [];
  /** With their owners. */
  readonly missedPages = new Map<Key, Key>();
  readonly events: KeyEvent[] = [];
  readonly tasks: RunTasks;
  /** The run must be repeated, even if all guesses are right. */
  isVoid = false;
  /** A result may depend on stamps, and not only on contents. */
  usesStamps = false;
  hasTooManyKeys = false;
  /** The indexes of calls that have changed an undeclared key after another call had seen its new stamp. */
  readonly overtakers: number[] = [];
  readonly #input: RunInput;
  readonly #parts: WorkspaceParts;
  #lists: RunLists | null = null;
  #call = 0;
  #command = 0;
  #commandPurpose: Purpose = PURPOSE.adds;
  #callPurpose: Purpose = PURPOSE.removes;
  #isLooking = false;
  #hasLooked = false;
  #used: Draft[] = [];
  #pagesRead: Set<Key> | null = null;
  #random: Random | null = null;
  #nameBytes = 0;
  #readBytes = 0;
  #writtenBytes = 0;
  #heldBytes = 0;
  /** A call has seen their new stamps. A further change would get the same stamp. */
  #shown: Set<Key> | null = null;

  constructor(input: RunInput, parts: WorkspaceParts) {
    this.nowMs = input.nowMs;
    this.maxValueBytes = input.maxValueBytes;
    this.limits = input.callLimits ?? DEFAULT_CALL_LIMITS;
    this.#input = input;
    this.#parts = parts;
    this.tasks = new RunTasks(input.tasks);
  }

  /** `keys`: those that the next call has declared, if they are known. */
  takesCall(keys: readonly Key[] | undefined): boolean {
    const shown = this.#shown;
    if (shown !== null && (keys === undefined || keys.some((key) => shown.has(key)))) return false;
    return this.#heldBytes < MAX_BATCH_BYTES && this.drafts.size < MAX_RUN_KEYS;
  }

  endCall(): Footprint {
    let isChange = false;
    for (const draft of this.#used) {
      const isChanged = draft.revision !== draft.revisionBefore;
      if (isChanged && this.#shown?.has(draft.key) === true) this.overtakers.push(this.#call);
      if (draft.isStampShown && draft.revision > 0) (this.#shown ??= new Set()).add(draft.key);
      if (!isChanged) continue;
      isChange = true;
      draft.changedBy = this.#call;
    }
    const keys = this.#used.map(({ key }) => key);
    this.beginPart("any");
    this.#call++;
    this.endCommand();
    const purpose = this.#callPurpose;
    this.#callPurpose = PURPOSE.removes;
    this.#used = [];
    this.#pagesRead = null;
    this.#random = null;
    this.#heldBytes += this.#writtenBytes;
    this.#nameBytes = 0;
    this.#readBytes = 0;
    this.#writtenBytes = 0;
    return { keys, isChange, purpose };
  }

  endCommand(): void {
    this.#command++;
    this.#commandPurpose = PURPOSE.adds;
  }

  statePurpose(purpose: Purpose): void {
    this.#commandPurpose = purpose;
  }

  readonly #onAdded = (): void => {
    this.#callPurpose = lowerPurpose(this.#callPurpose, this.#commandPurpose);
  };

  beginPart(kind: "look" | "any"): void {
    this.tasks.work = 0;
    this.#isLooking = kind === "look";
    this.#hasLooked ||= this.#isLooking;
  }

  /** The keys that were only looked at (T23). Null if no part was a look. */
  looks(): ReadonlySet<Key> | null {
    if (!this.#hasLooked) return null;
    const keys = new Set<Key>();
    for (const { key, isNeeded, revision } of this.drafts.values()) if (!isNeeded && revision === 0) keys.add(key);
    return keys;
  }

  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  random(): number {
    this.#random ??= new Random(this.#input.seed + this.#call);
    return this.#random.next32() / 2 ** 32;
  }

  kindOf(key: Key): ShownKind | null {
    const { kind } = this.#use(key);
    return kind && shownKind(kind);
  }

  tree(key: Key, kind: StructureKind): Tree {
    return this.#use(key).openTree(kind, this.#pagesOf(key));
  }

  create(key: Key, kind: StructureKind): Tree {
    this.delete(key);
    return this.tree(key, kind);
  }

  string(key: Key): Uint8Array | null {
    const { kind, value } = this.#use(key);
    if (kind === null) return null;
    if (kind === "string") return value;
    const text = this.parts(key);
    if (text.length > MAX_WHOLE_MIB << 20)
      throw new LimitError(`this needs the whole string, and takes none of more than ${MAX_WHOLE_MIB} MiB`);
    return text.read(0, text.length);
  }

  countMade(bytes: number): void {
    this.#readBytes += bytes;
    if (this.#readBytes > this.limits.bytes) throw tooManyBytes(this.limits);
  }

  parts(key: Key): DraftString {
    return new DraftString(this, this.#use(key), this.#parts.limits);
  }

  isLong(elements: number): boolean {
    return this.tasks.isLong(elements);
  }

  readonly spend = (work: number): void => {
    if (!this.tasks.spend(work)) this.#miss();
  };

  perform<Input, Result>(
    { name }: Task<Input, Result>,
    input: Input,
    keys: readonly Key[],
    target?: TaskTarget,
  ): Result {
    const sources = keys.map((key) => {
      const { kind } = this.#use(key);
      return (kind === null || kind === "string" ? Tree.open(null, this.#parts.pages) : this.tree(key, kind)).image();
    });
    const draft = target && this.#use(target.key);
    if (this.#readBytes > this.limits.bytes) throw tooManyBytes(this.limits);
    // An order must rest on no guess, and its pages name the stamp of their owner (C15).
    if (this.isVoid || this.missedKeys.length > 0) this.#miss();
    const origin = draft?.base === undefined ? null : { owner: draft.key, base: draft.base.stamp };
    if (target !== undefined) this.#onAdded();
    const { result, written } =
      this.tasks.take(
        { name, input, sources, origin },
        [...new Set(keys.concat(draft?.key ?? []))],
        this.#callPurpose,
      ) ?? this.#miss();
    if (written !== null && target !== undefined) {
      draft?.adopt(target.kind, written, this.#pagesOf(target.key));
      this.usesStamps = true;
    }
    if (result instanceof Uint8Array) this.#readBytes += result.length;
    // The order has the name of this task.
    return result as Result;
  }

  setString(key: Key, value: Uint8Array): void {
    checkValueLength(value.length, this);
    this.#putString(this.#use(key), value, this.expiryOf(key));
  }

  apply(key: Key, step: Step): StepAnswer {
    const { size } = this.drafts;
    const draft = this.#use(key);
    const isFirst = this.drafts.size > size;
    draft.dropEmptyTree();
    const { kind, tree, expiryMs } = draft;
    const value = kind === "paged" && tree !== null ? rootWithLength(tree) : draft.value;
    const exists = kind !== null;
    const live = { exists, kind: kind ?? "string", value, version: versionOf(draft), expiryMs };
    if (step.kind === "read") return { kind: "read", live };
    const stated = this.#commandPurpose;
    if (renews(step) || step.kind === "persist") this.statePurpose(PURPOSE.tolerated);
    const mayNeedPages =
      kind === "paged" || ((step.kind === "append" || step.kind === "set-range" || renews(step)) && isString(draft));
    const evaluation = mayNeedPages ? this.parts(key).evaluate(step, live) : evaluate(step, live, this.nowMs);
    if (evaluation.applied) {
      const { next } = evaluation;
      if (!next.exists) draft.replace(null);
      else if (next.kind === "string") this.#putString(draft, next.value, next.expiryMs);
      else draft.setExpiry(next.expiryMs);
      if (isFirst && step.kind === "set") draft.isOverwritten = isOverwrite(step);
    }
    this.statePurpose(stated);
    const refusal = evaluation.applied ? null : evaluation.reason;
    return { kind: "write", refusal, result: evaluation.result, version: versionOf(draft) };
  }

  delete(key: Key): boolean {
    const draft = this.#use(key);
    const existed = draft.kind !== null;
    draft.replace(null);
    return existed;
  }

  expiryOf(key: Key): number {
    const draft = this.#use(key);
    return draft.kind === null ? NO_EXPIRY : draft.expiryMs;
  }

  setExpiry(key: Key, expiryMs: number): void {
    const draft = this.#use(key);
    if (draft.kind === null || draft.expiryMs === expiryMs) return;
    if (expiryMs !== NO_EXPIRY && expiryMs <= this.nowMs) draft.replace(null);
    else draft.setExpiry(expiryMs);
  }

  copy(from: Key, to: Key): void {
    const { kind, value, expiryMs } = this.#use(from);
    const target = this.#use(to);
    if (from === to) return;
    if (kind === null) target.replace(null);
    else if (kind === "string") this.#putString(target, value, expiryMs);
    else {
      this.#copyTree(from, to, kind);
      target.setExpiry(expiryMs);
    }
  }

  stampOf(key: Key): number {
    const draft = this.#use(key);
    this.isVoid ||= draft.base === undefined;
    draft.isStampShown = true;
    this.usesStamps = true;
    return stampOf(draft);
  }

  isUnchanged(key: Key, stamp: number): boolean {
    const { base, revision } = this.#use(key);
    this.isVoid ||= base === undefined;
    this.usesStamps = true;
    return base === undefined || (revision === 0 && base.stamp === stamp);
  }

  lists(): RunLists {
    const { lists: loaded, states, stopsAtMiss } = this.#input;
    const onMiss = (): void => {
      this.isVoid = true;
      this.#parts.onMiss?.();
      if (stopsAtMiss) throw PAGE_MISS;
    };
    return (this.#lists ??= new RunLists({
      loaded,
      states,
      drafts: this.drafts,
      use: (key) => this.kindOf(key),
      onMiss,
    }));
  }

  get flushed(): readonly number[] | undefined {
    return this.#lists === null || this.#lists.flushed.size === 0 ? undefined : [...this.#lists.flushed];
  }

  /** Ends the run's use of lists. A missed key can contradict them, whatever it was taken for (L6). */
  missedLists(): readonly MissedList[] | undefined {
    if (this.#lists === null) return undefined;
    this.isVoid ||= this.missedKeys.length > 0;
    for (const key of this.#lists.readAhead(this.missedKeys)) {
      this.missedKeys.push(key);
      this.guesses.push(null);
    }
    return [...this.#lists.missed.values()];
  }

  notify(key: Key, eventClass: string, event: string): void {
    if (this.#input.recordsEvents && !isWarmUpKey(key)) this.events.push([key, eventClass, event]);
  }

  #miss(): never {
    if (!this.isVoid) this.#parts.onMiss?.();
    this.isVoid = true;
    throw PAGE_MISS;
  }

  #pagesOf(owner: Key): PageSource {
    return { get: (name) => this.#page(name, owner), spend: this.spend, onAdded: this.#onAdded };
  }

  /** A page belongs to one key, so the elements are copied (C16). */
  #copyTree(from: Key, to: Key, kind: StructureKind): void {
    const source = this.tree(from, kind);
    // A high tree with few elements has large ones.
    if (this.isLong(source.height > 1 ? Infinity : source.size)) {
      this.perform(COPY_TREE, null, [from], { key: to, kind });
      return;
    }
    const elements = source.range(0, source.size);
    const tree = this.create(to, kind);
    for (const [sortKey, element] of elements) {
      this.#countWritten(sortKey.length + element.length);
      tree.add(sortKey, element);
    }
    tree.meta = source.meta;
  }

  #putString(draft: Draft, value: Uint8Array, expiryMs: number): void {
    this.#onAdded();
    const isRewritten = draft.revision > draft.revisionBefore && draft.kind === "string";
    this.#countWritten(value.length - (isRewritten ? draft.value.length : 0));
    draft.replace({ kind: "string", value, expiryMs });
  }

  #countWritten(bytes: number): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes > Math.max(this.limits.bytes, this.maxValueBytes)) throw tooManyBytes(this.limits);
  }

  #use(key: Key): Draft {
    const draft = this.drafts.get(key) ?? this.#open(key);
    draft.isNeeded ||= !this.#isLooking;
    if (draft.call !== this.#call) {
      draft.call = this.#call;
      draft.revisionBefore = draft.revision;
      const { limits } = this;
      if (this.#used.push(draft) > limits.keys || (this.#nameBytes += key.length) > limits.bytes / 4) {
        this.hasTooManyKeys = true;
        throw this.#used.length > limits.keys ? tooManyKeys(limits) : tooManyNames(limits);
      }
    }
    if (draft.base === undefined && this.#input.stopsAtMiss) {
      this.isVoid = true;
      throw PAGE_MISS;
    }
    if (draft.command !== this.#command) draft.dropEmptyTree();
    draft.command = this.#command;
    return draft;
  }

  #open(key: Key): Draft {
    if (key.length - 1 > MAX_KEY_BYTES) throw new LimitError(`key is too long (the limit is ${MAX_KEY_BYTES} bytes)`);
    const base = this.#input.states.get(key);
    const content = base === undefined ? (this.#parts.guesses?.get(key, this.nowMs) ?? null) : base.content;
    const draft = new Draft(key, base, content);
    this.drafts.set(key, draft);
    this.#parts.onKeys?.(this.drafts.size);
    if (draft.base === undefined) {
      this.missedKeys.push(key);
      this.guesses.push(content);
      this.#parts.onMiss?.();
    }
    return draft;
  }

  #page(name: Key, owner: Key): Page | undefined {
    const page = this.#parts.pages.get(name);
    if (page === undefined) {
      if (!this.missedPages.has(name)) this.#parts.onMiss?.();
      this.missedPages.set(name, owner);
      this.isVoid = true;
      return undefined;
    }
    const read = (this.#pagesRead ??= new Set());
    if (read.has(name)) return page;
    read.add(name);
    this.#readBytes += page.byteLength;
    if (this.#readBytes > this.limits.bytes) throw tooManyBytes(this.limits);
    return page;
  }
}

/** All changes of a run together raise the stamp by one. */
function stampOf({ base, revision }: Draft): number {
  return (base?.stamp ?? 0) + (revision > 0 ? 1 : 0);
}

function versionOf(draft: Draft): number {
  return draft.kind === null ? 0 : stampOf(draft);
}
