/**
 * A run: a pure function from calls, states and pages to results, changes and misses (C6). Each call sees the changes of
 * the calls before it.
 */
import type { Key } from "../base/key.ts";
import type { SeenKey } from "../codec/call-message.ts";
import type { Content } from "../values/content.ts";
import type { Keyspace } from "../values/keyspace.ts";
import {
  type Garbage,
  garbageOf,
  type NewPage,
  PAGE_MISS,
  type PageNames,
  type TreeLimits,
} from "../values/structures/tree.ts";
import type { Draft } from "./draft.ts";
import { MAX_RUN_KEYS, maxChangedKeys, tooManyBytes, tooManyChanges } from "./limits.ts";
import { type Footprint, type KeyEvent, type RunInput, Workspace, type WorkspaceParts } from "./workspace.ts";
import type { MissedList } from "./lists/list-loads.ts";
import type { TaskReport } from "./tasks/run-tasks.ts";
import { lowerPurpose, PURPOSE, type Purpose } from "../values/purpose.ts";

export interface RunParts extends WorkspaceParts {
  readonly names: PageNames;
  readonly limits: TreeLimits;
  /** The keys that a call has declared. Without it, a run ends after the first call that has seen a new stamp (C10). */
  readonly keysOfCall?: (index: number) => readonly Key[];
}

export interface CallResult extends Footprint {
  /** What the call returned, or threw. */
  readonly value: unknown;
  readonly isThrown: boolean;
}

export interface Change {
  readonly next: Content | null;
  /** The index of the last call that changed the key. */
  readonly call: number;
  /** The run has seen nothing of the key's old content. */
  readonly isOverwritten?: boolean;
}

interface Writes {
  readonly changes: Map<Key, Change>;
  readonly pages: NewPage[];
  /** What no root reaches after the commit. */
  readonly garbage: Garbage[];
}

/** Plain data, which can be sent from a thread. */
export interface RunResult extends Writes {
  /** A run can end before its last call. */
  readonly calls: readonly CallResult[];
  readonly usedKeys: readonly Key[];
  readonly missedKeys: readonly Key[];
  /** What the run took each of them for. */
  readonly guesses: readonly (Content | null)[];
  /** With their owners. */
  readonly missedPages: ReadonlyMap<Key, Key>;
  /** Undefined: the run has used no list of keys. */
  readonly missedLists?: readonly MissedList[] | undefined;
  /** The databases that the calls have flushed, if any (E9). */
  readonly flushed?: readonly number[] | undefined;
  /** The run must be repeated after its misses are loaded, even if all guesses are right. */
  readonly isVoid: boolean;
  readonly usesStamps: boolean;
  /** A call has failed for that. The lists of keys are cut off then. */
  readonly hasTooManyKeys?: boolean;
  readonly looks: ReadonlySet<Key> | null;
  readonly tasks: TaskReport | null;
  /**
   * The indexes of calls that failed after a change, or changed a key whose new stamp another call had seen. There is no
   * rollback within a run, so the run is of no use, and each of these calls must run alone.
   */
  readonly spoilers: readonly number[];
  readonly events: readonly KeyEvent[];
}

export function runCalls(
  input: RunInput,
  parts: RunParts,
  count: number,
  runCall: (index: number, keyspace: Keyspace) => unknown,
): RunResult {
  const workspace = new Workspace(input, parts);
  let calls: CallResult[] = [];
  while (calls.length < count && workspace.takesCall(parts.keysOfCall?.(calls.length))) {
    let value: unknown = null;
    let isThrown = false;
    try {
      value = runCall(calls.length, workspace);
    } catch (error) {
      isThrown = error !== PAGE_MISS;
      if (isThrown) value = error;
    }
    const { keys, isChange, purpose } = workspace.endCall();
    calls.push({ keys, isChange, purpose, value, isThrown });
  }
  const missedLists = workspace.missedLists();
  const spoils = (call: CallResult | undefined, at: number): boolean =>
    isSpoiler(call) || workspace.overtakers.includes(at);
  let writes: Writes | null = null;
  try {
    if (!workspace.isVoid && !calls.some(spoils)) writes = sealAll(workspace, parts);
  } catch (error) {
    calls = calls.map((call) => (call.isChange ? { ...call, value: error, isThrown: true } : call));
  }
  const { changes, pages, garbage } = writes ?? noWrites();
  const { missedKeys, guesses, missedPages, isVoid, usesStamps } = workspace;
  const spoilers = writes !== null || calls.length === 1 ? [] : [...calls.keys()].filter((at) => spoils(calls[at], at));
  const events = writes === null ? [] : workspace.events;
  const usedKeys = [...workspace.drafts.keys()];
  const result = {
    calls,
    usedKeys,
    missedKeys,
    guesses,
    missedPages,
    missedLists,
    flushed: workspace.flushed,
    isVoid,
    usesStamps,
    looks: workspace.looks(),
    tasks: workspace.tasks.report,
    spoilers,
    changes,
    pages,
    garbage,
    events,
  };
  return workspace.hasTooManyKeys && calls.length === 1 && calls[0]?.isThrown === true ? withFirstKeys(result) : result;
}

