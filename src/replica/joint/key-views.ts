/** The states of a commit's keys at this replica, from their instances or from their records. */
import type { Key } from "../../base/key.ts";
import { loadPLog } from "../../codec/key-records.ts";
import { isBallot } from "../../paxos/ballot.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import { isOutline, Outline } from "../../paxos/outline.ts";
import type { PLog } from "../../paxos/plog.ts";
import { loadKey, resultAt } from "../../storage/loaded-key.ts";
import type { LoadedKey } from "../../storage/store.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { restedPositionOf } from "../common/rested-records.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import type { HeldKeys } from "./held-keys.ts";
import type { JointHost } from "./host.ts";

/** So few results stay in the processor's cache from one load to the next. */
const KEYS_PER_LOAD = 128;

export interface KeyView {
  readonly key: Key;
  /** The number of its hash range. */
  readonly range: number;
  readonly instance: KeyInstance | undefined;
  /** Null if the key is damaged, or its state needs a read of the disk. */
  readonly plog: PLog | null;
  /** See carryWindow. */
  readonly restedPosition: number;
}

export class KeyViews {
  readonly #host: JointHost;
  readonly #held: HeldKeys;
  readonly #loaded: LoadedKey[] = [];

  constructor(host: JointHost, held: HeldKeys) {
    this.#host = host;
    this.#held = held;
  }

  /** With "outlines", a chosen entry can lack its bytes although they are in the cache (P36). */
  of(items: readonly { readonly key: Key }[], form: "whole" | "outlines"): KeyView[] {
    const views: KeyView[] = [];
    while (views.length < items.length) {
      const keys = items.slice(views.length, views.length + KEYS_PER_LOAD).map(({ key }) => key);
      this.#held.load(keys, this.#loaded, form === "whole" ? keys.length : 0);
      for (let at = 0; at < keys.length; at++) views.push(this.#viewOf(keys[at] as Key, resultAt(this.#loaded, at)));
    }
    return views;
  }

  #viewOf(key: Key, found: LoadedKey): KeyView {
    const { context, ranges, keys } = this.#host;
    const range = rangeOfBucket(found.bucket);
    const instance = keys.instanceOf(key);
    if (instance !== undefined) {
      const plog = instance.quarantined ? null : instance.plog;
      return { key, range, instance, plog, restedPosition: instance.restedPosition };
    }
    const absent = ranges.absentAs(key, range);
    let outcome = loadPLog(found, context, absent, "outlines");
    if (outcome.kind === "needs-value") outcome = loadPLog(loadKey(this.#held, key), context, absent, "outlines");
    const plog = outcome.kind === "ready" ? outcome.plog : null;
    return { key, range, instance, plog, restedPosition: restedPositionOf(found, context.restedLsn) };
  }
}

/** Keeps only the outline of the chosen entry, unless listeners may need its bytes. The view lives until the next flush. */
export function dropOldValue({ instance, plog }: KeyView): void {
  if (instance !== undefined || plog === null) return;
  const { chosen } = plog;
  if (chosen.kind === "string" && chosen.expiryMs === NO_EXPIRY && !chosen.tombstone && !isOutline(chosen))
    plog.chosen = new Outline(chosen, chosen.bytes.length);
}

/** True if the replica has a vote at the position above `position` (P30, P31). */
export function votesAbove({ learner, votesFrom }: PLog, position: number): boolean {
  return !learner && position + 1 >= votesFrom;
}

/** True if something is chosen, accepted or promised above `position`. */
export function hasGoneBeyond({ chosen, promised, accepted }: PLog, position: number): boolean {
  return chosen.position + (isBallot(promised) || isBallot(accepted) ? 1 : 0) > position;
}
