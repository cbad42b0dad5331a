// Goal: a node takes the messages of another one once and in their order, or learns of a loss, and nobody waits long for it.
// Method: three nodes on virtual time, whose connections delay, lose and cut messages as a seed decides.
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Random } from "../../src/base/random.ts";
import { Relay } from "../../src/mesh/relay.ts";
import { NodeCalls } from "../../src/services/common/node-calls.ts";
import { decodeBatch, encodeBatch } from "../../src/services/notifications/message-batch.ts";
import { MessageStreams } from "../../src/services/notifications/message-streams.ts";
import { CLOCK } from "./faked-clock.ts";

const IDS = ["n1", "n2", "n3"];

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** n1 sends numbers to n2. `delayMs` gives the time of a message between two nodes, or null if it is lost. */
function network(delayMs: (from: string, to: string) => number | null, random = new Random(1)) {
  const relays = IDS.map((id) => new Relay(IDS, id, [IDS]));
  const taken: (number | "lost")[] = [];
  const nodes = relays.map((relay, at) => {
    const nodeId = IDS[at] ?? "";
    relay.add({
      nodeIds: IDS,
      sendRelay: (peer, message) => {
        const ms = delayMs(nodeId, IDS[peer] ?? "");
        if (ms !== null) setTimeout(() => relays[peer]?.receive(message), ms);
        return true;
      },
    });
    const calls = new NodeCalls(relay, CLOCK, () => random.next32() / 2 ** 32);
    const streams = new MessageStreams({
      ...{ nodeId, calls, clock: CLOCK, random: () => random.next32() / 2 ** 32 },
      others: () => IDS.filter((id) => id !== nodeId),
      isReachable: () => true,
      soon: (run) => void setTimeout(run, 0),
      inTurn: (deliver) => deliver(),
      onLost: () => taken.push("lost"),
    });
    streams.handle("publish", (bytes) => taken.push(Buffer.from(bytes).readUInt32LE(0)) && 7);
    return { calls, streams };
  });
  const counts: { readonly receivers: number; readonly afterMs: number }[] = [];
  let sent = 0;
  const send = (bytes = 4): void => {
    const [message, tick] = [Buffer.alloc(bytes), CLOCK.tick()];
    message.writeUInt32LE(sent++);
    nodes[0]?.streams.send("publish", ["n2"], message, (receivers) =>
      counts.push({ receivers, afterMs: CLOCK.tick() - tick }),
    );
  };
  return { nodes, taken, counts, send, all: () => Array.from({ length: sent }, (_, number) => number) };
}

it("delivers each message once and in order, over connections that lose and reorder", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const { taken, counts, send, all } = network(() => (random.chance(0.1) ? null : random.below(20)), random);
    for (let step = 0; step < 100; step++) {
      for (let count = random.below(5); count > 0; count--) send(random.chance(0.01) ? 1 << 20 : 4);
      vi.advanceTimersByTime(random.below(30));
    }
    vi.advanceTimersByTime(9000);
    expect(taken, `seed ${seed}`).toEqual(all());
    expect(counts.length).toBe(taken.length);
    vi.clearAllTimers();
  }
});

it("waits once for a node that hangs, and delivers the messages when it returns", () => {
  let isHanging = true;
  const { taken, counts, send, all } = network((_from, to) => (isHanging && to === "n2" ? null : 1));
  for (let step = 0; step < 5; step++, vi.advanceTimersByTime(1000)) send();
  expect(counts.map(({ afterMs }) => afterMs > 0)).toEqual([true, false, false, false, false]);
  isHanging = false;
  vi.advanceTimersByTime(2000);
  send();
  vi.advanceTimersByTime(10);
  expect(taken).toEqual(all());
  expect(counts.at(-1)?.receivers).toBe(7);
});

it.each([
  ["too old", 1, 4, 15_000],
  ["too many", 18, 8 << 20, 0],
])("tells a node that returns of messages that were %s", (_, count, bytes, waitMs) => {
  let isHanging = true;
  const { taken, send } = network((_from, to) => (isHanging && to === "n2" ? null : 1));
  for (let step = 0; step < count; step++) send(bytes);
  vi.advanceTimersByTime(waitMs);
  isHanging = false;
  send();
  vi.advanceTimersByTime(5000);
  expect([taken[0], taken.at(-1)]).toEqual(["lost", count]);
});

it("goes through a third node while two nodes are cut off from each other", () => {
  const { taken, send, all } = network((from, to) => (from === "n3" || to === "n3" ? 1 : null));
  for (let step = 0; step < 30; step++, vi.advanceTimersByTime(1000)) send();
  expect(taken).toEqual(all());
});

it("slows senders down while much waits for a node that answers", () => {
  const { nodes, send, taken } = network(() => 50);
  for (let step = 0; step < 10; step++) send(1 << 20);
  const takenAtRoom: number[] = [];
  nodes[0]?.streams.whenRoom(() => takenAtRoom.push(taken.length));
  vi.advanceTimersByTime(2000);
  expect(takenAtRoom).toHaveLength(1);
  expect(takenAtRoom[0]).toBeGreaterThanOrEqual(6);
});

it("reads the batches that it writes, and survives damaged ones", () => {
  const random = new Random(1);
  const head = { to: "n2", stream: 0.5, first: 3, oldest: 1, lostBefore: 0, lostAgeMs: 9 };
  for (let round = 0; round < 300; round++) {
    const items = Array.from({ length: random.below(4) }, () => {
      return { kind: "events", ageMs: random.next32(), bytes: Buffer.alloc(random.below(20), round) } as const;
    });
    const bytes = encodeBatch(head, items);
    expect(decodeBatch(bytes)).toEqual({ head, items });
    expect(decodeBatch(bytes.subarray(0, -1))).toBeNull();
    bytes[random.below(bytes.length)] = random.below(256);
    expect(() => decodeBatch(bytes)).not.toThrow();
  }
});
