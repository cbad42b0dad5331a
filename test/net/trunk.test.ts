// Goal: channels behave as separate connections, however the bytes are cut, and bad bytes end only their own trunk.
// Method: two trunks on wires whose bytes the test carries.
import { describe, expect, it, vi } from "vitest";
import { Random } from "../../src/base/random.ts";
import { encodeFrame } from "../support/frames.ts";
import { FRAME_GOODBYE, FRAME_OVERHEAD } from "../../src/net/framing.ts";
import type { Wire, WireSink } from "../../src/net/sockets.ts";
import { Trunk } from "../../src/net/trunk.ts";
import { Trunks } from "../../src/net/trunks.ts";
import { SystemClock } from "../../src/node/system-clock.ts";

class HeldWire implements Wire {
  readonly waitingBytes = 0;
  written = Buffer.alloc(0);
  isDestroyed = false;
  sink: WireSink | null = null;
  readonly end = (): void => undefined;
  readonly judge = (): null => null;

  attach(sink: WireSink): void {
    this.sink = sink;
  }

  write(bytes: Buffer, length: number): void {
    this.written = Buffer.concat([this.written, bytes.subarray(0, length)]);
  }

  destroy(): void {
    this.isDestroyed = true;
  }

  take(length = this.written.length): Buffer {
    const taken = this.written.subarray(0, length);
    this.written = this.written.subarray(length);
    return taken;
  }
}

class End implements WireSink {
  readonly events: string[] = [];
  received = Buffer.alloc(0);
  readonly wire: Wire;
  readonly onConnected = (): void => void this.events.push("connected");
  readonly onBroken = (): void => void this.events.push("broken");
  readonly onClosed = (): void => void this.events.push("closed");

  constructor(wire: Wire) {
    this.wire = wire;
    wire.attach(this);
  }

  onBytes(piece: Buffer): void {
    this.received = Buffer.concat([this.received, piece]);
  }
}

/** A trunk with `count` channels, after the other side has got the first frame. */
function connect(count: number) {
  const due: (() => void)[] = [];
  const atTurnEnd = (run: () => void): void => void due.push(run);
  const clock = Object.assign(new SystemClock(), { defer: atTurnEnd });
  const endTurn = (): void => {
    while (due.length > 0) due.shift()?.();
  };
  const [out, back] = [new HeldWire(), new HeldWire()];
  const nothing = (): void => undefined;
  const dialler = new Trunk({ wire: out, clock, atTurnEnd }, { dials: true, onEnded: nothing });
  const near = Array.from({ length: count }, () => new End(dialler.open()));
  dialler.onConnected();
  endTurn();
  expect(out.take()).toHaveLength(FRAME_OVERHEAD);
  const far: End[] = [];
  const onChannel = (wire: Wire): void => void far.push(new End(wire));
  const acceptor = new Trunk({ wire: back, clock, atTurnEnd }, { dials: false, onChannel });
  const carry = (lengthOf = (): number | undefined => undefined): void => {
    for (endTurn(); out.written.length + back.written.length > 0; endTurn()) {
      acceptor.onBytes(out.take(lengthOf()));
      dialler.onBytes(back.take(lengthOf()));
    }
  };
  return { dialler, acceptor, out, back, near, far, carry, endTurn };
}

