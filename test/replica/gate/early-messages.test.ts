/** Messages about slots that a replica has not imported yet wait for a limited time, and in limited number. */
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.js";
import {
  type EarlyMessage,
  EarlyMessages,
  MAX_EARLY_BYTES,
  MAX_EARLY_MESSAGES,
  MAX_EARLY_TICKS,
} from "../../../src/replica/gate/early-messages.js";
import { GENESIS } from "../../../src/paxos/entry.js";

function early(name: string, from = 1, tick = 1): EarlyMessage {
  const key = userKey(name);
  return {
    key,
    tick,
    input: { type: "message", from, message: { type: "fetch", key, position: tick, recover: false } },
  };
}

function holding(...messages: EarlyMessage[]): EarlyMessages {
  const held = new EarlyMessages();
  for (const message of messages) held.add(message);
  return held;
}

it("passes each message on once, when its key opens, in the order of arrival", () => {
  const held = holding(early("a", 1), early("b"), early("a", 2));
  expect(held.take((key) => key === userKey("a"))).toEqual([early("a", 1), early("a", 2)]);
  expect(held.take(() => true)).toEqual([early("b")]);
});

it("drops what a peer has sent before its loss (P31)", () => {
  const held = holding(early("a", 1), early("a", 2));
  held.fencePeer(1);
  expect(held.take(() => true)).toEqual([early("a", 2)]);
});

it("drops old messages, and those beyond the limit", () => {
  const held = holding(early("old"), ...Array.from({ length: MAX_EARLY_MESSAGES }, () => early("new", 1, 2)));
  held.dropOld(2 + MAX_EARLY_TICKS);
  expect(held.take(() => true)).toEqual(Array.from({ length: MAX_EARLY_MESSAGES - 1 }, () => early("new", 1, 2)));
});

it("keeps no large entries", () => {
  const key = userKey("k");
  const learn = (bytes: number): EarlyMessage => {
    const entry = { ...GENESIS, bytes: new Uint8Array(bytes) };
    return { key, tick: bytes, input: { type: "message", from: 1, message: { type: "learn", key, entry } } };
  };
  const held = holding(learn(MAX_EARLY_BYTES), learn(MAX_EARLY_BYTES + 1));
  expect(held.take(() => true).map(({ tick }) => tick)).toEqual([MAX_EARLY_BYTES]);
});