/** A wrong guess may have led the run past the limit. Its first keys show that, and loading all would take long. */
function withFirstKeys(run: RunResult): RunResult {
  const first = <Item>(items: readonly Item[]): readonly Item[] => items.slice(0, 2 * MAX_RUN_KEYS);
  const calls = run.calls.map((call) => ({ ...call, keys: first(call.keys) }));
  const [usedKeys, missedKeys, guesses] = [first(run.usedKeys), first(run.missedKeys), first(run.guesses)];
  return { ...run, calls, usedKeys, missedKeys, guesses, hasTooManyKeys: true };
}

/** The result of a single call that was stopped from outside. It may have used any of `keys`. */
export function stoppedRun(keys: readonly Key[], error: unknown): RunResult {
  const calls = [{ keys, isChange: false, purpose: PURPOSE.adds, value: error, isThrown: true }];
  const misses = { missedKeys: [], guesses: [], missedPages: new Map<Key, Key>(), isVoid: false, usesStamps: true };
  return { ...noWrites(), ...misses, calls, usedKeys: keys, looks: null, tasks: null, spoilers: [], events: [] };
}

/** The keys of one call that the run changes; none if the call itself changes nothing. */
export function changesOf({ calls, changes }: RunResult, index: number, stampOf: (key: Key) => number): SeenKey[] {
  const keys = calls[index]?.isChange === true ? calls[index].keys.filter((key) => changes.has(key)) : [];
  // The calls of a run share its stamps. One that several have made must not count as the work of one client (NOLOOP).
  const isShared = keys.length > 0 && calls.some((call, at) => at !== index && call.isChange);
  return keys.map((key) => ({ key, stamp: isShared ? 0 : stampOf(key), exists: changes.get(key)?.next !== null }));
}

/** The calls of a run commit together, so the lowest purpose counts. */
export function purposeOfRun({ calls }: RunResult): Purpose {
  return calls.reduce<Purpose>((lowest, { purpose }) => lowerPurpose(lowest, purpose), PURPOSE.removes);
}

function isSpoiler(call: CallResult | undefined): boolean {
  return call?.isThrown === true && (call.isChange || call.keys.length > MAX_RUN_KEYS);
}

function noWrites(): Writes {
  return { changes: new Map(), pages: [], garbage: [] };
}

function sealAll(workspace: Workspace, parts: RunParts): Writes {
  const writes = noWrites();
  for (const draft of workspace.drafts.values()) {
    if (draft.revision === 0) continue;
    if (writes.changes.size >= maxChangedKeys(workspace.limits)) throw tooManyChanges(workspace.limits);
    const pagesBefore = writes.pages.length;
    try {
      seal(draft, parts, writes);
    } catch (error) {
      if (error !== PAGE_MISS) throw error;
    }
    // A page names the stamp on which its attempt depends, and a missed key has none yet (C15).
    if (draft.base === undefined && writes.pages.length > pagesBefore) workspace.isVoid = true;
  }
  if (writes.pages.reduce((sum, { bytes }) => sum + bytes.length, 0) > workspace.limits.bytes)
    throw tooManyBytes(workspace.limits);
  return workspace.isVoid ? noWrites() : writes;
}

function seal(draft: Draft, { names, limits }: RunParts, { changes, pages, garbage }: Writes): void {
  draft.dropEmptyTree();
  const { key, kind, tree, expiryMs, base } = draft;
  const old = base?.content ?? null;
  let { value } = draft;
  if (tree !== null && tree.changes > 0) {
    const sealed = tree.seal({ owner: key, base: base?.stamp ?? 0, names, limits });
    value = sealed.root;
    for (const page of sealed.pages) pages.push(page);
    for (const dropped of sealed.garbage) garbage.push(dropped);
  }
  if (old !== null && old.kind !== "string" && draft.isReplaced) garbage.push(...garbageOf(old.value));
  changes.set(key, {
    next: kind === null ? null : { kind, value, expiryMs },
    call: draft.changedBy,
    isOverwritten: draft.isOverwritten,
  });
  for (const dropped of draft.garbage) garbage.push(dropped);
}
