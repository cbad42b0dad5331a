/**
 * Moves slots, step by step: it asks the replicas of both groups how far they are, and writes the next version of the
 * cluster map. It runs at the members of the group that keeps the map, and the first reachable member acts. The map
 * contains the whole state of a move, so another member can continue. Two members that act at once do no harm, because
 * a step is written only over the version that it was computed from (M1).
 */
import type { Clock } from "../base/clock.ts";
import { listed } from "../base/listed.ts";
import type { Random } from "../base/random.ts";
import { runTask, type Task, waitFor, waitForAll } from "../base/task.ts";
import {
  type MemberProgress,
  MoveAgreement,
  type MoveStep,
  type ProgressQuery,
  type Reports,
} from "../replica/moves/agreement.ts";
import { KEYS_PER_MOVE } from "../replica/moves/slot-counts.ts";
import { groupOf, type MapGroup, type SlotInterval, type ClusterMap, type SlotRange } from "../map/cluster-map.ts";
import { beginCopy, cancelCopy, close, complete, moveHome, reopen, take } from "../map/map-changes.ts";
import { mapHolders } from "../map/stored-map.ts";
import type { Log } from "./log.ts";
import type { Budget } from "../base/budget.ts";
import { nextHomes, plannedMoves, sizeOf } from "../map/move-plan.ts";
import { moveProgress, type MovesPace } from "../map/move-progress.ts";
import { nextStep, type PlanStep } from "../map/move-steps.ts";

/** The most slots of a range that moves at once. Its writes wait while it is closed. */
export const SLOTS_PER_MOVE = 2048;
/** Pause before the replicas are asked again. There is none while writes of clients wait. */
const ASK_MS = 50;
/**
 * First and highest time limit for a closed range. When it has passed, the range is opened again, because clients wait.
 * Each further attempt gets twice the time.
 */
const CLOSE_MS = 30;
const MAX_CLOSE_MS = 2000;
/**
 * During this first share of a closed range's time limit, the move waits until all members of the new group have copied
 * the range. Afterwards a majority is enough.
 */
const COPY_SHARE = 0.25;
/** Pause before the replicas are asked again whether slots can move. */
const RETRY_MS = 500;
/** Pause before a range closes again. It doubles with each failed attempt. */
const FIRST_PAUSE_MS = 100;
const MAX_PAUSE_MS = 30_000;
/** How long the old group keeps its data for members of the new group that answer, but have not imported the range. */
const PATIENCE_MS = 10_000;
/** The same for members that do not answer. */
const ABSENCE_MS = 500;
/**
 * A copy that takes longer than this continues with half of its slots. The slots may have large values, or many dead
 * keys.
 */
const COPY_MS = 120_000;
/** `waitsFor` reports a copy that takes longer than this. */
const LATE_COPY_MS = 5000;
const LITTLE_SPACE_BYTES = 64 * 2 ** 20;
const TOO_MANY_GROUPS = "some nodes are in too many groups: add or remove a node, or run plogdb cluster rebalance";
/** Limits for the pause after a step, and for its ratio to the step. */
const MOST_REST_FACTOR = 10;
const MOST_REST_MS = 3000;
/** Pause after new groups were added, while their replicas start. */
const START_MS = 500;
/** A range closes only if all its nodes answer within this time. Each slower answer raises the limit, for distant nodes. */
const QUICK_MS = 5;
const QUICK_GROWTH = 1.1;
/** Interval at which the other members check whether they have to act. */
const WATCH_MS = 1000;
/** Further backups at the same time rely on the holds of these. */
const MOST_HOLDS = 256;

/** Asks a replica how far it is. `done` gets null if there is no answer. */
export type AskProgress = (
  nodeId: string,
  group: number,
  query: ProgressQuery,
  done: (progress: MemberProgress | null) => void,
) => void;

/** The cluster map of a ClusterMapService. */
export interface WritableMap {
  readonly map: ClusterMap;
  change(edit: (map: ClusterMap) => ClusterMap | string, done: (result: ClusterMap | Error) => void): void;
  listen(run: () => void): () => void;
}

