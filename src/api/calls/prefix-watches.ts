/** All watches of prefixes of one node or client. A key costs only those that it concerns, and an idle one has no timer or listener. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { PrefixTree } from "../../services/keys/prefix-tree.ts";
import type { PrefixWatch } from "../../services/keys/prefix-watch.ts";
import type { ChangeReceiver } from "../../services/notifications/change-streams.ts";

const CHECK_MS = 500;

export interface PrefixReceiver extends ChangeReceiver {
  /** With `prefix`, only reports for those who want exactly that one may be missing. */
  onGap(prefix?: Key): void;
}

/** See `Backend`. */
interface PrefixWatchesHost {
  readonly clock: Clock;
  readonly closed: AbortSignal;
  follow(receiver: PrefixReceiver): () => void;
  want(prefix: Key): () => void;
  whyUninformed(): PlogError | null;
}

/** Without a failure, the node was closed. It must lead to `delete`. */
type End = (failure?: PlogError) => void;

export class PrefixWatches implements PrefixReceiver {
  /** Counts all that the watches learn from others. */
  news = 0;
  readonly #host: PrefixWatchesHost;
  readonly #byPrefix = new PrefixTree<PrefixWatch>();
  readonly #all = new Map<PrefixWatch, { readonly prefix: Key; readonly end: End; readonly unwant: () => void }>();
  #following: { timer: TimerHandle; readonly unwatch: () => void } | null = null;

  constructor(host: PrefixWatchesHost) {
    this.#host = host;
    host.closed.addEventListener("abort", () => {
      for (const { end } of this.#all.values()) end();
    });
  }

  add(prefix: Key, watch: PrefixWatch, end: End): void {
    const { clock } = this.#host;
    try {
      this.#all.set(watch, { prefix, end, unwant: this.#host.want(prefix) });
    } catch (error) {
      if (!(error instanceof PlogError)) throw error;
      end(error);
      return;
    }
    this.#byPrefix.add(prefix, watch);
    this.#following ??= { timer: clock.after(CHECK_MS, this.#check), unwatch: this.#host.follow(this) };
    const failure = this.#host.whyUninformed();
    if (failure !== null) end(failure);
  }

  delete(prefix: Key, watch: PrefixWatch): void {
    this.#byPrefix.delete(prefix, watch);
    this.#all.get(watch)?.unwant();
    if (!this.#all.delete(watch) || this.#all.size > 0) return;
    this.#following?.timer.cancel();
    this.#following?.unwatch();
    this.#following = null;
  }

  onChange(key: Key, version: number): void {
    this.news++;
    for (const watch of this.#byPrefix.find(key)) watch.onChange(key, version);
  }

  onGap(prefix?: Key): void {
    this.news++;
    if (prefix === undefined) for (const watch of this.#all.keys()) watch.onGap();
    else for (const watch of this.#byPrefix.find(prefix)) if (this.#all.get(watch)?.prefix === prefix) watch.onGap();
  }

  /**
   * Another call of the node has found or written the key, and its caller may keep it (L8). Without a version, it is a
   * string of any version. 0: the key may have any type.
   */
  note(key: Key, version = Infinity): void {
    this.news++;
    if (this.#all.size > 0) for (const watch of this.#byPrefix.find(key)) watch.onShown(key, version);
  }

  readonly #check = (): void => {
    const failure = this.#host.whyUninformed();
    if (failure !== null) for (const { end } of this.#all.values()) end(failure);
    if (this.#following !== null) this.#following.timer = this.#host.clock.after(CHECK_MS, this.#check);
  };
}
