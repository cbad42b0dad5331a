/**
 * Runs the scripts of one key at this node, with optimistic concurrency. A batch of scripts runs in order on the key's
 * current value. Their changes are committed as one write, on the condition that the version has not changed. If the
 * version has changed, the batch runs again on the new value. A script whose write may have been applied never runs
 * again.
 *
 * After a commit, the next batch begins with the written value, without a read. If another node has changed the key
 * since, the commit fails. Scripts that change nothing need a strong read, because no commit confirms the value they
 * have seen.
 */
import { setTimeout } from "node:timers/promises";
import type { Key } from "../../base/key.js";
import { readKey, writeKey } from "../../node/promises.js";
import type { KeyService } from "../../replica/service.js";
import { type LiveValue, NO_EXPIRY, type Operation } from "../../values/operation.js";
import type { Run, ScriptCall, ScriptReply } from "./protocol.js";
import { MAX_RUN_MS, type RunAnswer, type RunFailure } from "./script-thread.js";

export interface PendingScript {
  readonly call: ScriptCall;
  /** When it arrived, on the monotonic clock. */
  readonly sinceMs: number;
  readonly done: (reply: ScriptReply) => void;
}

/** Counts the operations at the node. */
export interface OperationCount {
  begin(): void;
  end(): void;
}

export interface QueueOwner {
  readonly service: KeyService;
  readonly operations: OperationCount;
  /** True: a script that arrived at `sinceMs` has waited too long and must not begin. */
  isLate(sinceMs: number): boolean;
  run(run: Run): Promise<RunAnswer>;
  /** The queue is empty. */
  onIdle(key: Key): void;
}

export const LOST = failure("ERR the reply was lost");

const LATE = failure(
  "BUSY the script was not done in time, because of other scripts or changes of its key; nothing was changed",
);

/** Most scripts that commit together. */
const MAX_BATCH = 64;
/** After repeated conflicts, the next attempt waits for a random time. Its limit doubles with each conflict. */
const BACKOFF_MS = 2;
const MAX_BACKOFF_MS = 100;

export class KeyQueue {
  readonly #key: Key;
  readonly #owner: QueueOwner;
  #waiting: PendingScript[] = [];
  #isRunning = false;
  /** The value after the latest commit; null: unknown. */
  #known: LiveValue | null = null;
  /** This many of the next scripts run one at a time, because they took too long as a batch. */
  #alone = 0;
  #conflicts = 0;

  constructor(key: Key, owner: QueueOwner) {
    this.#key = key;
    this.#owner = owner;
  }

  add(script: PendingScript): void {
    this.#waiting.push(script);
    if (!this.#isRunning) void this.#runAll();
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    for (let batch = this.#nextBatch(); batch.length > 0; batch = this.#nextBatch()) {
      const value = await this.#valueFor(batch);
      if (value !== null) await this.#run(batch, value.live, value.isRead);
    }
    this.#isRunning = false;
    this.#owner.onIdle(this.#key);
  }

  #nextBatch(): readonly PendingScript[] {
    const late = this.#waiting.filter(({ sinceMs }) => this.#owner.isLate(sinceMs));
    this.#waiting = this.#waiting.filter((script) => !late.includes(script));
    for (const { done } of late) done(LATE);
    const count = this.#alone > 0 ? 1 : MAX_BATCH;
    this.#alone = Math.max(0, this.#alone - 1);
    return this.#waiting.splice(0, count);
  }

