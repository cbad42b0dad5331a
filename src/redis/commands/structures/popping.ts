/** Pops from the first of several keys that has elements, at once or blocking (C21). For lists and sorted sets. */
import { clientBytes, type Key } from "../../../base/key.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import { blockingCall, type DataHandler, type DataPlan } from "../../plans/data-plan.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";
import type { DataType, Notify } from "./data-types.ts";
import { type Item, writeItems } from "./shapes.ts";
import { command, NO_NUMKEYS, refuse, run, SYNTAX, type Words } from "../../plans/words.ts";

/** Returns false, and writes no reply, if there is nothing to pop. */
export type Attempt = (keyspace: Keyspace, out: ReplyWriter, hasWaited: boolean) => boolean;

export interface Popping<Structure, End, Popped> {
  readonly type: DataType<Structure>;
  readonly ends: readonly End[];
  readonly pop: (structure: Structure, end: End, count: number, notify: Notify) => Popped[];
  readonly write: (out: ReplyWriter, popped: Popped) => void;
}

export function timeoutMsAt(words: Words, index: number): number {
  const timeoutMs = Math.ceil(1000 * words.double(index, "ERR timeout is not a float or out of range"));
  if (timeoutMs < 0) refuse("ERR timeout is negative");
  return timeoutMs < 2 ** 63 ? Math.abs(timeoutMs) : refuse("ERR timeout is out of range");
}

const nullArray = (out: ReplyWriter): void => out.nullArray();

/** `timeoutMs` is null for a command that does not block. `atOnce` writes its reply if there is nothing to pop. */
export function popPlan(
  keys: readonly Key[],
  timeoutMs: number | null,
  attempt: Attempt,
  atOnce = nullArray,
): DataPlan {
  if (timeoutMs === null) {
    return run(keys, (keyspace, out) => {
      if (!attempt(keyspace, out, false)) atOnce(out);
    });
  }
  return blockingCall(keys, { timeoutMs, onTimeout: nullArray, atOnce }, (keyspace, out, note) =>
    attempt(keyspace, out, note !== null) ? undefined : "",
  );
}

/** A key of another type is an error at first. A client that already waits goes on waiting. */
export function fromFirst<Structure>(
  type: DataType<Structure>,
  keys: readonly Key[],
  pop: (structure: Structure, key: Key, keyspace: Keyspace, out: ReplyWriter) => void,
): Attempt {
  return (keyspace, out, hasWaited) => {
    const key = keys.find((one) => (hasWaited ? keyspace.kindOf(one) === type.kind : keyspace.kindOf(one) !== null));
    if (key !== undefined) pop(type.open(keyspace, key), key, keyspace, out);
    return key !== undefined;
  };
}

/** BLPOP and its relatives: key... timeout. */
export function blockingPop<Structure, End, Popped extends Item | readonly Item[]>(
  { type, pop }: Popping<Structure, End, Popped>,
  end: End,
): DataHandler {
  return command((words) => {
    const keys = words.keys(1, -1);
    const attempt = fromFirst(type, keys, (structure, key, keyspace, out) => {
      const popped: (Item | readonly Item[])[] = pop(structure, end, 1, (event) => type.notify(keyspace, key, event));
      writeItems(out, [clientBytes(key), ...popped.flat()]);
    });
    return popPlan(keys, timeoutMsAt(words, words.length - 1), attempt);
  });
}

/** LMPOP and its relatives: [timeout] numkeys key... end [COUNT count]. */
export function multiplePop<Structure, End extends string, Popped>(
  { type, ends, pop, write }: Popping<Structure, End, Popped>,
  mode: "at-once" | "blocking",
): DataHandler {
  const first = mode === "blocking" ? 3 : 2;
  return command((words) => {
    const endAt = first + words.atLeast(1, first - 1, NO_NUMKEYS);
    const end = words.oneOf(endAt, ends);
    const hasCount = words.length > endAt + 1 && words.option(endAt + 1) === "count";
    const count = hasCount ? words.atLeast(1, endAt + 2, "ERR count should be greater than 0") : 1;
    if (words.length > endAt + (hasCount ? 3 : 1)) refuse(SYNTAX);
    const keys = words.keys(first, endAt);
    const attempt = fromFirst(type, keys, (structure, key, keyspace, out) => {
      const popped = pop(structure, end, count, (event) => type.notify(keyspace, key, event));
      out.array(2);
      out.latin1(clientBytes(key));
      out.array(popped.length);
      for (const one of popped) write(out, one);
    });
    return popPlan(keys, mode === "blocking" ? timeoutMsAt(words, 1) : null, attempt);
  });
}
