/**
 * Goal: frames between two nodes arrive whole and in order, connections are reopened, and a refused client learns the
 * reason. Method: real transports on loopback, and clients whose bytes the test writes. Every wait is for an event,
 * none for a time.
 */
import { describe, expect, it } from "vitest";
import { FRAME_DATA, FRAME_HELLO, FRAME_WELCOME } from "../../src/net/framing.ts";
import { encodeFrame } from "../support/frames.ts";
import { encodeGreeting } from "../../src/net/handshake.ts";
import type { Hello } from "../../src/net/transport.ts";
import { connectRaw, helloOf, type RawPeer, type Running, start } from "./harness.ts";

async function pair(limits = {}): Promise<readonly [Running, Running]> {
  const low = await start(0, {}, { limits });
  const high = await start(1, { 0: low.port }, { limits });
  await Promise.all([low.sink.event("connected 1"), high.sink.event("connected 0")]);
  return [low, high];
}

/** Performs the handshake with a listening transport. */
async function join(port: number, hello: Hello, attempt: number): Promise<RawPeer> {
  const peer = await connectRaw(port);
  peer.socket.write(encodeFrame(FRAME_HELLO, encodeGreeting(hello, attempt)));
  await peer.until(() => peer.received.length > 0);
  peer.socket.write(encodeFrame(FRAME_WELCOME, new Uint8Array(0)));
  return peer;
}