  /**
   * `isRead`: the value comes from a strong read that began after the scripts had arrived. Returns null if the read was
   * refused. The scripts have then been answered with the refusal.
   */
  async #valueFor(
    batch: readonly PendingScript[],
  ): Promise<{ readonly live: LiveValue; readonly isRead: boolean } | null> {
    const { service } = this.#owner;
    const known = this.#known;
    this.#known = null;
    if (known !== null && isLive(known, service.now().wallMs)) return { live: known, isRead: false };
    const outcome = await this.#counted(readKey(service, this.#key));
    if (outcome.status === "refused") {
      answerAll(batch, { kind: "refused", code: outcome.code, message: outcome.message });
      return null;
    }
    const { found, value, version, expiryMs } = outcome;
    return { live: { exists: found, kind: "string", value, version, expiryMs }, isRead: true };
  }

  async #run(batch: readonly PendingScript[], live: LiveValue, isRead: boolean): Promise<void> {
    const { service } = this.#owner;
    const calls = batch.map(({ call }) => call);
    const answer = await this.#owner.run({ key: this.#key, live, now: service.now(), calls });
    if ("kind" in answer) {
      if (answer.kind === "late" || batch.length === 1) answerAll(batch, failureOf(answer));
      else {
        this.#alone = batch.length;
        await this.#again(batch);
      }
      return;
    }
    const { replies, changes, next } = answer;
    const operation = next === null ? null : commitOf(live, next);
    if (next === null || operation === null) {
      if (isRead) answerEach(batch, replies);
      else await this.#again(batch);
      return;
    }
    const written = this.#counted(writeKey(service, this.#key, operation));
    // If the value comes from a strong read, the scripts before the first change are complete without a commit.
    const count = isRead ? Math.max(0, changes.indexOf(true)) : 0;
    answerEach(batch.slice(0, count), replies);
    const left = batch.slice(count);
    const isChange = (_: PendingScript, index: number): boolean => changes[count + index] === true;
    const outcome = await written;
    switch (outcome.status) {
      case "ok":
        this.#conflicts = 0;
        this.#known = { ...next, version: outcome.version };
        answerEach(left, replies.slice(count));
        return;
      case "failed":
        this.#conflicts++;
        await this.#again(left);
        return;
      default: {
        // The write was refused, or its outcome is unknown. Only the scripts that changed the value get this error. The
        // scripts that changed nothing run again.
        this.#waiting = [...left.filter((script, index) => !isChange(script, index)), ...this.#waiting];
        const { message } = outcome;
        const isUnknown = outcome.status === "unknown";
        const reply = isUnknown
          ? failure(`UNKNOWN ${message}`)
          : { kind: "refused" as const, code: outcome.code, message };
        answerAll(left.filter(isChange), reply);
      }
    }
  }

  async #counted<Outcome>(operation: Promise<Outcome>): Promise<Outcome> {
    this.#owner.operations.begin();
    try {
      return await operation;
    } finally {
      this.#owner.operations.end();
    }
  }

  /** Queues a batch again that has changed nothing. `#nextBatch` then drops the scripts that have waited too long. */
  async #again(batch: readonly PendingScript[]): Promise<void> {
    this.#waiting = [...batch, ...this.#waiting];
    if (this.#conflicts >= 2)
      await setTimeout(Math.random() * Math.min(MAX_BACKOFF_MS, BACKOFF_MS * 2 ** this.#conflicts));
  }
}

function answerAll(scripts: readonly PendingScript[], reply: ScriptReply): void {
  for (const { done } of scripts) done(reply);
}

function answerEach(scripts: readonly PendingScript[], replies: readonly ScriptReply[]): void {
  for (const [index, { done }] of scripts.entries()) done(replies[index] ?? LOST);
}

export function failureOf(failed: RunFailure): ScriptReply {
  if (failed.kind === "late") return LATE;
  if (failed.kind === "broken")
    return failure(`ERR the script did not run, and nothing was changed: ${failed.message}`);
  return failure(`ERR the script was stopped after ${MAX_RUN_MS} ms, and nothing was changed`);
}

export function failure(text: string): ScriptReply {
  return { kind: "error", text };
}

/** False: the value has expired. */
function isLive({ expiryMs }: LiveValue, wallMs: number): boolean {
  return expiryMs === NO_EXPIRY || expiryMs > wallMs;
}

/** The write that replaces `live` by `next`; null: the key exists neither before nor after. */
function commitOf(live: LiveValue, next: LiveValue): Operation | null {
  const condition = { kind: "version", version: live.exists ? live.version : 0 } as const;
  if (next.exists) return { kind: "set", value: next.value, expiryMs: next.expiryMs, condition, returnOld: false };
  return live.exists ? { kind: "remove", condition, returnOld: false } : null;
}
