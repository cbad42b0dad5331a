// Goal: a link tells a large frame that arrives slowly from a frame that never ends. Method: the test supplies the bytes and
// the keepalive intervals.
import { expect, it, vi } from "vitest";
import { FRAME_DATA, FRAME_HELLO, FRAME_KEEPALIVE, FRAME_WELCOME } from "../../src/net/framing.ts";
import { encodeFrame } from "../support/frames.ts";
import { encodeGreeting } from "../../src/net/handshake.ts";
import { Link } from "../../src/net/link.ts";
import { DEFAULT_LIMITS } from "../../src/net/options.ts";
import { ProcessSwitch } from "../../src/sim/process-switch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";
import { helloOf } from "./harness.ts";

function openLink() {
  const lengths: number[] = [];
  const judge = (): null => null;
  const wire = {
    waitingBytes: 0,
    sharedBytes: 0,
    attach: vi.fn(),
    write: vi.fn(),
    end: vi.fn(),
    destroy: vi.fn(),
    judge,
  };
  const clock = new VirtualClock(new VirtualTime(), new ProcessSwitch(), { wallOffsetMs: 0 });
  const owner = { judge, hello: () => helloOf(0), onOpen: vi.fn(), onEnded: vi.fn(), onGone: vi.fn() };
  const link = new Link(
    { wire, clock, atTurnEnd: (run) => run(), dialled: null, attempt: 0, limits: DEFAULT_LIMITS },
    { ...owner, onPayload: (_link, payload) => lengths.push(payload.length) },
  );
  link.onBytes(encodeFrame(FRAME_HELLO, encodeGreeting(helloOf(1), 1)));
  link.onBytes(encodeFrame(FRAME_WELCOME, Buffer.alloc(0)));
  link.beat();
  return { link, lengths, wire };
}

it("ends after a damaged length, although keepalives and the frames of other links still arrive", () => {
  const { link, lengths, wire } = openLink();
  const frame = encodeFrame(FRAME_DATA, Buffer.from("payload"));
  frame[2] = 2;
  link.onBytes(frame);
  for (let i = 0; i < DEFAULT_LIMITS.silentIntervals; i++) {
    expect(link.isOpen).toBe(true);
    link.onBytes(encodeFrame(FRAME_KEEPALIVE, Buffer.alloc(0)));
    wire.sharedBytes += 1 << 20;
    link.beat();
  }
  expect(link.isOpen).toBe(false);
  expect(lengths).toEqual([]);
});

it("receives a large frame at 16 KiB per interval", () => {
  const { link, lengths } = openLink();
  const frame = encodeFrame(FRAME_DATA, Buffer.alloc(1 << 20));
  for (let at = 0; at < frame.length; at += 16 << 10) {
    link.onBytes(frame.subarray(at, at + (16 << 10)));
    link.beat();
  }
  expect(lengths).toEqual([1 << 20]);
});

it("stays open and sends keepalives while other links fill its connection, and ends when that is silent too", () => {
  const { link, wire } = openLink();
  const intervals = 2 * DEFAULT_LIMITS.silentIntervals;
  wire.waitingBytes = 1 << 20;
  wire.write.mockClear();
  for (let i = 0; i < intervals; i++) {
    wire.sharedBytes += 1 << 20;
    link.beat();
  }
  expect(link.isOpen).toBe(true);
  expect(wire.write).toHaveBeenCalledTimes(intervals);
  for (let i = 0; i < DEFAULT_LIMITS.silentIntervals; i++) link.beat();
  expect(link.isOpen).toBe(false);
});

it("takes frames up to its limit of waiting bytes, counting those of the wire", () => {
  const { link, wire } = openLink();
  wire.waitingBytes = DEFAULT_LIMITS.outboxBytes - 100;
  expect([link.send([Buffer.alloc(92)]), link.send([Buffer.alloc(91)])]).toEqual([false, true]);
});

it("retires without the loss of a frame, when the peer has sent its last one", () => {
  const { link, lengths } = openLink();
  link.retire();
  expect(link.send([Buffer.from("late")])).toBe(false);
  link.onBytes(encodeFrame(FRAME_DATA, Buffer.from("under way")));
  expect(link.isOpen).toBe(true);
  link.onBytes(encodeFrame(FRAME_KEEPALIVE, Buffer.of(1)));
  expect([link.isOpen, lengths]).toEqual([false, [9]]);
});

it("retires beside an older peer only when that has long sent no data", () => {
  const { link } = openLink();
  link.retire();
  const beatAfter = (kind: number): void => {
    link.onBytes(encodeFrame(kind, Buffer.alloc(0)));
    link.beat();
  };
  for (let i = 0; i < 2 * DEFAULT_LIMITS.silentIntervals; i++) beatAfter(FRAME_DATA);
  expect(link.isOpen).toBe(true);
  for (let i = 0; i < DEFAULT_LIMITS.silentIntervals; i++) beatAfter(FRAME_KEEPALIVE);
  expect(link.isOpen).toBe(false);
});

it("retires only when its own bytes have left, unless the peer is silent", () => {
  const { link, wire } = openLink();
  wire.waitingBytes = 1 << 20;
  link.retire();
  for (let i = 0; i < 2 * DEFAULT_LIMITS.silentIntervals; i++) {
    link.onBytes(encodeFrame(FRAME_KEEPALIVE, Buffer.alloc(0)));
    link.beat();
  }
  expect(link.isOpen).toBe(true);
  for (let i = 0; i < DEFAULT_LIMITS.silentIntervals; i++) link.beat();
  expect(link.isOpen).toBe(false);
});

it("retires only when a slow large frame has arrived", () => {
  const { link, lengths } = openLink();
  link.retire();
  const frame = encodeFrame(FRAME_DATA, Buffer.alloc(1 << 20));
  for (let at = 0; at < frame.length; at += 1 << 16) {
    link.onBytes(frame.subarray(at, at + (1 << 16)));
    link.beat();
  }
  expect(lengths).toEqual([1 << 20]);
});
