/**
 * What one node encodes, another decodes; malformed frames never yield a value out of range (section 8). The tests
 * encode random valid frames, and then cut and change them. fast-check prints seed and path of a failure.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ByteReader, ByteWriter, joinPieces } from "../../src/base/cursor.ts";
import { readOperation, writeOperation } from "../../src/codec/operation.ts";
import type { ControlMessage } from "../../src/codec/control.ts";
import { FrameWriter, readFrame } from "../../src/codec/frame.ts";
import type { AntiEntropyMessage } from "../../src/codec/anti-entropy.ts";
import { type CollectionMessage, decodeRegister, encodeRegister, HASH_RANGES } from "../../src/codec/collection.ts";
import type { JointMessage } from "../../src/codec/joint.ts";
import { rawKey, userKey } from "../../src/base/key.ts";
import { type Ballot, NO_BALLOT, ordinaryBallot, fastBallot } from "../../src/paxos/ballot.ts";
import { type Entry, makeEntry } from "../../src/paxos/entry.ts";
import type { Message } from "../../src/paxos/message.ts";
import { MAX_STEPS, type Operation } from "../../src/values/operation.ts";
import {
  anyControl,
  anyMessage,
  anyAntiEntropyMessage,
  CONTROLS,
  MESSAGES,
  REPLICAS,
  ANTI_ENTROPY_MESSAGES,
  COLLECTION_MESSAGES,
} from "./arbitraries.ts";

interface Received {
  watermark: number;
  messages: Message[];
  controls: ControlMessage[];
  antiEntropy: AntiEntropyMessage[];
  collection: CollectionMessage[];
  joint: JointMessage[];
  bad: string[];
}

const NOTHING = { messages: [], controls: [], antiEntropy: [], collection: [], joint: [], bad: [] };

function receive(payload: Uint8Array): Received {
  const received: Received = { watermark: -1, ...structuredClone(NOTHING) };
  readFrame(payload, REPLICAS, {
    onWatermark: (watermark) => (received.watermark = watermark),
    onMessage: (message) => received.messages.push(message),
    onControl: (message) => received.controls.push(message),
    onAntiEntropy: (message) => received.antiEntropy.push(message),
    onCollection: (message) => received.collection.push(message),
    onJoint: (message) => received.joint.push(message),
    onBad: (reason) => received.bad.push(reason),
  });
  return received;
}

const writer = new FrameWriter();

function frameOf(messages: readonly Message[], watermark = 7): Uint8Array {
  writer.begin(watermark);
  for (const message of messages) writer.add(message);
  return joinPieces(writer.finish());
}

/** The ranges of section 8, for everything that is decoded. */
function expectInRange(value: unknown, name: string): void {
  if (typeof value === "number") {
    expect(Number.isSafeInteger(value), name).toBe(true);
    if (name !== "expiryMs" && name !== "round") expect(value, name).toBeGreaterThanOrEqual(0);
    if (name === "round") expect(value, name).toBeGreaterThanOrEqual(-1);
    if (["replica", "proposer", "leader"].includes(name)) expect(value, name).toBeLessThan(REPLICAS);
  } else if (value instanceof Uint8Array) {
    expect(value.constructor, name).toBe(Uint8Array);
  } else if (typeof value === "object" && value !== null) {
    // A larger group may have decided an entry, and each reads the number of the next leader modulo its size.
    const isEntry = "coveredFrom" in value;
    for (const [field, inner] of Object.entries(value)) {
      if (!isEntry || field !== "leader") expectInRange(inner, field);
    }
  }
}

function entry(position: number, value = new Uint8Array([1, 2, 3])): Entry {
  return makeEntry({ position, tombstone: false, version: 1, expiryMs: 0, leader: 0, coveredFrom: 1, value }, []);
}

const KEY = userKey("k");

/** One test for each type of message: a frame with it yields the same message, and nothing else. */
function carriesUnchanged<T>(
  arbitraries: Readonly<Record<string, fc.Arbitrary<T>>>,
  kind: "messages" | "controls" | "antiEntropy" | "collection",
  encode: (message: T, watermark: number) => Uint8Array,
): void {
  it.each(Object.entries(arbitraries))("carries %s unchanged", async (_, arbitrary) => {
    await fc.assert(
      fc.property(arbitrary, fc.maxSafeNat(), (message, watermark) => {
        expect(receive(encode(message, watermark))).toEqual({ ...NOTHING, watermark, [kind]: [message] });
      }),
    );
  });
}

