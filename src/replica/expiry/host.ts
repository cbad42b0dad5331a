/** What the removal of expired values needs of its node. */
import type { Context } from "../../paxos/context.js";
import type { Store } from "../../storage/store.js";
import type { ClientTable } from "../loop/client-table.js";
import type { TurnLoop } from "../loop/turn.js";
import type { Counters } from "../common/counters.js";

export interface ExpiryHost {
  readonly context: Context;
  readonly store: Store;
  readonly clients: ClientTable;
  readonly counters: Counters;
  readonly requestTicks: number;
  readonly turns: TurnLoop;
}