describe("two nodes", () => {
  it("connect, and each receives the other's hello", async () => {
    const [low, high] = await pair();
    expect(low.sink.hellos).toEqual([helloOf(1)]);
    expect(high.sink.hellos).toEqual([helloOf(0)]);
  });

  it("reconnect when one of them changes its hello, whichever side connects (P31)", async () => {
    const [low, high] = await pair();
    low.transport.changeHello(helloOf(0, { loss: 1 }));
    await high.sink.until(() => high.sink.hellos.length === 2);
    high.transport.changeHello(helloOf(1, { loss: 2, lossAll: 2 }));
    await low.sink.until(() => low.sink.hellos.at(-1)?.loss === 2);
    await high.sink.until(() => high.sink.hellos.length === 3);
    expect(high.sink.hellos.at(-1)).toEqual(helloOf(0, { loss: 1 }));
    expect(low.sink.hellos.at(-1)).toEqual(helloOf(1, { loss: 2, lossAll: 2 }));
    expect(low.transport.send(1, [Buffer.from("after")])).toBe(true);
    await high.sink.until(() => high.sink.frames.length === 1);
  });

  it("hear each other no more when another machine has replaced one of them (P33)", async () => {
    const [low, high] = await pair();
    low.transport.replacePeer({ replica: 1, nodeId: "new", host: "127.0.0.1", port: 1 });
    await low.sink.event("closed 1");
    expect(await high.sink.event("closed 0")).toContain("new has replaced this node");
    expect(await high.sink.event("refused 0")).toContain("not a node of this configuration");
    const nodes = [
      { replica: 0, nodeId: "n0", host: "127.0.0.1", port: low.port },
      { replica: 1, nodeId: "new", host: "127.0.0.1", port: 1 },
    ];
    const by = await start(1, {}, { nodes, hello: { nodeId: "new" } });
    await by.sink.event("connected 0");
    await low.sink.until(() => low.sink.hellos.at(-1)?.nodeId === "new");
  });

  it("connect to the machine that has replaced a peer (P33)", async () => {
    const [low, high] = await pair();
    const by = await start(0, {}, { hello: { nodeId: "new" } });
    high.transport.replacePeer({ replica: 0, nodeId: "new", host: "127.0.0.1", port: by.port });
    await high.sink.until(() => high.sink.hellos.at(-1)?.nodeId === "new");
    expect(low.sink.count("connected 1")).toBe(1);
  });

  it("exchange many frames in order, in both directions", async () => {
    const [low, high] = await pair();
    const count = 5000;
    for (let i = 0; i < count; i++) {
      expect(low.transport.send(1, [Buffer.from(`down ${i}`)])).toBe(true);
      expect(high.transport.send(0, [Buffer.from(`up ${i}`)])).toBe(true);
    }
    await high.sink.until(() => high.sink.frames.length === count);
    await low.sink.until(() => low.sink.frames.length === count);
    expect(high.sink.frames.every(({ peer, payload }, i) => peer === 0 && String(payload) === `down ${i}`)).toBe(true);
    expect(low.sink.frames.every(({ peer, payload }, i) => peer === 1 && String(payload) === `up ${i}`)).toBe(true);
  });

  it("exchange large frames and empty ones", async () => {
    const [low, high] = await pair();
    const large = Buffer.alloc(17 << 20, "plog");
    expect(low.transport.send(1, [large])).toBe(true);
    expect(low.transport.send(1, [Buffer.alloc(0)])).toBe(true);
    expect(low.transport.send(1, [large])).toBe(true);
    await high.sink.until(() => high.sink.frames.length === 3);
    const [first, second, third] = high.sink.frames.map(({ payload }) => payload);
    expect(first?.equals(large)).toBe(true);
    expect(second?.length).toBe(0);
    expect(third?.equals(large)).toBe(true);
  });

  it("copy a frame before send returns", async () => {
    const [low, high] = await pair();
    const payload = Buffer.from("before");
    low.transport.send(1, [payload]);
    payload.fill("x");
    await high.sink.until(() => high.sink.frames.length === 1);
    expect(String(high.sink.frames[0]?.payload)).toBe("before");
  });

  it("cannot send to a peer that is not connected, nor to themselves", async () => {
    const low = await start(0);
    expect(low.transport.send(1, [Buffer.from("x")])).toBe(false);
    expect(low.transport.send(0, [Buffer.from("x")])).toBe(false);
    expect(low.transport.send(9, [Buffer.from("x")])).toBe(false);
  });

  it("reconnect after one of them disconnects, and the other learns the reason", async () => {
    const [low, high] = await pair();
    low.transport.disconnect(1, "not bound");
    expect(low.sink.events.at(-1)).toBe("closed 1: not bound");
    expect(low.transport.send(1, [Buffer.from("x")])).toBe(false);
    expect(await high.sink.event("closed 0")).toBe("closed 0: refused by the peer: not bound");
    await low.sink.until(() => low.sink.count("connected 1") === 2);
    await high.sink.until(() => high.sink.count("connected 0") === 2);
    low.transport.send(1, [Buffer.from("again")]);
    await high.sink.until(() => high.sink.frames.length === 1);
  });

  it("reconnect after the listening one was restarted", async () => {
    const [low, high] = await pair();
    await low.stop();
    await high.sink.event("closed 0");
    const back = await start(0, {}, { port: low.port, hello: { incarnation: 2, nonce: 5 } });
    await back.sink.event("connected 1");
    await high.sink.until(() => high.sink.count("connected 0") === 2);
    expect(high.sink.hellos.at(-1)).toEqual(helloOf(0, { incarnation: 2, nonce: 5 }));
  });

  it("connect as soon as the other one listens", async () => {
    const probe = await start(0);
    await probe.stop();
    const high = await start(1, { 0: probe.port });
    const low = await start(0, {}, { port: probe.port });
    await Promise.all([low.sink.event("connected 1"), high.sink.event("connected 0")]);
    expect(high.sink.count("closed")).toBe(0);
  });

  it("may disconnect while a frame is delivered; no later frame of the same piece follows", async () => {
    const [low, high] = await pair();
    high.sink.onEachFrame = () => high.transport.disconnect(0, "enough");
    for (let i = 0; i < 10; i++) low.transport.send(1, [Buffer.from("x")]);
    await low.sink.event("closed 1");
    expect(high.sink.frames).toHaveLength(1);
  });

  it("report nothing after they were closed", async () => {
    const [low, high] = await pair();
    const before = low.sink.events.length;
    await low.stop();
    await high.sink.event("closed 0");
    expect(low.sink.events).toHaveLength(before);
    expect(low.transport.send(1, [Buffer.from("x")])).toBe(false);
  });
});

