/** `tx.logs`: the appends of a transaction, at its caller. transaction-appends.ts answers them. */
import type { Bytes } from "../../../callers/bytes.ts";
import { asCalls, type Caller } from "../caller.ts";
import { checkOptions } from "../arguments.ts";
import { APPEND_NAMES, checkedAppend, indexOf, keyOf } from "./arguments.ts";
import type { AppendOptions } from "./types.ts";

/** The logs within a transaction. */
export class TransactionLogs {
  readonly #caller: Caller;
  readonly #prefix: string;

  /** @internal */
  constructor(caller: Caller, prefix = "") {
    this.#prefix = prefix;
    this.#caller = caller;
  }

  /** @internal */
  static readonly callerOf = (logs: TransactionLogs): Caller => logs.#caller;

  /**
   * Appends an entry at the commit, and returns its index. If the log knows the `requestId`,
   * an earlier try was applied: this call and the transaction reject with REPEATED. Transactions that append to one log conflict,
   * unless they use `tx.batch`.
   *
   * @example
   * ```js
   * const send = (tx) => tx.logs.append("room/7", "hello", { requestId: "ann-1" });
   * await node.transaction(send); // => 1
   * await node.transaction(send).catch(({ code, outcome, index }) => [code, outcome, index]); // => ["REPEATED", "applied", 1]
   * ```
   */
  append(
    entity: string,
    entry: Bytes,
    options?: AppendOptions & { readonly expectedIndex?: undefined },
  ): Promise<number>;
  /**
   * The same with a condition. Null: the entry would not get `expectedIndex`.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.logs.append("room/7", "hello", { expectedIndex: 2 })); // => null
   * ```
   */
  append(entity: string, entry: Bytes, options?: AppendOptions): Promise<number | null>;
  async append(entity: string, entry: Bytes, options: AppendOptions = {}): Promise<number | null> {
    checkOptions("append", options, APPEND_NAMES);
    const append = checkedAppend(entry, options, Infinity); // its node knows the limit
    return indexOf(await this.#caller.ask("logs.append", keyOf(this.#prefix, entity), append));
  }
}

asCalls(TransactionLogs.prototype, TransactionLogs.callerOf, { append: 3 }, "logs.");
