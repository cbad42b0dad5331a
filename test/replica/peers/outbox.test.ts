// Goal: all messages of a turn leave as one frame. Commit notices are piggybacked, or leave alone after a short wait
// (P13). Method: a transport that records the content of frames.
import { beforeEach, describe, expect, it } from "vitest";
import { joinPieces, type Pieces } from "../../../src/base/cursor.ts";
import { userKey } from "../../../src/base/key.ts";
import { readFrame } from "../../../src/codec/frame.ts";
import type { Transport } from "../../../src/net/transport.ts";
import { NOTICE_DELAY_TICKS, Outbox } from "../../../src/replica/peers/outbox.ts";
import type { Message, Notice } from "../../../src/paxos/message.ts";

const KEY = userKey("k");

function fetch(position: number): Message {
  return { type: "fetch", key: KEY, position, recover: false };
}

function notice(position: number): Notice {
  return { type: "chosen", key: KEY, position, ballot: { round: 0, replica: 0, incarnation: 1 } };
}

/** Records each frame as its watermark and its message types. */
class Wire {
  readonly frames: string[] = [];
  taken = true;

  send(_peer: number, payload: Pieces): boolean {
    const parts: string[] = [];
    readFrame(joinPieces(payload), 3, {
      onWatermark: (watermark) => parts.push(String(watermark)),
      onMessage: (message) => parts.push(message.type),
      onControl: (message) => parts.push(message.type),
      onAntiEntropy: () => undefined,
      onCollection: () => undefined,
      onJoint: (message) => parts.push(message.type),
      onBad: (reason) => parts.push(`bad: ${reason}`),
    });
    if (this.taken) this.frames.push(parts.join(" "));
    return this.taken;
  }
}

describe("an outbox", () => {
  let wire: Wire;
  let counters: { messagesSent: number; framesSent: number; framesDropped: number; interruptions: number };
  let outbox: Outbox;
  beforeEach(() => {
    wire = new Wire();
    counters = { messagesSent: 0, framesSent: 0, framesDropped: 0, interruptions: 0 };
    outbox = new Outbox(wire as unknown as Transport, 1, counters); // it only sends
  });

  it("sends one frame for all messages of a turn, and none without messages", () => {
    outbox.flush(9, 100);
    expect(wire.frames).toEqual([]);
    outbox.add(fetch(1), 9);
    outbox.add(fetch(2), 9);
    outbox.flush(9, 100);
    expect(wire.frames).toEqual(["9 fetch fetch"]);
    expect(counters).toEqual({ messagesSent: 2, framesSent: 1, framesDropped: 0, interruptions: 0 });
  });

  it("puts a commit notice before the next message", () => {
    outbox.addNotice(notice(1), 9, 100);
    outbox.flush(9, 100);
    expect(wire.frames).toEqual([]);
    expect(outbox.hasWaitingNotices).toBe(true);
    outbox.add(fetch(2), 9);
    outbox.flush(9, 101);
    expect(wire.frames).toEqual(["9 chosen fetch"]);
    expect(outbox.hasWaitingNotices).toBe(false);
  });

  it("sends a commit notice alone after its delay, counted from the first one that waits", () => {
    outbox.addNotice(notice(1), 9, 100);
    outbox.flush(9, 100);
    outbox.addNotice(notice(2), 9, 100 + NOTICE_DELAY_TICKS - 1);
    outbox.flush(9, 100 + NOTICE_DELAY_TICKS - 1);
    expect(wire.frames).toEqual([]);
    outbox.flush(9, 100 + NOTICE_DELAY_TICKS);
    expect(wire.frames).toEqual(["9 chosen chosen"]);
  });

  it("limits the number of waiting commit notices", () => {
    for (let position = 1; position <= 256; position++) outbox.addNotice(notice(position), 9, 100);
    outbox.flush(9, 100);
    expect(wire.frames).toHaveLength(1);
    expect(outbox.hasWaitingNotices).toBe(false);
  });

  it("sends a control message in its own frame, after the messages before it", () => {
    outbox.add(fetch(1), 9);
    outbox.control({ type: "heartbeat", sentTick: 5 }, 10);
    outbox.flush(10, 100);
    expect(wire.frames).toEqual(["9 fetch", "10 heartbeat"]);
  });

  it("drops everything that was not sent when the connection ends", () => {
    outbox.add(fetch(1), 9);
    outbox.addNotice(notice(1), 9, 100);
    outbox.reset();
    outbox.flush(9, 200);
    expect(wire.frames).toEqual([]);
    outbox.add(fetch(2), 9);
    outbox.flush(9, 201);
    expect(wire.frames).toEqual(["9 fetch"]);
  });

  it("counts frames that the transport refused", () => {
    wire.taken = false;
    outbox.add(fetch(1), 9);
    outbox.flush(9, 100);
    expect(counters).toEqual({ messagesSent: 1, framesSent: 0, framesDropped: 1, interruptions: 1 });
  });
});