describe("a value that is read", () => {
  it.each([
    [100, false],
    [(1 << 20) - 1000, false],
    [1 << 20, true],
  ])("is a copy, or a view if it fills most of its buffer: %i bytes", (bytes, shared) => {
    const sent = entry(1, new Uint8Array(bytes).fill(7));
    const payload = frameOf([{ type: "learn", key: KEY, entry: sent }]);
    const [received] = receive(payload).messages;
    if (received?.type !== "learn") throw new Error("another message");
    expect(Buffer.compare(received.entry.bytes, sent.bytes)).toBe(0);
    expect(received.entry.bytes.buffer === payload.buffer).toBe(shared);
  });
});

describe("a frame of messages", () => {
  carriesUnchanged(MESSAGES, "messages", (message, watermark) => frameOf([message], watermark));

  it("carries many messages of many keys in order", async () => {
    await fc.assert(
      fc.property(fc.array(anyMessage, { maxLength: 20 }), (messages) => {
        expect(receive(frameOf(messages))).toEqual({ ...NOTHING, watermark: 7, messages });
      }),
    );
  });

  it("yields bytes that stay valid, from a Buffer too", () => {
    const sent: Message = { type: "learn", key: KEY, entry: entry(4) };
    const payload = Buffer.from(frameOf([sent]));
    const received = receive(payload);
    payload.fill(0xff);
    expect(received.messages).toEqual([sent]);
    expectInRange(received.messages, "messages");
  });

  it("is full when it has reached its target size", () => {
    const large = entry(1, new Uint8Array(5 << 20));
    writer.begin(0);
    expect(writer.isFull).toBe(false);
    writer.add({ type: "learn", key: KEY, entry: large });
    expect(writer.isFull).toBe(true);
    const [received] = receive(joinPieces(writer.finish())).messages;
    expect(received?.type === "learn" && Buffer.from(received.entry.bytes).equals(large.bytes)).toBe(true);
    writer.begin(0);
    expect(writer.isFull).toBe(false);
    expect(writer.count).toBe(0);
  });

  it("never carries a node's own records", () => {
    expect(() => frameOf([{ type: "fetch", key: rawKey("nbound"), position: 1, recover: false }])).toThrow();
    const payload = frameOf([{ type: "fetch", key: rawKey("ubound"), position: 1, recover: false }]);
    payload[payload.indexOf("u".charCodeAt(0))] = "n".charCodeAt(0);
    expect(receive(payload)).toMatchObject({ messages: [], bad: [expect.stringContaining("malformed")] });
  });
});

describe("a frame with a control message", () => {
  carriesUnchanged(CONTROLS, "controls", (control, watermark) => writer.control(watermark, control));

  it("cuts a reason that is too long", () => {
    const reason = "x".repeat(5000);
    const binding = {
      type: "binding",
      bound: false,
      first: false,
      remembersIncarnation: 1,
      remembersLoss: 0,
      remembersWatermark: 2,
      reason,
    } as const;
    expect(receive(writer.control(0, binding)).controls).toEqual([{ ...binding, reason: "x".repeat(512) }]);
  });
});

describe("a frame of anti-entropy", () => {
  carriesUnchanged(ANTI_ENTROPY_MESSAGES, "antiEntropy", (message, watermark) =>
    joinPieces(writer.antiEntropy(watermark, message)),
  );

  it("never lists a node's own records", () => {
    const state = { key: rawKey("nidentity"), top: 1, chosenPosition: 1, chosenHash: 1, acceptedHash: 0, votes: true };
    const list = { type: "list", loss: 0, query: 1, keys: [state], open: false, busy: false, next: 0n } as const;
    expect(() => writer.antiEntropy(0, list)).toThrow();
  });

  it("is small when most buckets are empty", () => {
    const digests = new Uint8Array(65_536 * 8);
    digests[8 * 4000] = 1;
    const reply = { type: "digests", loss: 0, first: 0, digests, keys: 1, open: false } as const;
    expect(joinPieces(writer.antiEntropy(0, reply)).length).toBeLessThan(60);
  });
});

describe("a frame of a collection", () => {
  carriesUnchanged(COLLECTION_MESSAGES, "collection", (message, watermark) => writer.collection(watermark, message));

  it("names only hash ranges that exist", () => {
    const payload = writer.collection(0, { type: "hold", range: HASH_RANGES, token: 1 });
    expect(receive(payload).bad).toEqual(["malformed message of a collection"]);
  });
});

describe("a register", () => {
  it("has the value that was written, and no other", async () => {
    await fc.assert(
      fc.property(fc.maxSafeNat(), fc.maxSafeNat(), (attempt, horizon) => {
        expect(decodeRegister(encodeRegister({ attempt, horizon }))).toEqual({ attempt, horizon });
      }),
    );
    for (const text of ["", "1", "1 -2", "1 2 3", "99999999999999999 1"]) {
      expect(decodeRegister(new TextEncoder().encode(text))).toBe(null);
    }
  });
});

