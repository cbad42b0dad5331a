// Goal: a page gives a vote back only after the answers of all peers, and only if none holds more than its entry (P31).
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { KeyState } from "../../../src/codec/anti-entropy.ts";
import { makeEntry } from "../../../src/paxos/entry.ts";
import { PagePoll } from "../../../src/replica/repair/page-poll.ts";

const key = userKey("k");
const fields = { position: 7, tombstone: false, version: 7, expiryMs: 0, leader: 0, coveredFrom: 1 };
const entry = makeEntry({ ...fields, value: new Uint8Array(1) }, []);
const PAGE = { entries: [{ key, entry }], unsettled: [], isPoll: true };
const SAME: KeyState = { key, top: 7, chosenPosition: 7, chosenHash: entry.hash, acceptedHash: 0, votes: true };

it.each([
  ["holds the same", [SAME], false, 8],
  ["is behind", [{ ...SAME, top: 6, chosenPosition: 6 }], false, 8],
  ["holds nothing", [], false, 8],
  ["has promised above the entry", [{ ...SAME, top: 8 }], false, null],
  ["has no vote", [{ ...SAME, votes: false }], false, null],
  ["may have lost the key", [], true, null],
  ["answers about other keys", [{ ...SAME, key: userKey("other") }], false, null],
])("judges a peer that %s", (_, keys, open, votesFrom) => {
  const poll = new PagePoll(PAGE, [1]);
  poll.onList(1, { keys, open });
  expect(poll.result()).toEqual([{ key, entry, votesFrom }]);
});

it.each([
  ["one peer is silent", PAGE, [1, 2]],
  ["the source holds more", { ...PAGE, unsettled: [key] }, [1]],
  ["the page was requested before the fence", { ...PAGE, isPoll: false }, [1]],
])("gives no vote if %s", (_, page, others) => {
  const poll = new PagePoll(page, others);
  poll.onList(1, { keys: [SAME], open: false });
  expect(poll.result()).toEqual([{ key, entry, votesFrom: null }]);
});