export interface MoveServiceParts {
  readonly map: WritableMap;
  readonly nodeId: string;
  readonly isReachable: (nodeId: string) => boolean;
  readonly askProgress: AskProgress;
  /** Default: SLOTS_PER_MOVE. */
  readonly slotsPerMove?: number;
  readonly budget: Pick<Budget, "share">;
  readonly log: Log;
  readonly clock: Clock;
  readonly random: Random;
}

/** What this node remembers of a range in its present stage. */
interface Attempt {
  /** Range and stage. */
  readonly key: string;
  readonly sinceMs: number;
  readonly agreement: MoveAgreement;
  /** Number of the attempt to close the range, as in the map. During the copy, that of the next attempt. */
  readonly token: number;
  /** The range is being copied, so no client waits for it. */
  readonly isCopying: boolean;
  mayFreeze: boolean;
}

export class MoveService {
  readonly #parts: MoveServiceParts;
  #isClosed = false;
  #wake: () => void = () => undefined;
  #hasNews = false;
  #stopListening: () => void = () => undefined;
  #attempt: Attempt | null = null;
  #restUntilMs = 0;
  #quickMs = QUICK_MS;
  #closePauseMs = FIRST_PAUSE_MS;
  /** Limit for the next range. It is lower after a copy that took too long. */
  #mostSlots: number;
  #closeAfterMs = 0;
  #closeMs = CLOSE_MS;
  #waitsFor = "";
  /** The end of each backup's hold. */
  readonly #holds = new Map<string, number>();
  /** The slots that have moved without an interruption. */
  #moved: { readonly sinceMs: number; slots: number } | null = null;

  constructor(parts: MoveServiceParts) {
    this.#parts = parts;
    this.#mostSlots = parts.slotsPerMove ?? SLOTS_PER_MOVE;
  }

  /** Why the next slots do not move yet, for operators. Empty if nothing is in the way, or if another node acts. */
  get waitsFor(): string {
    return this.#waitsFor;
  }