const changes = fc.array(fc.record({ at: fc.nat(), byte: fc.nat(255) }), { maxLength: 4 });

function changed(frame: Uint8Array, list: readonly { readonly at: number; readonly byte: number }[]): Uint8Array {
  const payload = frame.slice();
  for (const { at, byte } of list) payload[at % payload.length] = byte;
  return payload;
}

describe("reading a malformed frame", () => {
  it("never throws and yields nothing out of range, however the frame was changed", async () => {
    await fc.assert(
      fc.property(fc.array(anyMessage, { minLength: 1, maxLength: 4 }), changes, (messages, list) => {
        const received = receive(changed(frameOf(messages), list));
        expectInRange(received.messages, "messages");
        expect(received.bad.length).toBeLessThanOrEqual(1);
      }),
      { numRuns: 1000 },
    );
  });

  it("reports a frame that was cut, after its complete messages", async () => {
    await fc.assert(
      fc.property(fc.array(anyMessage, { minLength: 1, maxLength: 3 }), fc.nat(), (messages, cut) => {
        const payload = frameOf(messages);
        const received = receive(payload.subarray(0, cut % payload.length));
        expect(received.bad).toHaveLength(1);
        expect(received.messages).toEqual(messages.slice(0, received.messages.length));
      }),
      { numRuns: 500 },
    );
  });

  it("reports a frame of one message that was cut or extended", async () => {
    const frames = fc.oneof(
      anyControl.map((control) => writer.control(1, control).slice()),
      anyAntiEntropyMessage.map((message) => joinPieces(writer.antiEntropy(1, message))),
    );
    await fc.assert(
      fc.property(frames, fc.nat(), (payload, cut) => {
        const bad = { controls: [], antiEntropy: [], collection: [], bad: [expect.any(String)] };
        expect(receive(payload.subarray(0, cut % payload.length))).toMatchObject(bad);
        expect(receive(new Uint8Array([...payload, 0]))).toMatchObject(bad);
      }),
      { numRuns: 200 },
    );
  });

  it("yields no state of a key that is out of range, however the frame was changed", async () => {
    await fc.assert(
      fc.property(anyAntiEntropyMessage, changes, (message, list) => {
        const received = receive(changed(joinPieces(writer.antiEntropy(1, message)), list));
        for (const one of received.antiEntropy) {
          if (one.type !== "list") continue;
          expectInRange(one.keys, "keys");
          for (const { top, chosenPosition } of one.keys)
            expect(top - chosenPosition === 0 || top - chosenPosition === 1).toBe(true);
        }
      }),
      { numRuns: 1000 },
    );
  });

  it("never throws on noise", async () => {
    const head = fc.constantFrom(
      new Uint8Array(0),
      new Uint8Array([1, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0]),
      new Uint8Array([2, 0, 0, 0, 0, 0, 0, 0, 0]),
      new Uint8Array([3, 0, 0, 0, 0, 0, 0, 0, 0, 1]),
      new Uint8Array([4, 0, 0, 0, 0, 0, 0, 0, 0]),
    );
    await fc.assert(
      fc.property(head, fc.uint8Array({ maxLength: 200 }), (start, noise) => {
        const received = receive(new Uint8Array([...start, ...noise]));
        expectInRange(received.messages, "messages");
        expectInRange(received.controls, "controls");
      }),
      { numRuns: 2000 },
    );
  });

  it("ignores a count that the frame cannot hold", () => {
    const payload = frameOf([{ type: "fetch", key: KEY, position: 1, recover: false }]);
    payload.set([0xff, 0xff, 0xff, 0xff], 9);
    expect(receive(payload).bad).toEqual([expect.stringContaining("more messages")]);
  });

  it("reports bytes after the last message", () => {
    const payload = frameOf([{ type: "fetch", key: KEY, position: 1, recover: false }]);
    const received = receive(new Uint8Array([...payload, 1]));
    expect(received.messages).toHaveLength(1);
    expect(received.bad).toHaveLength(1);
  });

  it("reports an unknown kind", () => {
    expect(receive(new Uint8Array([6, 0, 0, 0, 0, 0, 0, 0, 0])).bad).toEqual(["unknown kind of frame 6"]);
  });
});

