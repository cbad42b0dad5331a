// Goal: the frames of a turn leave with one write, and reusing the buffer never changes bytes that still wait. Method: a
// wire that keeps what it has not taken without a copy, as a socket does.
import { expect, it, vi } from "vitest";
import { Random } from "../../src/base/random.ts";
import { FrameQueue } from "../../src/net/frame-queue.ts";
import { FRAME_DATA } from "../../src/net/framing.ts";
import { encodeFrame } from "../support/frames.ts";

function openQueue() {
  const due: (() => void)[] = [];
  const writes: Buffer[] = [];
  const wire = {
    ...{ attach: vi.fn(), end: vi.fn(), destroy: vi.fn(), judge: () => null },
    isBlocked: false,
    waitingBytes: 0,
    write(bytes: Buffer, length: number): void {
      const part = bytes.subarray(0, length);
      if (this.isBlocked) this.waitingBytes += length;
      writes.push(this.isBlocked ? part : Buffer.from(part));
    },
  };
  const endTurn = (): void => {
    for (const run of due.splice(0)) run();
  };
  return { queue: new FrameQueue(wire, (run) => due.push(run)), wire, writes, endTurn };
}

it("writes the frames of a turn at its end, together", () => {
  const { queue, writes, endTurn } = openQueue();
  const payloads = [Buffer.from("first"), Buffer.from("second")];
  for (const payload of payloads) queue.add(FRAME_DATA, [payload]);
  expect(writes).toEqual([]);
  endTurn();
  expect(writes).toEqual([Buffer.concat(payloads.map((payload) => encodeFrame(FRAME_DATA, payload)))]);
  expect(queue.length).toBe(0);
});

it.each([1, 2, 3])("keeps the order and the bytes of frames of all sizes, while the wire stalls (seed %i)", (seed) => {
  const random = new Random(seed);
  const { queue, wire, writes, endTurn } = openQueue();
  const expected: Buffer[] = [];
  for (let step = 0; step < 1000; step++) {
    const newPiece = (): Buffer => Buffer.alloc(1 + random.below(2 ** (1 + random.below(17))), step);
    const pieces = Array.from({ length: random.chance(0.1) ? 3 : 1 }, newPiece);
    expected.push(encodeFrame(FRAME_DATA, Buffer.concat(pieces)));
    queue.add(FRAME_DATA, pieces);
    pieces[0]?.fill(0xdd);
    if (random.chance(0.3)) endTurn();
    if (random.chance(0.1)) [wire.isBlocked, wire.waitingBytes] = [!wire.isBlocked, 0];
  }
  endTurn();
  expect(Buffer.concat(writes).equals(Buffer.concat(expected))).toBe(true);
});