describe("three nodes", () => {
  it("have one connection per pair", async () => {
    const a = await start(0);
    const b = await start(1, { 0: a.port });
    const c = await start(2, { 0: a.port, 1: b.port });
    await a.sink.until(() => a.sink.count("connected") === 2);
    await b.sink.until(() => b.sink.count("connected") === 2);
    await c.sink.until(() => c.sink.count("connected") === 2);
    a.transport.send(2, [Buffer.from("a to c")]);
    b.transport.send(2, [Buffer.from("b to c")]);
    await c.sink.until(() => c.sink.frames.length === 2);
    expect(c.sink.frames.map(({ peer, payload }) => `${peer} ${payload}`).sort()).toEqual(["0 a to c", "1 b to c"]);
  });
});

describe("a peer that connects again", () => {
  it("replaces an older connection of the same process, which ends first", async () => {
    const low = await start(0);
    const old = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    const young = await join(low.port, helloOf(1), 2);
    await low.sink.until(() => low.sink.count("connected 1") === 2);
    expect(low.sink.events).toEqual([
      "connected 1",
      "closed 1: replaced by a newer connection of the same peer",
      "connected 1",
    ]);
    await old.end();
    young.socket.write(encodeFrame(FRAME_DATA, Buffer.from("young")));
    await low.sink.until(() => low.sink.frames.length === 1);
  });

  it("does not replace the connection of another process that still runs", async () => {
    const low = await start(0);
    const running = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    const other = await connectRaw(low.port);
    other.socket.write(encodeFrame(FRAME_HELLO, encodeGreeting(helloOf(1, { incarnation: 2, nonce: 77 }), 9)));
    expect(String(await other.end())).toContain("another process is connected as n1");
    running.socket.write(encodeFrame(FRAME_DATA, Buffer.from("still here")));
    await low.sink.until(() => low.sink.frames.length === 1);
    expect(low.sink.count("closed")).toBe(0);
  });

  it("replaces the connection of another process that is silent, as after a power cut", async () => {
    const low = await start(0, {}, { limits: { keepaliveMs: 20, silentIntervals: 1_000_000 } });
    const dead = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    await start(1, { 0: low.port }, { hello: { incarnation: 2, nonce: 77 } });
    await low.sink.until(() => low.sink.count("connected 1") === 2);
    expect(low.sink.events).toContain("closed 1: replaced by a newer connection of the same peer");
    await dead.end();
  });

  it("replaces the connection of another process that the node distrusts", async () => {
    const low = await start(0);
    const copy = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    low.sink.distrusted.add(1);
    await join(low.port, helloOf(1, { incarnation: 2, nonce: 77 }), 1);
    await low.sink.until(() => low.sink.count("connected 1") === 2);
    await copy.end();
  });

  it("does not replace a later connection of the same process", async () => {
    const low = await start(0);
    await join(low.port, helloOf(1), 5);
    await low.sink.event("connected 1");
    const stale = await connectRaw(low.port);
    stale.socket.write(encodeFrame(FRAME_HELLO, encodeGreeting(helloOf(1), 4)));
    expect(String(await stale.end())).toContain("older attempt");
    expect(low.sink.count("closed")).toBe(0);
  });

  it("replaces nothing before its handshake is complete", async () => {
    const low = await start(0);
    await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    const half = await connectRaw(low.port);
    half.socket.write(encodeFrame(FRAME_HELLO, encodeGreeting(helloOf(1), 2)));
    await half.until(() => half.received.length > 0);
    half.socket.destroy();
    await half.end();
    expect(low.sink.events).toEqual(["connected 1"]);
  });
});

