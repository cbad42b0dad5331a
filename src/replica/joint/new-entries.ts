/** Turns the branches of a request into the parts of a commit: the entries that `replace` would propose for each key (C2). */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Part } from "../../codec/joint.ts";
import type { Context } from "../../paxos/context.ts";
import { type Entry, isExpired, makeEntry } from "../../paxos/entry.ts";
import { valueBelow } from "../../paxos/fold.ts";
import { EXPIRY_STEP_MS, isOutline } from "../../paxos/outline.ts";
import { carryWindow } from "../../paxos/window.ts";
import type { Content } from "../../values/content.ts";
import { EntryDraft } from "../../values/draft.ts";
import {
  isBlindDeletion,
  isSeen,
  type JointBranch,
  type JointRequest,
  type SeenValue,
} from "../../values/joint-request.ts";
import { NO_EXPIRY, type TransactionalOperation } from "../../values/operation.ts";
import { isCrowded, isOfShares, NO_FIELDS } from "../../values/transaction-fields.ts";
import type { KeyView } from "./key-views.ts";

const NO_BYTES = new Uint8Array(0);

export interface NewEntries {
  readonly parts: Part[];
  /** For a share, the entry of each part under the verdict "intents" (G1). */
  readonly intents: Entry[];
  /** See JointOutcome. */
  readonly stamps: number[];
  readonly positions: number[];
  readonly seen: SeenValue[];
  /** See Commit. */
  expiryMs: number;
  /** If there are any, the rest is incomplete. */
  readonly lost: Key[];
}

/** Null if a key is not plain: it has an intent, has expired, lacks a value that is needed, or this replica is behind. */
export function newEntriesOf(context: Context, request: JointRequest, views: readonly KeyView[]): NewEntries | null {
  const made: NewEntries = {
    parts: [],
    intents: [],
    stamps: [],
    positions: [],
    seen: [],
    expiryMs: NO_EXPIRY,
    lost: [],
  };
  for (let at = 0; at < views.length; at++) {
    const branch = request.branches[at] as JointBranch;
    const view = views[at] as KeyView;
    const base = view.plog?.chosen;
    if (base !== undefined && base.transactions.intents.length > 0 && losesAtIntents(request)) {
      made.lost.push(branch.key);
      continue;
    }
    if (base === undefined || !isPlain(base, request, branch, context.wallMs + context.doubtMs)) return null;
    const finished = base.transactions === NO_FIELDS ? undefined : request.finished.get(branch.key);
    const [operation, placing] = [operationOf(request, branch, base), placingOf(request, branch, base)];
    const entry = isBaseOf(branch, base) ? entryAbove(context, view, base, operation, finished) : "lost";
    const intent = entryAbove(context, view, base, placing, finished);
    if (entry === "lost" || intent === "lost") {
      made.lost.push(branch.key);
      continue;
    }
    if (isSeen(branch)) made.seen.push({ key: branch.key, content: contentOf(base, branch) });
    if (intent !== null) made.intents.push(intent);
    made.parts.push({ key: branch.key, position: base.position, entry });
    made.stamps.push((entry ?? base).version);
    made.positions.push((entry ?? base).position);
    if (base.expiryMs !== NO_EXPIRY) made.expiryMs = Math.min(made.expiryMs || Infinity, base.expiryMs);
  }
  return made;
}

/** Otherwise one transaction with intents would make the next ones take intents too, and so on (G7). */
function losesAtIntents({ shareOf, record }: JointRequest): boolean {
  return shareOf !== null || (record !== null && isOfShares(record.transaction));
}

function contentOf(base: Entry, branch: JointBranch): Content | null {
  if (base.tombstone) return null;
  if (isBlindDeletion(branch)) return { kind: base.kind, value: NO_BYTES, expiryMs: NO_EXPIRY };
  return { kind: base.kind, value: base.value, expiryMs: base.expiryMs };
}

/** An overwrite does not read what it replaces (P36). But the intents of a share hold the old values (G1). */
function needsBytes({ tombstone }: Entry, { shareOf }: JointRequest, branch: JointBranch): boolean {
  return !tombstone && (branch.isBlind !== true || (branch.seenBytes ?? 0) > 0 || shareOf !== null);
}

function isPlain(base: Entry, request: JointRequest, branch: JointBranch, wallMs: number): boolean {
  if (isOutline(base) && (needsBytes(base, request, branch) || isExpired(base, wallMs + EXPIRY_STEP_MS))) return false;
  if (isExpired(base, wallMs) || base.version < branch.base.stamp) return false;
  if (!isBlindDeletion(branch)) {
    if (branch.isBlind === true && base.kind !== "string") return false; // only a run frees its pages (C54)
    if (isSeen(branch) && !base.tombstone && base.value.length > (branch.seenBytes ?? 0)) return false;
  }
  return base.transactions === NO_FIELDS || (base.transactions.intents.length === 0 && !isCrowded(base.transactions));
}

/** True if the run would have been the same on this entry (T2, T22). */
export function isBaseOf(branch: JointBranch, { version, tombstone, kind }: Entry): boolean {
  const { base, needsOnlyAbsence, isBlind } = branch;
  if (isBlindDeletion(branch)) return true;
  return version === base.stamp || (needsOnlyAbsence === true && tombstone) || (isBlind === true && kind === "string");
}

/** Null: the key stays as it is. */
function entryAbove(
  { wallMs, nextLeader }: Context,
  { restedPosition }: KeyView,
  base: Entry,
  operation: TransactionalOperation | null,
  finished: readonly string[] | undefined,
): Entry | null | "lost" {
  if (operation === null) return null;
  const live = valueBelow(base, wallMs);
  assert(live !== null, "the outline of a plain key is enough to replace it (P36)");
  const draft = new EntryDraft(live, base.transactions, wallMs);
  if (!draft.apply(operation).applied) return "lost";
  if (finished !== undefined) draft.apply({ kind: "drop-records", ids: finished });
  const { exists, version, expiryMs, value, kind } = draft.live;
  const { coveredFrom, requests } = carryWindow(base, restedPosition);
  const position = base.position + 1;
  const transactions = draft.lastingFields();
  return makeEntry(
    { position, tombstone: !exists, version, expiryMs, leader: nextLeader, coveredFrom, value, kind, transactions },
    requests,
  );
}

function operationOf(request: JointRequest, branch: JointBranch, base: Entry): TransactionalOperation | null {
  const { writer, record } = request;
  const { key, next } = branch;
  if (isBlindDeletion(branch) && (base.tombstone || base.kind !== "string")) return null;
  if (next === "unchanged")
    return base.transactions.claim?.name === writer.name ? { kind: "release", name: writer.name } : null;
  if (key === record?.transaction.primary) return { kind: "commit", ...record, writer, finished: [], next };
  return { kind: "replace", stamp: base.version, writer, next };
}

function placingOf(
  { shareOf, writer }: JointRequest,
  { next }: JointBranch,
  base: Entry,
): TransactionalOperation | null {
  return shareOf === null ? null : { kind: "place", stamp: base.version, writer, transaction: shareOf, next };
}
