// The notes of a member for the lists of calls (L11).
import { expect, it } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { ListNotes } from "../../src/replica/gate/list-notes.ts";

it("covers any number of patterns of one call, and leaves room for other lists", () => {
  let onRecord: (key: Key) => void = () => undefined;
  const notes = new ListNotes({
    context: { tick: 0, incarnation: 1 },
    stateOf: () => "",
    submit: () => () => true,
    listen: (listener) => (onRecord = listener ?? onRecord),
  });
  const begin = (list: string, pattern: string): string => notes.begin(list, { database: 0, pattern })?.id ?? "refused";
  const ids = Array.from({ length: 2000 }, (_, at) => begin("script", `user:${at}:*`));
  const other = begin("other", "room:*");
  const keys = ["user:0:a", "user:1999:a", "room:1"].map((name) => userKey(name));
  for (const key of keys) onRecord(key);
  expect(ids).not.toContain("refused");
  expect(notes.take(begin("script", "user:0:*"))).toEqual([keys[0]]);
  expect(notes.take(ids[1999] ?? "")).toContain(keys[1]);
  expect(notes.take(other)).toEqual([keys[2]]);
});