describe("a node is refused, and both sides report the reason, when", () => {
  it("it is of another cluster", async () => {
    const reason = 'cluster id "other", expected "test"';
    const low = await start(0);
    const high = await start(1, { 0: low.port }, { hello: { clusterId: "other" } });
    expect(await low.sink.event("refused")).toContain(reason);
    expect(await high.sink.event("refused 0")).toContain(`refused by the peer: ${reason}`);
    expect([...low.sink.events, ...high.sink.events].filter((event) => event.startsWith("connected"))).toEqual([]);
  });

  it("its group requires a newer protocol version (P34)", async () => {
    const low = await start(0);
    low.transport.requireVersion(19);
    const high = await start(1, { 0: low.port }, { hello: { protocolVersion: 18 } });
    expect(await low.sink.event("refused")).toContain("protocol version 18, but the cluster needs version 19");
    expect(await high.sink.event("refused 0")).toContain("start plogdb 0.11.0 or later there");
  });

  it("another node answers at the address", async () => {
    const other = await start(0, {}, { hello: { nodeId: "n0" } });
    const nodes = [
      { replica: 0, nodeId: "m0", host: "127.0.0.1", port: other.port },
      { replica: 1, nodeId: "n1", host: "127.0.0.1", port: 0 },
    ];
    const high = await start(1, {}, { nodes });
    expect(await high.sink.event("refused 0")).toContain("not a node of this configuration");
    expect(await other.sink.event("refused 1")).toContain("refused by the peer");
    expect(other.sink.count("connected")).toBe(0);
  });

  it("it connected to itself", async () => {
    const probe = await start(0);
    await probe.stop();
    const { port } = probe;
    const nodes = [0, 1].map((replica) => ({ replica, nodeId: `n${replica}`, host: "127.0.0.1", port }));
    const high = await start(1, {}, { nodes, port });
    expect(await high.sink.event("refused -1")).toContain("this node connected to itself");
    expect(await high.sink.event("refused 0")).toContain("this node connected to itself");
  });

  it("it tries again and again; the refusal is reported once", async () => {
    const low = await start(0);
    const high = await start(1, { 0: low.port }, { hello: { clusterId: "other" } });
    await high.sink.event("refused 0");
    await low.stop();
    const back = await start(0, {}, { port: low.port });
    await back.sink.event("refused 1");
    expect(high.sink.count("refused")).toBe(1);
  });
});

describe("an unauthenticated client", () => {
  it("that sends garbage is refused, and peers are not affected", async () => {
    const [low, high] = await pair();
    const client = await connectRaw(low.port);
    client.socket.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    expect(String(await client.end())).toContain("are allowed");
    expect(await low.sink.event("refused -1")).toContain("frame of");
    low.transport.send(1, [Buffer.from("still here")]);
    await high.sink.until(() => high.sink.frames.length === 1);
  });

  it("that sends a frame before its hello is refused", async () => {
    const low = await start(0);
    const client = await connectRaw(low.port);
    client.socket.write(encodeFrame(FRAME_DATA, Buffer.from("hello?")));
    expect(String(await client.end())).toContain("while greeting");
    expect(low.sink.frames).toEqual([]);
  });

  it("that sends nothing is disconnected", async () => {
    const low = await start(0, {}, { limits: { handshakeMs: 30 } });
    const client = await connectRaw(low.port);
    expect(String(await client.end())).toContain("no handshake within 30 ms");
  });

  it("beyond the limit is disconnected", async () => {
    const low = await start(0, {}, { limits: { halfOpen: 3 } });
    const crowd = await Promise.all(Array.from({ length: 12 }, () => connectRaw(low.port)));
    await Promise.any(crowd.map((one) => one.end()));
    expect(await low.sink.event("refused -1")).toContain("too many connections");
    expect(crowd.some((one) => !one.ended)).toBe(true);
  });

  it("is reported a limited number of times, and then as a number", async () => {
    const low = await start(0, {}, { limits: { unauthenticatedReports: 2, reportWindowMs: 300 } });
    for (let i = 0; i < 6; i++) {
      const client = await connectRaw(low.port);
      client.socket.write("garbage, garbage");
      await client.end();
    }
    await low.sink.until(() => low.sink.events.some((event) => event.includes("more refusals")));
    expect(low.sink.count("refused -1: frame of")).toBeLessThan(6);
  });
});

