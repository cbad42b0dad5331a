// Goal: a message leaves only after the batch that it depends on (P2). Method: envelopes and batches by hand.
import { describe, expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { HeldMessages } from "../../../src/replica/loop/held-messages.ts";
import { type OpenInstance, InstanceTable } from "../../../src/replica/loop/instance-table.ts";
import type { Envelope } from "../../../src/paxos/effects.ts";
import { newKeyInstance } from "../../../src/paxos/key-instance.ts";
import { emptyPLog } from "../../../src/paxos/plog.ts";

function slotOf(name: string): OpenInstance {
  return new InstanceTable().add(newKeyInstance(userKey(name), emptyPLog()));
}

function envelope(position: number): Envelope {
  return { to: 1, message: { type: "fetch", key: userKey("k"), position, recover: false } };
}

describe("held messages", () => {
  it("are returned with their batch", () => {
    const held = new HeldMessages();
    held.hold(envelope(1), held.nextToken);
    held.submitted(1);
    held.hold(envelope(2), held.nextToken);
    held.submitted(2);
    expect(held.pending).toBe(2);
    expect(held.take(1).envelopes).toEqual([envelope(1)]);
    expect([held.hasEnded(1), held.hasEnded(2), held.hasEnded(3)]).toEqual([true, false, false]);
    expect(held.take(2).envelopes).toEqual([envelope(2)]);
    expect(held.pending).toBe(0);
  });

  it("are returned in the order in which batches complete, which may differ for a large one (D14)", () => {
    const held = new HeldMessages();
    for (const token of [1, 2, 3]) {
      held.hold(envelope(token), token);
      held.submitted(token);
    }
    expect([held.take(2), held.take(3)].map((batch) => batch.envelopes)).toEqual([[envelope(2)], [envelope(3)]]);
    expect([1, 2, 3].map((token) => held.hasEnded(token))).toEqual([false, true, true]);
    expect(held.take(1).envelopes).toEqual([envelope(1)]);
  });

  it("wait for an earlier batch if their instance wrote nothing since", () => {
    const held = new HeldMessages();
    const slot = slotOf("k");
    held.addInstance(slot, 1);
    held.submitted(1);
    held.hold(envelope(7), slot.lastToken);
    expect(held.take(1).envelopes).toEqual([envelope(7)]);
  });

  it("list each instance of a batch once, with the number of its last record", () => {
    const held = new HeldMessages();
    const [first, second] = [slotOf("a"), slotOf("b")];
    held.addInstance(first, 1);
    held.addInstance(second, 4);
    held.addInstance(first, 3);
    held.submitted(1);
    held.addInstance(first, 5);
    const batch = held.take(1);
    expect(batch.instances).toEqual([first, second]);
    expect(batch.sequences).toEqual([3, 4]);
    held.submitted(2);
    expect(held.take(2).sequences).toEqual([5]);
  });

  it("require rising tokens, and cannot be added to a complete batch", () => {
    const held = new HeldMessages();
    expect(() => held.submitted(2)).toThrow(/tokens/);
    held.submitted(1);
    held.take(1);
    expect(() => held.hold(envelope(1), 1)).toThrow(/not complete/);
    expect(() => held.take(1)).toThrow(/once/);
  });
});
