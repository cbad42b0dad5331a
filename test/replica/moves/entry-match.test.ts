// Goal: a copy stores only entries that it has asked for, each once, and asks again for the rest (M3).
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { KeyEntry } from "../../../src/codec/entry-page.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { matchEntries } from "../../../src/replica/moves/entry-match.ts";
import type { HeldKey } from "../../../src/replica/moves/exchange.ts";

function sent(name: string, position: number): KeyEntry {
  const fields = { position, tombstone: false, version: position, expiryMs: 0, leader: 0, coveredFrom: 1 };
  return { key: userKey(name), entry: makeEntry({ ...fields, value: new Uint8Array(1) }, []) };
}

const listed = ({ key, entry: { position, hash } }: KeyEntry): HeldKey => ({ key, position, hash });
const [a, b, older, newer, other] = [sent("a", 5), sent("b", 5), sent("b", 4), sent("b", 6), sent("other", 5)];

it.each([
  ["all keys", [a, b], false, [a, b], [], true],
  ["the first keys", [a], false, [a], [b], true],
  ["another order", [b, a], false, [b, a], [], true],
  ["a key twice", [a, a], false, [a], [b], true],
  ["a key that nobody asked for", [other, b], false, [b], [a], true],
  ["a newer entry", [a, newer], true, [a, newer], [], false],
  ["an older entry from the old group", [a, older], false, [a, older], [], false],
  ["an older entry from the own group", [a, older], true, [a], [b], true],
])("matches an answer with %s", (_, entries, refusesOlder, usable, rest, isAsListed) => {
  expect(matchEntries([a, b].map(listed), entries, refusesOlder)).toEqual({
    usable,
    rest: rest.map(listed),
    isAsListed,
  });
});
