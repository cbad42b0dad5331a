/** What the removal of expired values needs of its node. */
import type { Context } from "../../paxos/context.ts";
import type { Store } from "../../storage/store.ts";
import type { Counters } from "../common/counters.ts";
import type { ClientTable } from "../loop/client-table.ts";
import type { Requests } from "../loop/requests.ts";
import type { TurnLoop } from "../loop/turn.ts";
import type { Account } from "../../base/budget.ts";

export interface ExpiryHost {
  readonly context: Context;
  readonly store: Store;
  readonly clients: ClientTable;
  readonly counters: Counters;
  readonly requests: Requests;
  readonly turns: TurnLoop;
  readonly account: Account;
  /** True while collections forget expired values at a lower cost than tombstones would have (F12). */
  areCollected(): boolean;
}
