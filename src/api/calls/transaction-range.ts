/** The caller's side of a range in a transaction. node/ranges/run-ranges.ts answers its pages. */
import { rawKey } from "../../base/key.ts";
import { shownName } from "../errors.ts";
import type { RangeSource } from "./range.ts";
import { versionedOf } from "./versioned.ts";
import type { Caller } from "./caller.ts";

/** For each run, the number of its last range. */
const lastNumbers = new WeakMap<Caller, number>();

/** The source of one range. Its first request fixes which writes of the run it sees. */
export function sourceIn(run: Caller): RangeSource {
  const number = (lastNumbers.get(run) ?? 0) + 1;
  lastNumbers.set(run, number);
  return {
    beginsAtOnce: true,
    closed: { throwIfAborted: () => run.checkOpen?.() },
    page: (query) => run.call("range", shownName(rawKey(query.span.low)), () => run.ask("range", query, number)),
    complete: ({ content, version }) => content && versionedOf(content, version),
  };
}
