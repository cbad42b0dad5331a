/**
 * The state of one simulated connection between two processes: the frames in flight in each direction, and their order.
 * network.ts decides when a frame leaves, arrives or is lost.
 */
import type { Random } from "../../../src/base/random.ts";
import { FRAME_DATA, FRAME_OVERHEAD, FrameParser } from "../../../src/net/framing.ts";
import { encodeFrame } from "../../support/frames.ts";

/** 0: from the first end to the second. 1: back. */
export type Direction = 0 | 1;

export interface Flight<End> {
  readonly connection: Connection<End>;
  readonly direction: Direction;
  readonly payload: Uint8Array;
  /** Number of the frame in its direction, from 1. */
  readonly sequence: number;
  /** One bit flips before the frame arrives. */
  readonly corrupt: boolean;
}

/** `End` is the transport of either process. */
export class Connection<End> {
  readonly ends: readonly [End, End];
  // Each of the following fields has one element per direction.
  /** Arrival time of the last frame that was sent without reordering. The next such frame does not arrive earlier. */
  readonly lastUs: [number, number] = [0, 0];
  /** Bytes sent and not yet read. */
  readonly queuedBytes: [number, number] = [0, 0];
  /** Highest sequence read. */
  readonly seen: [number, number] = [0, 0];
  /** Frames that wait until a network cut of the mode "stalled" ends. */
  readonly held: readonly [Flight<End>[], Flight<End>[]] = [[], []];
  /** A network cut of the mode "lossy" dropped frames, so the connection must be reset. */
  readonly broken: [boolean, boolean] = [false, false];
  readonly #sent: [number, number] = [0, 0];

  constructor(a: End, b: End) {
    this.ends = [a, b];
  }

  otherEnd(end: End): End {
    return this.ends[0] === end ? this.ends[1] : this.ends[0];
  }

  directionFrom(end: End): Direction {
    return this.ends[0] === end ? 0 : 1;
  }

  /** Sender and receiver. */
  pair(direction: Direction): readonly [End, End] {
    return direction === 0 ? this.ends : [this.ends[1], this.ends[0]];
  }

  newFlight(direction: Direction, payload: Uint8Array, corrupt: boolean): Flight<End> {
    this.queuedBytes[direction] += payload.length;
    this.#sent[direction]++;
    return { connection: this, direction, payload, sequence: this.#sent[direction], corrupt };
  }
}

/**
 * Flips one bit of the frame that carries `payload`, and parses the frame as the real transport does. Returns null if
 * the parser refuses it. `trusts` skips the parser's check, for a mutant (a deliberately broken variant).
 */
export function flipAndParse(payload: Uint8Array, random: Random, trusts: boolean): Uint8Array | null {
  const frame = encodeFrame(FRAME_DATA, payload);
  const at = random.below(frame.length);
  frame[at] = (frame[at] ?? 0) ^ (1 << random.below(8));
  if (trusts) return new Uint8Array(frame.subarray(FRAME_OVERHEAD));
  let taken: Uint8Array | null = null;
  const parser = new FrameParser(
    {
      onFrame: (kind, bytes) => {
        if (kind === FRAME_DATA) taken = bytes.slice();
        return true;
      },
    },
    payload.length,
  );
  // A flipped bit in the length can make the parser wait for more bytes. On a real connection, it would then fail when
  // the next frame arrives, so null is the right result here too.
  parser.push(frame);
  return taken;
}
