/** What the removal of expired values needs of its node. */
import type { Context } from "../../paxos/context.js";
import type { Store } from "../../storage/store.js";
import type { Counters } from "../common/counters.js";
import type { ClientTable } from "../loop/client-table.js";
import type { Requests } from "../loop/requests.js";
import type { TurnLoop } from "../loop/turn.js";

export interface ExpiryHost {
  readonly context: Context;
  readonly store: Store;
  readonly clients: ClientTable;
  readonly counters: Counters;
  readonly requests: Requests;
  readonly turns: TurnLoop;
}
