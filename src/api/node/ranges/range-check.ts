/**
 * Confirms the ranges of a run (L12). It lists what they have read once more, while the members note changes. So notes last only
 * for a commit, however slow the function is, and cover only the parts that were read.
 */
import type { Key } from "../../../base/key.ts";
import { PlogError } from "../../../base/plog-error.ts";
import { SpanGuard } from "../../../executor/lists/span-guard.ts";
import type { Loaded } from "../../../executor/transactions/commits.ts";
import { sleep } from "../../../services/common/timers.ts";
import { listNoted, type ReadSpan, type SpanList } from "../../../services/keys/noted-spans.ts";
import { entriesIn, sortedKeys } from "../../../storage/sorted-keys.ts";
import type { KeyState } from "../../../values/content.ts";
import { isFound, type RangedRun } from "./run-ranges.ts";

/** A record within a range need not be a change. So the function runs again only if a list differs, or after so many tries. */
const MOST_TRIES = 4;
const MOST_PAUSE_MS = 250;

/** Returns the keys that have changed, or none. Rejects if `guard` has failed. */
type Confirm = (guard: SpanGuard) => Promise<readonly Key[]>;

export class RangeCheck {
  readonly #run: RangedRun;
  readonly #reads: readonly ReadSpan[];
  readonly #unread: readonly Key[];

  /** `unread`: keys of the commit that the run may not have loaded. Those within a range become keys of the run, as doubtful ones do. */
  constructor(run: RangedRun, reads: readonly ReadSpan[], unread: readonly Key[]) {
    this.#run = run;
    this.#reads = reads;
    this.#unread = unread;
  }

  /** Returns what `confirm` does, or null if the keys of a range have changed. */
  async around(confirm: Confirm): Promise<readonly Key[] | null> {
    const { listings, calls, patience } = this.#run;
    const { clock } = calls.host;
    for (let tries = 1; ; tries++) {
      let sinceMs = 0;
      const ending = await listings.inTurn(this.#reads.length, patience, () => {
        sinceMs = clock.tick();
        return this.#try(confirm);
      });
      if (ending !== "unsure") return ending;
      if (tries === MOST_TRIES) return null;
      // Two transactions that write into each other's ranges both fail. One of them must come first.
      const longestMs = Math.min(MOST_PAUSE_MS, (1 + clock.tick() - sinceMs) * 2 ** tries);
      await patience.wait(sleep(clock, Math.floor(listings.random() * longestMs)));
    }
  }

  /** For a run that writes nothing. Its keys were loaded before this moment, and are read again after it. Rejects like a commit. */
  async takeMoment(guard: SpanGuard, keys: readonly Key[]): Promise<void> {
    const { listings, calls } = this.#run;
    await listings.within(calls, [], function* ({ executor }) {
      const holds = yield* guard.holds(executor.lister, keys);
      return holds ? {} : { code: "BUSY", message: "a range of the transaction may have changed" };
    });
  }

  async #try(confirm: Confirm): Promise<readonly Key[] | null | "unsure"> {
    const { listings, calls } = this.#run;
    const spans = this.#reads.map(({ span }) => span);
    const { notedFor, lists } = await listings.within(calls, spans, (services) => listNoted(services, this.#reads));
    const untilMs = this.#firstExpiry(lists);
    const guard = new SpanGuard({ notedFor, spans, hasExpired: () => listings.wallMs() >= untilMs });
    try {
      if (!this.areSureKeysFound(lists)) return null;
      this.doubtUnreadKeys(lists);
      await this.#load(lists.flatMap(({ doubtful }) => doubtful));
      if (!this.areFoundKeysLeft(lists)) return null;
      const lost = await confirm(guard);
      return lost.length > 0 && (await this.#areStillAbsent(lost)) ? "unsure" : lost;
    } catch (error) {
      if (guard.hasFailed && error instanceof PlogError && error.outcome !== "unknown") return "unsure";
      throw error;
    } finally {
      listings.endNotes(notedFor);
    }
  }

  /** Otherwise another transaction could create such a key between the list and the commit, and nothing would show that. */
  doubtUnreadKeys(lists: readonly SpanList[]): void {
    const unread = sortedKeys<true>();
    for (const key of this.#unread) if (this.#baseOf(key) === null) unread.set(key, true);
    for (const [at, { span }] of this.#reads.entries())
      for (const [key] of entriesIn(unread, span)) lists[at]?.doubtful.push(key);
  }

  /** A collection raises the stamps of absent keys. With their new stamps, the check can be repeated without the function. */
  async #areStillAbsent(keys: readonly Key[]): Promise<boolean> {
    const isAbsent = (key: Key): boolean => this.#baseOf(key)?.content === null;
    if (!keys.every(isAbsent)) return false;
    for (const key of keys) this.#run.draftOf(key).base = null;
    await this.#load(keys);
    return keys.every(isAbsent);
  }

  /** Otherwise a list can be incomplete. */
  areSureKeysFound(lists: readonly SpanList[]): boolean {
    return this.#reads.every(({ found }, at) => lists[at]?.sure.keys().every((key) => found.has(key)));
  }

  /** A key of the run counts as it was loaded, because the commit checks its stamp. */
  areFoundKeysLeft(lists: readonly SpanList[]): boolean {
    return this.#reads.every(({ found, onlyStrings }, at) => {
      const exists = (key: Key): boolean => {
        const base = this.#baseOf(key);
        return base === null ? lists[at]?.sure.has(key) === true : isFound(base, onlyStrings);
      };
      return found.values().every(exists) && lists[at]?.doubtful.every((key) => found.has(key) || !exists(key));
    });
  }

  /** The commit reads the keys of the run itself, and so notices their expiry. */
  #firstExpiry(lists: readonly SpanList[]): number {
    let firstMs = Infinity;
    for (const { sure } of lists)
      for (const [key, expiryMs] of sure) if (expiryMs < firstMs && this.#baseOf(key) === null) firstMs = expiryMs;
    return firstMs;
  }

  #baseOf(key: Key): KeyState | null {
    return this.#run.drafts.get(key)?.base ?? null;
  }

  /** An undecided entry or an intent can take effect without a further record. So each doubtful key becomes a key of the run. */
  async #load(doubtful: readonly Key[]): Promise<void> {
    const run = this.#run;
    for (let keys = [...new Set(doubtful)].filter((key) => this.#baseOf(key) === null); keys.length > 0;) {
      const asked = keys;
      const first = await run.calls.ask<readonly Loaded[]>(({ commits }, done) => commits.load(asked, "strong", done));
      for (const [at, loaded] of first.entries()) {
        if (loaded.status === "refused") throw new PlogError(loaded.code, loaded.message, "not-applied");
        run.draftOf(asked[at] as Key, loaded); // there is a key for each state
      }
      keys = asked.slice(first.length);
    }
  }
}
