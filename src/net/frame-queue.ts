/**
 * The frames that a link or a trunk sends during one turn. They are encoded into one buffer, which is
 * reused, and usually leave with one system call at the end of the turn.
 */
import { Buffer } from "node:buffer";
import { packedCopy } from "../buffers/kept-buffers.ts";
import { pooledBytes, recycle } from "../base/byte-pool.ts";
import type { Pieces } from "../base/cursor.ts";
import { encodePieces, FRAME_OVERHEAD, writeFrame } from "./framing.ts";
import type { Wire } from "./sockets.ts";

/** The buffer grows with the largest turn, between these sizes. It is sent when it is full, and a larger piece at once. */
const LEAST_BYTES = 512;
const MOST_BYTES = 64 << 10;
const NO_BUFFER: Buffer = Buffer.alloc(0);

export type AtTurnEnd = (run: () => void) => void;

export class FrameQueue {
  /** Bytes that wait for the end of the turn. */
  length = 0;
  readonly #wire: Wire;
  readonly #atTurnEnd: AtTurnEnd;
  #buffer = NO_BUFFER;
  #isScheduled = false;

  constructor(wire: Wire, atTurnEnd: AtTurnEnd) {
    this.#wire = wire;
    this.#atTurnEnd = atTurnEnd;
  }

  /** See `Pieces` for the parts of the payload that are copied. */
  add(kind: number, payload: Pieces): void {
    const only = payload.length === 1 ? payload[0] : undefined;
    if (only === undefined) {
      for (const part of encodePieces(kind, payload)) this.addBytes(part, part.length);
      return;
    }
    if (FRAME_OVERHEAD + only.length > MOST_BYTES) {
      const bytes = pooledBytes(FRAME_OVERHEAD + only.length);
      const frame = Buffer.from(bytes.buffer, 0, bytes.length);
      this.addBytes(frame, writeFrame(frame, 0, kind, only));
      if (this.#wire.waitingBytes === 0) recycle(bytes);
      return;
    }
    this.#reserve(FRAME_OVERHEAD + only.length);
    this.length = writeFrame(this.#buffer, this.length, kind, only);
    this.#schedule();
  }

  /** Adds bytes that are encoded already. The caller follows the rule of `Wire.write`. */
  addBytes(bytes: Buffer, length: number): void {
    if (length > MOST_BYTES) {
      this.flush();
      this.#wire.write(bytes, length);
      return;
    }
    this.#reserve(length);
    this.length += bytes.copy(this.#buffer, this.length, 0, length);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#atTurnEnd(this.#onTurnEnd);
  }

  #reserve(bytes: number): void {
    if (this.length + bytes > MOST_BYTES) this.flush();
    const need = this.length + bytes;
    if (need <= this.#buffer.length) return;
    // Not in Node's pool, of which an idle link would keep 64 KiB in memory.
    const grown = Buffer.allocUnsafeSlow(Math.min(MOST_BYTES, Math.max(LEAST_BYTES, 2 * need)));
    this.#buffer.copy(grown, 0, 0, this.length);
    this.#buffer = grown;
  }

  readonly #onTurnEnd = (): void => {
    this.#isScheduled = false;
    this.flush();
  };

  flush(): void {
    const { length } = this;
    if (length === 0) return;
    this.length = 0;
    // If bytes wait already, the wire gets a copy. Otherwise each small frame for a slow peer would keep a whole buffer.
    if (this.#wire.waitingBytes > 0) {
      this.#wire.write(packedCopy(this.#buffer.subarray(0, length)), length);
      return;
    }
    this.#wire.write(this.#buffer, length);
    if (this.#wire.waitingBytes > 0) this.#buffer = NO_BUFFER;
  }
}