describe("a trunk", () => {
  it.each([1, 2, 3])("delivers the bytes of each channel in order, in pieces of any size (seed %i)", (seed) => {
    const random = new Random(seed);
    const { near, far, carry } = connect(3);
    carry(() => 1);
    const sent: Buffer[][] = [[], [], [], [], [], []];
    for (let step = 0; step < 300; step++) {
      const from = random.below(6);
      const bytes = Buffer.alloc(random.below(random.chance(0.01) ? 100_000 : 40), step);
      sent[from]?.push(Buffer.from(bytes));
      [...near, ...far][from]?.wire.write(bytes, bytes.length);
      bytes.fill(0xdd);
      if (random.chance(0.2)) carry(() => 1 + random.below(2 ** random.below(16)));
    }
    carry();
    const areEqual = [...far, ...near].map(({ received }, at) => received.equals(Buffer.concat(sent[at] ?? [])));
    expect(areEqual).toEqual(sent.map(() => true));
  });

  it("ends one channel after its last bytes, and the connection with the last channel", () => {
    const { near, far, out, back, carry } = connect(2);
    carry();
    far[0]?.wire.write(Buffer.from("goodbye"), 7);
    far[0]?.wire.end();
    carry();
    expect(near[0]?.received.toString()).toBe("goodbye");
    expect(near.map(({ events }) => events)).toEqual([["connected", "broken", "closed"], ["connected"]]);
    expect(far.map(({ events }) => events)).toEqual([["broken", "closed"], []]);
    expect([out.isDestroyed, back.isDestroyed]).toEqual([false, false]);
    near[1]?.wire.destroy();
    carry();
    expect([out.isDestroyed, back.isDestroyed]).toEqual([true, true]);
  });

  it("opens the later channels if the first one has ended before the answer", () => {
    const { near, far, carry } = connect(2);
    near[0]?.wire.destroy();
    carry();
    expect(near.map(({ events }) => events)).toEqual([["closed"], ["connected"]]);
    expect(far.map(({ events }) => events)).toEqual([["broken", "closed"], []]);
  });

  it("takes no new channel until the other side has confirmed an end", () => {
    const { dialler, near, carry } = connect(2);
    carry();
    near[0]?.wire.destroy();
    expect(dialler.acceptsChannels).toBe(false);
    carry();
    expect(dialler.acceptsChannels).toBe(true);
  });

  it("ends if the other side opens too many channels", () => {
    const { dialler, back, far, carry } = connect(256);
    carry();
    expect([dialler.acceptsChannels, back.isDestroyed]).toEqual([false, false]);
    dialler.open();
    carry();
    expect([far.length, back.isDestroyed]).toEqual([256, true]);
  });

  it("ends all channels, and delivers nothing, if any bit of a head has flipped", () => {
    for (let bit = 0; bit < 96; bit++) {
      const { near, far, out, carry, endTurn } = connect(2);
      carry();
      near[0]?.wire.write(Buffer.from("bytes"), 5);
      endTurn();
      out.written[bit >> 3] = (out.written[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      carry();
      expect(far.map(({ events, received }) => [...events, received.length])).toEqual(
        far.map(() => ["broken", "closed", 0]),
      );
    }
  });
});

describe("dialling a node", () => {
  function dialler() {
    const wires: HeldWire[] = [];
    const dial = (): Wire => wires[wires.push(new HeldWire()) - 1] ?? new HeldWire();
    const clock = new SystemClock();
    const trunks = new Trunks({ dial, listen: vi.fn(), limit: vi.fn(), close: vi.fn() }, clock, (run) => run());
    return { wires, dial: (port = 1) => trunks.dial({ host: "host", port }) };
  }

  it("uses one connection per address, and a new one once a channel has ended without an answer", () => {
    const { wires, dial } = dialler();
    const [first] = [dial(), dial(), dial(2)];
    expect(wires).toHaveLength(2);
    first.destroy();
    dial();
    dial();
    expect(wires).toHaveLength(3);
  });

  it("names the upgrade if the node knows no trunks", () => {
    const { wires, dial } = dialler();
    const onBroken = vi.fn();
    dial().attach({ onConnected: vi.fn(), onBytes: vi.fn(), onClosed: vi.fn(), onBroken });
    wires[0]?.sink?.onBytes(encodeFrame(FRAME_GOODBYE, Buffer.from("frame of kind 5 while greeting"))); // as 0.2.0 answers
    expect(onBroken.mock.calls).toEqual([[expect.stringMatching(/start plogdb [\d.]+ or later there$/)]]);
  });
});
