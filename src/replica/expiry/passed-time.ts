/**
 * The time that a replica has promised never to go back behind, also after a restart. Lists leave out the values that
 * have expired by then, without tombstones (L10).
 */
import { nodeKey } from "../../base/key.ts";
import type { Context } from "../../paxos/context.ts";
import type { Store } from "../../storage/store.ts";
import type { ClusterTime } from "../common/cluster-time.ts";
import { LocalRecords } from "../common/local-records.ts";
import type { TurnLoop } from "../loop/turn.ts";

const KEY = nodeKey("passed-time");

export interface PassedTimeHost {
  readonly context: Pick<Context, "space" | "storeWorks">;
  readonly store: Store;
  readonly time: ClusterTime;
  readonly turns: Pick<TurnLoop, "putApart" | "endedThrough">;
}

export class PassedTime {
  readonly #host: PassedTimeHost;
  readonly #records: LocalRecords<"ms">;
  #durableMs = 0;
  #saving: { readonly ms: number; readonly token: number } | null = null;

  constructor(host: PassedTimeHost) {
    this.#host = host;
    this.#records = new LocalRecords(host.store, ["ms"]);
    this.#records.load([KEY], (_key, record) => (this.#durableMs = record?.ms ?? 0));
    // The promise is lost, as with a lost disk. Its record would keep the node from counting as whole.
    if (this.#records.damaged.has(KEY)) this.#records.drop(KEY);
    host.time.holdFrom(this.#durableMs);
  }

  /** The promise is durable, and so is each vote from before it. 0: there is none. */
  get ms(): number {
    const { context, time, turns } = this.#host;
    if (this.#saving !== null && turns.endedThrough >= this.#saving.token && context.storeWorks) {
      this.#durableMs = this.#saving.ms;
      this.#saving = null;
    }
    return this.#durableMs <= time.heldMs ? this.#durableMs : 0;
  }

  /** Begins to raise `ms`, if the cluster's time has reached `wantedMs`. False: the store has no space for that. */
  raise(wantedMs: number): boolean {
    const { context, time, turns } = this.#host;
    if (wantedMs <= this.ms || this.#saving !== null || time.earliestMs() < wantedMs) return true;
    if (context.space.lacksDisk) return false;
    time.holdFrom(wantedMs);
    this.#saving = { ms: wantedMs, token: turns.putApart(() => this.#records.put(KEY, { ms: wantedMs })) };
    return true;
  }
}