describe("a message is refused when", () => {
  const ballot: Ballot = ordinaryBallot(3, 1, 5);
  const prepare: Message = { type: "prepare", key: KEY, position: 5, ballot, baseBallot: NO_BALLOT, base: null };
  const answer = { granted: true, promised: ballot, accepted: NO_BALLOT, entry: null, chosenPosition: 4 };
  const promise: Message = { ...answer, type: "promise", key: KEY, position: 5, ballot };
  const accept: Message = { ...prepare, type: "accept", entry: entry(5), proposer: 2 };
  it.each<[string, Message]>([
    ["a replica is not in the group", { ...prepare, ballot: ordinaryBallot(1, 3, 1) }],
    ["a proposer is not in the group", { ...accept, proposer: 3 }],
    ["a Prepare has a fast ballot", { ...prepare, ballot: fastBallot(1, 5) }],
    ["an Accept has no ballot", { ...accept, ballot: NO_BALLOT }],
    ["an entry belongs to another position", { ...accept, entry: entry(6) }],
    ["a base is not the entry one position below", { ...accept, base: entry(3) }],
    ["it is about position 0", { type: "fetch", key: KEY, position: 0, recover: false }],
    ["a Promise withholds the accepted entry", { ...promise, accepted: ballot }],
    ["a Promise has an entry without its ballot", { ...promise, entry: entry(5) }],
    ["a commit notice names no ballot", { type: "chosen", key: KEY, position: 5, ballot: NO_BALLOT }],
  ])("%s", (_, message) => {
    expect(receive(frameOf([message]))).toMatchObject({ messages: [], bad: [expect.stringContaining("malformed")] });
  });

  const forwardOf = (operation: Operation): Message => ({
    type: "forward",
    key: KEY,
    request: { replica: 0, incarnation: 1, counter: 1 },
    operation,
    since: 0,
    remainingTicks: 1,
    targetIncarnation: 1,
    sequence: 1,
  });

  it("an operation cannot be evaluated", () => {
    const value = new Uint8Array(3);
    const most = 64 * 2 ** 20;
    const steps = { kind: "steps", condition: { kind: "none" }, maxBytes: 9 } as const;
    const bad: readonly unknown[] = [
      { kind: "read" },
      { ...steps, steps: [{ ...steps, steps: [] }] },
      { ...steps, steps: [{ kind: "expire-due" }] },
      { kind: "set-range", offset: 0, value, maxBytes: most + 1 },
      { kind: "append", value, maxBytes: most + 1 },
      { kind: "add-float", delta: "0x1p0", maxBytes: most + 1 },
      { ...steps, steps: [], maxBytes: most + 1 },
      { kind: "add-float", delta: "0.5", maxBytes: 9 },
      { kind: "add-float", delta: "0x1p99999999", maxBytes: 9 },
      { kind: "remove", condition: { kind: "digest", digest: "78AF5F94892F3950" }, returnOld: false },
      { kind: "remove", condition: { kind: "other-digest", digest: "abc" }, returnOld: false },
    ];
    for (const operation of bad) {
      const message = forwardOf(operation as Operation);
      expect(receive(frameOf([message])).messages, JSON.stringify(operation)).toEqual([]);
    }
    const many = { ...steps, steps: Array.from({ length: MAX_STEPS + 1 }, () => ({ kind: "delete" as const })) };
    expect(() => frameOf([forwardOf(many)])).toThrow("more steps");
    const good: Operation = { ...steps, steps: Array.from({ length: MAX_STEPS }, () => ({ kind: "delete" })) };
    expect(receive(frameOf([forwardOf(good)])).messages).toEqual([forwardOf(good)]);
  });

  it("an offset is beyond all values, which a sender avoids", () => {
    const most = 64 * 2 ** 20;
    const at = (offset: number): Operation => ({ kind: "set-range", offset, value: new Uint8Array(3), maxBytes: most });
    expect(receive(frameOf([forwardOf(at(8 * most - 3))])).messages).toEqual([forwardOf(at(most))]);
    const out = new ByteWriter();
    writeOperation(out, at(most));
    const reader = new ByteReader(out.view().with(1, 0x81)); // the lowest bit of the offset
    expect(readOperation(reader)).toMatchObject({ offset: most + 1 });
    expect(reader.failed).toBe(true);
  });

  it("an increment is not a 64-bit integer", () => {
    const forward = (delta: string): Message => forwardOf({ kind: "add", delta });
    for (const delta of [
      "9223372036854775808",
      "-9223372036854775809",
      "",
      "-",
      "1e3",
      "007",
      "+1",
      " 1",
      "99999999999999999999",
    ]) {
      expect(receive(frameOf([forward(delta)])).messages, delta).toEqual([]);
    }
    for (const delta of ["9223372036854775807", "-9223372036854775808", "0", "-1"]) {
      expect(receive(frameOf([forward(delta)])).messages, delta).toEqual([forward(delta)]);
    }
  });
});
