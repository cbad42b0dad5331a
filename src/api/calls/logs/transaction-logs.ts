/** `tx.logs`: the appends of a transaction, at its caller. transaction-appends.ts answers them. */
import type { Bytes } from "../../../callers/bytes.ts";
import { asCalls, type Caller } from "../caller.ts";
import { checkOptions } from "../arguments.ts";
import { APPEND_NAMES, checkedAppend, indexOf, keyOf } from "./arguments.ts";
import type { AppendOptions } from "./types.ts";

/** The logs within a transaction. */
export class TransactionLogs {
  readonly #caller: Caller;

  /** @internal */
  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** @internal */
  static readonly callerOf = (logs: TransactionLogs): Caller => logs.#caller;

  /**
   * Appends an entry at the commit, and returns its index. Null: it would not get `expectedIndex`. If the log knows the `requestId`,
   * the call returns the first index, and the whole transaction writes nothing.
   *
   * @example
   * ```js
   * const send = async (tx) => {
   *   const index = await tx.logs.append("room/7", "hello", { requestId: "ann-1" });
   *   await tx.increment("messages");
   *   return index;
   * };
   * [await node.transaction(send), await node.transaction(send)]; // => [1, 1]
   * await node.increment("messages", 0); // => 1n
   * ```
   */
  async append(entity: string, entry: Bytes, options: AppendOptions = {}): Promise<number | null> {
    checkOptions("append", options, APPEND_NAMES);
    const append = checkedAppend(entry, options, Infinity); // its node knows the limit
    return indexOf(await this.#caller.ask("logs.append", keyOf(entity), append));
  }
}

asCalls(TransactionLogs.prototype, TransactionLogs.callerOf, { append: 3 }, "logs.");