describe("a connection ends with its reason when", () => {
  async function connectedByHand(limits = {}): Promise<readonly [Running, RawPeer]> {
    const low = await start(0, {}, { limits });
    const peer = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    return [low, peer];
  }

  it("a frame has a wrong checksum", async () => {
    const [low, peer] = await connectedByHand();
    const frame = encodeFrame(FRAME_DATA, Buffer.from("payload"));
    frame[12] = (frame[12] ?? 0) ^ 1;
    peer.socket.write(frame);
    expect(await low.sink.event("closed 1")).toBe("closed 1: frame with a wrong checksum");
    expect(low.sink.frames).toEqual([]);
    expect(String(await peer.end())).toContain("checksum");
  });

  it("a frame is larger than allowed", async () => {
    const [low, peer] = await connectedByHand({ maxFrameBytes: 1000 });
    peer.socket.write(encodeFrame(FRAME_DATA, Buffer.alloc(1001)));
    expect(await low.sink.event("closed 1")).toContain("frame of 1001 bytes, at most 1000");
  });

  it("a frame is of an unknown kind", async () => {
    const [low, peer] = await connectedByHand();
    peer.socket.write(encodeFrame(99, Buffer.alloc(1)));
    expect(await low.sink.event("closed 1")).toContain("frame of kind 99 while open");
  });

  it("the peer disconnects within a frame", async () => {
    const [low, peer] = await connectedByHand();
    peer.socket.end(encodeFrame(FRAME_DATA, Buffer.alloc(100)).subarray(0, 50));
    await low.sink.event("closed 1");
    expect(low.sink.frames).toEqual([]);
  });

  it("the peer is silent for too long", async () => {
    const [low, peer] = await connectedByHand({ keepaliveMs: 10, silentIntervals: 3 });
    expect(await low.sink.event("closed 1")).toBe("closed 1: silent for 30 ms");
    await peer.end();
  });
});

describe("bounds", () => {
  it("keep idle nodes connected by keepalives beyond the limit for silence", async () => {
    const limits = { keepaliveMs: 20, silentIntervals: 4 };
    const [low, high] = await pair(limits);
    await join(low.port, helloOf(2), 1);
    await low.sink.event("connected 2");
    // The third peer sends nothing. When it is disconnected, four intervals have passed for the others too.
    await low.sink.event("closed 2: silent for 80 ms");
    expect(low.sink.count("closed 1") + high.sink.count("closed")).toBe(0);
  });

  it("drop frames while too many bytes wait for a peer, and accept new ones afterwards", async () => {
    const low = await start(0, {}, { limits: { outboxBytes: 50_000 } }); // less than the buffer of one turn
    const peer = await join(low.port, helloOf(1), 1);
    await low.sink.event("connected 1");
    peer.socket.pause();
    const frame = Buffer.alloc(5000);
    let sent = 0;
    while (low.transport.send(1, [frame])) sent++;
    expect(sent).toBe(9);
    expect(low.transport.send(1, [Buffer.alloc(10)])).toBe(true);
    peer.socket.resume();
    await peer.until(() => peer.received.length >= sent * frame.length);
    expect(low.transport.send(1, [frame])).toBe(true);
  });

  it("stop a frame that the peer would refuse as too large", async () => {
    const [low, high] = await pair({ maxFrameBytes: 1000 });
    expect(low.transport.send(1, [Buffer.alloc(1001)])).toBe(false);
    expect(low.transport.send(1, [Buffer.alloc(1000)])).toBe(true);
    await high.sink.until(() => high.sink.frames.length === 1);
  });
});

describe("listening", () => {
  it("on a port in use reports an error", async () => {
    const low = await start(0);
    await expect(start(1, {}, { port: low.port })).rejects.toThrow("EADDRINUSE");
  });
});