  get pace(): MovesPace | null {
    if (this.#moved === null || this.#moved.slots === 0) return null;
    const { sinceMs, slots } = this.#moved;
    const { slotsLeft } = moveProgress(this.#parts.map.map);
    return {
      slotsLeft,
      slotsMoved: slots,
      secondsLeft: Math.ceil(((this.#nowMs() - sinceMs) * slotsLeft) / slots / 1000),
    };
  }

  /** No range changes its group for so long, unless it is being taken over. A later call replaces that time (M15). */
  hold(session: string, ms: number): void {
    const wasHeld = this.#isHeld();
    this.#holds.delete(session);
    if (this.#holds.size < MOST_HOLDS) this.#holds.set(session, this.#nowMs() + ms);
    if (this.#isHeld() !== wasHeld) this.#wake();
  }

  #isHeld(): boolean {
    for (const [session, untilMs] of this.#holds) if (this.#nowMs() >= untilMs) this.#holds.delete(session);
    return this.#holds.size > 0;
  }

  start(): void {
    this.#stopListening = this.#parts.map.listen(() => {
      this.#hasNews = true;
      this.#wake();
    });
    runTask(this.#parts.clock, this.#run());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#wake();
  }

  *#run(): Task<void> {
    while (!this.#isClosed) {
      let pauseMs: number;
      try {
        pauseMs = yield* this.#act();
      } catch (error) {
        this.#parts.log.warn({ error: String(error) }, "slots could not be moved; it is tried again");
        pauseMs = RETRY_MS;
      }
      yield (resume) => this.#pause(pauseMs, resume);
    }
  }

  /** A newer map ends the pause, also one that came during the last step. */
  #pause(ms: number, resume: () => void): void {
    if (ms === 0 || this.#hasNews || this.#isClosed) {
      resume();
      return;
    }
    const timer = ms === Infinity ? null : this.#parts.clock.after(Math.ceil(ms), () => this.#wake());
    this.#wake = () => {
      this.#wake = () => undefined;
      timer?.cancel();
      resume();
    };
  }

  #nowMs(): number {
    return this.#parts.clock.microseconds() / 1000;
  }

  /** Takes one step. Returns the time to wait before the next one. */
  *#act(): Task<number> {
    this.#hasNews = false;
    const { map } = this.#parts.map;
    if (map.order === undefined) return Infinity;
    if (!this.#isFirst(map)) {
      this.#attempt = this.#moved = null;
      this.#waitsFor = "";
      return WATCH_MS;
    }
    const closing = map.ranges.find(({ stage }) => stage === "close" || stage === "take");
    if (closing?.stage !== "take" && this.#isHeld()) return yield* this.#yieldToBackup(map);
    this.#moved ??= { sinceMs: this.#nowMs(), slots: 0 };
    // Clients wait for a range in stage "close", so there is no pause in that stage.
    const restMs = closing?.stage === "close" ? 0 : this.#restUntilMs - this.#nowMs();
    if (restMs > 0) return restMs;
    if (closing !== undefined) return yield* this.#advance(map, closing);
    const step = nextStep(map);
    if (step.kind === "change") {
      if (step.map.nextGroup > map.nextGroup) this.#restUntilMs = this.#nowMs() + START_MS;
      return yield* this.#write(map, step.map);
    }
    const copying = map.ranges.find(({ stage }) => stage === "copy");
    if (copying !== undefined) return yield* this.#advance(map, copying);
    this.#attempt = null;
    const homes = map.order.isPaused ? [] : nextHomes(map);
    if (homes.length > 0) {
      const home = yield* this.#readyHome(map, homes);
      if (home !== undefined) return yield* this.#write(map, moveHome(map, home.number));
      // If a single node keeps the map, the map moves before all slots (M13).
      if (step.kind !== "copy" || mapHolders(map).length === 1) return RETRY_MS;
    }
    if (step.kind === "copy") {
      const next = yield* this.#withCopy(map, step);
      return next === null ? RETRY_MS : yield* this.#write(map, next);
    }
    this.#waitsFor = map.order.isPaused || plannedMoves(map).length === 0 ? "" : TOO_MANY_GROUPS;
    this.#moved = null;
    return Infinity;
  }

  *#yieldToBackup(map: ClusterMap): Task<number> {
    this.#attempt = this.#moved = null;
    this.#waitsFor = moveProgress(map).isDone ? "" : "a backup is running";
    const begun = map.ranges.find(({ stage }) => stage !== "held");
    return begun === undefined ? WATCH_MS : yield* this.#write(map, cancelCopy(map, begun));
  }

  /**
   * The group that can take the cluster map over now (M13). All groups are asked, because every replica must support a
   * move of the map.
   */
  *#readyHome(map: ClusterMap, homes: readonly MapGroup[]): Task<MapGroup | undefined> {
    const numbers = map.groups.map(({ number }) => number);
    const reports = yield* this.#ask(map, numbers, { first: 0, last: 0 });
    const obstacle = ({ number }: MapGroup, isNew: boolean): string | null =>
      this.#obstacle(map, number, reports[numbers.indexOf(number)] ?? [], isNew);
    this.#waitsFor = map.groups.map((group) => obstacle(group, false)).find((one) => one !== null) ?? "";
    return this.#waitsFor === "" ? homes.find((group) => obstacle(group, true) === null) : undefined;
  }

