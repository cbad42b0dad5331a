// Goal: the replicas of several groups on one node share its port, and each receives only its own group's frames.
// Method: transports on loopback, as in tcp-transport.test.ts.
import { describe, expect, it, vi } from "vitest";
import { FRAME_HELLO } from "../../src/net/framing.ts";
import { encodeFrame } from "../support/frames.ts";
import { encodeGreeting } from "../../src/net/handshake.ts";
import { connectRaw, helloOf, start } from "./harness.ts";

/** Node 0 with the groups 0 and 3, and node 1 in the same two. */
async function twoNodes(isShared: boolean) {
  const a0 = await start(0, {}, { hello: { group: 0 } });
  const a3 = await start(0, {}, { hello: { group: 3 }, on: a0 });
  const takesTrunk = vi.spyOn(a0.peerPort, "takesTrunk");
  const b0 = await start(1, { 0: a0.port }, { hello: { group: 0 }, isShared });
  const b3 = await start(1, { 0: a0.port }, { hello: { group: 3 }, on: b0, isShared });
  await Promise.all([a0, a3].map(({ sink }) => sink.event("connected 1")));
  await Promise.all([b0, b3].map(({ sink }) => sink.event("connected 0")));
  expect(takesTrunk).toHaveBeenCalledTimes(isShared ? 1 : 0);
  return { a0, a3, b0, b3 };
}

describe.each([
  ["a connection each", false],
  ["one trunk", true],
])("groups on one port, with %s,", (_how, isShared) => {
  it("receive nothing of the others", async () => {
    const { a0, a3, b0, b3 } = await twoNodes(isShared);
    expect(a3.sink.hellos).toEqual([helloOf(1, { group: 3 })]);
    b3.transport.send(0, [Buffer.from("three")]);
    b0.transport.send(0, [Buffer.from("zero")]);
    await Promise.all([a0, a3].map(({ sink }) => sink.until(() => sink.frames.length > 0)));
    expect(a0.sink.frames.map(({ payload }) => payload.toString())).toEqual(["zero"]);
    expect(a3.sink.frames.map(({ payload }) => payload.toString())).toEqual(["three"]);
  });

  it("keep the order of small and large frames", async () => {
    const { a0, a3, b0, b3 } = await twoNodes(isShared);
    const frames = [10, 3 << 20, 20, 70_000, 30].map((length, at) => Buffer.alloc(length, at));
    for (const frame of frames) for (const { transport } of [b0, b3]) transport.send(0, [frame]);
    for (const { sink } of [a0, a3]) {
      await sink.until(() => sink.frames.length === frames.length);
      expect(sink.frames.map(({ payload }, at) => frames[at]?.equals(payload))).toEqual(frames.map(() => true));
    }
  });

  it("disconnect and reconnect independently", async () => {
    const { a0, a3, b0, b3 } = await twoNodes(isShared);
    a3.transport.changeHello(helloOf(0, { group: 3, loss: 1 }));
    await b3.sink.until(() => b3.sink.hellos.length === 2);
    expect([a0.sink.count("closed"), b0.sink.count("closed")]).toEqual([0, 0]);
    await a3.stop();
    await b3.sink.until(() => b3.sink.events.some((event) => event.includes("group 3 has no replica here")));
    a0.transport.send(1, [Buffer.from("still there")]);
    await b0.sink.until(() => b0.sink.frames.length === 1);
    expect([a0.sink.count("closed"), b0.sink.count("closed")]).toEqual([0, 0]);
  });

  it("refuse an unknown group and another cluster, and name the reason", async () => {
    const { a0 } = await twoNodes(isShared);
    for (const [changes, reason] of [
      [{ group: 9 }, "group 9 has no replica here"],
      [{ group: 9, clusterId: "other" }, 'cluster id "other", expected "test"'],
    ] as const) {
      const client = await connectRaw(a0.port);
      client.socket.write(encodeFrame(FRAME_HELLO, encodeGreeting(helloOf(1, changes), 1)));
      await client.until(() => client.ended);
      expect(client.received.toString("latin1")).toContain(reason);
    }
  });
});