  #isFirst(map: ClusterMap): boolean {
    const { nodeId, isReachable } = this.#parts;
    return mapHolders(map).find((id) => id === nodeId || isReachable(id)) === nodeId;
  }

  /** Writes the next version of the map. Nothing is written if another node changed the map meanwhile. */
  *#write(seen: ClusterMap, next: ClusterMap | string): Task<number> {
    if (typeof next === "string") throw new Error(next);
    const beganMs = this.#nowMs();
    const edit = (newest: ClusterMap): ClusterMap => (newest.version === seen.version ? next : newest);
    const result = yield* waitFor<ClusterMap | Error>((done) => this.#parts.map.change(edit, done));
    if (result instanceof Error) throw result;
    this.#restAfter(this.#nowMs() - beganMs);
    return 0;
  }

  /** All nodes process each version of the map, and requests wait while a range is closed. So steps keep to the budget's share. */
  #restAfter(stepMs: number): void {
    const restMs = Math.min(
      MOST_REST_MS,
      MOST_REST_FACTOR * stepMs,
      Math.ceil(stepMs / this.#parts.budget.share - stepMs),
    );
    this.#restUntilMs = Math.max(this.#restUntilMs, this.#nowMs() + restMs);
  }

  #isQuick(answerMs: number): boolean {
    const isQuick = answerMs <= this.#quickMs;
    this.#quickMs = isQuick ? Math.max(QUICK_MS, answerMs) : this.#quickMs * QUICK_GROWTH;
    return isQuick;
  }

  /** For each group, the reports of all its members in their order. */
  *#ask(map: ClusterMap, groups: readonly number[], { first, last }: SlotInterval, attempt?: Attempt): Task<Reports[]> {
    const { nodeId, isReachable, askProgress } = this.#parts;
    const membersOf = (group: number): readonly string[] => groupOf(map, group)?.members ?? [];
    const { mayFreeze = false, token = 0, isCopying = true } = attempt ?? {};
    const query = { first, last, mayFreeze, token, version: isCopying ? 0 : map.version };
    const reports = yield* waitForAll<MemberProgress | null>(
      groups.flatMap((group) =>
        membersOf(group).map((id) => (done) => {
          if (id === nodeId || isReachable(id)) askProgress(id, group, query, done);
          else done(null);
        }),
      ),
    );
    return groups.map((group) => reports.splice(0, membersOf(group).length));
  }

  /** The map in which the next slots are copied. Null if the replicas are not ready. */
  *#withCopy(map: ClusterMap, { slots, to }: Extract<PlanStep, { kind: "copy" }>): Task<ClusterMap | string | null> {
    const most = { first: slots.first, last: Math.min(slots.last, slots.first + this.#mostSlots - 1) };
    const from = map.ranges.find(({ first, last }) => first <= slots.first && last >= slots.first)?.group ?? -1;
    const [old = [], fresh = []] = yield* this.#ask(map, [from, to], most);
    this.#waitsFor = this.#obstacle(map, from, old, false) ?? this.#obstacle(map, to, fresh, true) ?? "";
    if (this.#waitsFor !== "") return null;
    const keys = Math.max(...old.map((one) => one?.keys ?? 0));
    const size = Math.max(1, Math.floor((sizeOf(most) * KEYS_PER_MOVE) / Math.max(KEYS_PER_MOVE, keys)));
    return beginCopy(map, { first: most.first, last: most.first + size - 1 }, to);
  }

  /**
   * The map in which the range has moved. If possible, the same version begins the next copy, because each version
   * costs all nodes some time.
   */
  *#withMoved(map: ClusterMap, range: SlotRange): Task<ClusterMap | string> {
    const next = complete(map, range);
    if (typeof next === "string") return next;
    const step = nextStep(next);
    if (step.kind !== "copy" || nextHomes(next).length > 0 || this.#isHeld()) return next;
    return (yield* this.#withCopy(next, step)) ?? next;
  }

  /**
   * Why slots cannot move now, or null. All members of a new group must have been in contact once (M2). Later, a
   * majority of each group is enough, so that slots can leave a machine that is gone.
   */
  #obstacle(map: ClusterMap, group: number, reports: Reports, isNew: boolean): string | null {
    const members = groupOf(map, group)?.members ?? [];
    const hasSlots = map.ranges.some((range) => range.group === group);
    const missing = members.filter((_, replica) => reports[replica] === null);
    if (missing.length > 0 && ((isNew && !hasSlots) || missing.length * 2 > members.length))
      return `${listed(missing)} ${missing.length === 1 ? "does" : "do"} not answer`;
    const partial = members.filter((_, replica) => reports[replica]?.isWhole === false);
    if (partial.length > 0) return `${listed(partial)} must vote for every key first`;
    return null;
  }

  *#advance(map: ClusterMap, range: SlotRange): Task<number> {
    const attempt = this.#attemptFor(range);
    const askedMs = this.#nowMs();
    const elapsedMs = askedMs - attempt.sinceMs;
    const [old = [], fresh = []] = yield* this.#ask(map, [range.group, range.to], range, attempt);
    const nowMs = this.#nowMs();
    const lateMs = fresh.includes(null) ? ABSENCE_MS : PATIENCE_MS;
    const isPatient = elapsedMs < (range.stage === "take" ? lateMs : this.#closeMs * COPY_SHARE);
    const step = attempt.agreement.next(range.stage, old, fresh, isPatient);
    this.#waitsFor = "";
    if (range.stage === "copy" && step.kind === "wait" && elapsedMs > LATE_COPY_MS)
      this.#waitsFor =
        this.#obstacle(map, range.group, old, false) ??
        this.#obstacle(map, range.to, fresh, false) ??
        lateCopies(groupOf(map, range.to)?.members ?? [], fresh);
    switch (step.kind) {
      case "close":
        if (nowMs < this.#closeAfterMs || !this.#isQuick(nowMs - askedMs)) return ASK_MS;
        return yield* this.#write(map, close(map, range, attempt.token));
      case "take":
        this.#restAfter(elapsedMs);
        this.#closePauseMs = FIRST_PAUSE_MS;
        this.#closeMs = Math.min(MAX_CLOSE_MS, Math.max(CLOSE_MS, elapsedMs * 2));
        return yield* this.#write(map, take(map, range, { digest: step.digest, horizon: step.horizon }));
      case "complete":
        if (this.#moved !== null) this.#moved.slots += sizeOf(range);
        this.#mostSlots = Math.min(this.#parts.slotsPerMove ?? SLOTS_PER_MOVE, this.#mostSlots * 2);
        return yield* this.#write(map, yield* this.#withMoved(map, range));
      case "wait":
        return yield* this.#wait(map, range, attempt, step, elapsedMs);
    }
  }

  *#wait(
    map: ClusterMap,
    range: SlotRange,
    attempt: Attempt,
    { mayFreeze }: Extract<MoveStep, { kind: "wait" }>,
    elapsedMs: number,
  ): Task<number> {
    attempt.mayFreeze = mayFreeze;
    if (range.stage === "copy" && elapsedMs > COPY_MS && sizeOf(range) > 1)
      return yield* this.#write(map, this.#halved(map, range));
    if (range.stage !== "close") return ASK_MS;
    if (elapsedMs < this.#closeMs) return 0;
    this.#closeMs = Math.min(MAX_CLOSE_MS, this.#closeMs * 2);
    this.#closeAfterMs = this.#nowMs() + this.#closePauseMs;
    this.#restAfter(elapsedMs);
    this.#closePauseMs = Math.min(MAX_PAUSE_MS, this.#closePauseMs * 2);
    return yield* this.#write(map, reopen(map, range));
  }

  /** The map in which only the first half of the range is copied. The next ranges are limited to the same size. */
  #halved(map: ClusterMap, { first, last }: SlotInterval): ClusterMap | string {
    const middle = (first + last) >> 1;
    this.#mostSlots = middle - first + 1;
    return cancelCopy(map, { first: middle + 1, last });
  }

  #attemptFor({ first, last, stage, to, token }: SlotRange): Attempt {
    const key = [first, last, stage, to, token].join(" ");
    if (this.#attempt?.key !== key)
      this.#attempt = {
        key,
        sinceMs: this.#nowMs(),
        agreement: new MoveAgreement(),
        isCopying: stage === "copy",
        token: token ?? newToken(this.#parts.random),
        mayFreeze: false,
      };
    return this.#attempt;
  }
}

/** A text that names the members that have not copied the range yet. */
function lateCopies(members: readonly string[], reports: Reports): string {
  const late = members.flatMap((id, replica) => {
    const { missingKeys = 0, freeBytes = Infinity } = reports[replica] ?? {};
    if (missingKeys !== -1) return [];
    return freeBytes < LITTLE_SPACE_BYTES ? [`${id}, which has little free space or memory`] : [id];
  });
  return late.length === 0 ? "" : `the slots are being copied to ${listed(late)}`;
}

/** Different for each attempt to close a range. */
function newToken(random: Random): number {
  return 1 + random.below(2 ** 16 - 1) * 2 ** 32 + random.next32();
}
