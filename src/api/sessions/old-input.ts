/** Which writes of a client must not begin, because the event loop has stalled for so long that the client may have given them up (P12). */
import { PlogError } from "../../base/plog-error.ts";
import type { ClientHost } from "../node/serving.ts";

export class OldInput {
  /** After so long a silence, the client gives up. */
  patienceMs = Infinity;
  readonly #node: Pick<ClientHost, "refusalOfInput">;
  /** The frames up to this number may have waited during a stall. */
  #lastFrame = 0;
  #message = "";
  /** The frames of the writes that were passed to the node, and have no answer. */
  readonly #running = new Set<number>();
  #oldRunning = 0;

  constructor(node: Pick<ClientHost, "refusalOfInput">) {
    this.#node = node;
  }

  /** If the event loop has just stalled for too long, the frames up to `lastFrame` are old, and it returns true. */
  noteStall(lastFrame: number): boolean {
    const refusal = this.#node.refusalOfInput(this.patienceMs);
    if (refusal === null) return false;
    this.#message = refusal.message;
    this.endAt(Math.max(lastFrame, this.#lastFrame));
    return true;
  }

  /** Only the frames up to this one are old. No later one has begun to arrive. */
  endAt(lastFrame: number): void {
    this.#lastFrame = lastFrame;
    this.#oldRunning = this.#running.size;
  }

  refusalOf(frame: number): PlogError | null {
    return frame <= this.#lastFrame ? this.#refusal() : null;
  }

  /** For a write whose turn has come in a queue of the node. The queues do not know its frame, so it may be any that runs. */
  refusalInQueue(): PlogError | null {
    return this.#oldRunning > 0 ? this.#refusal() : null;
  }

  #refusal(): PlogError {
    return new PlogError("BUSY", this.#message, "not-applied");
  }

  onBegun(frame: number): void {
    this.#running.add(frame);
    if (frame <= this.#lastFrame) this.#oldRunning++;
  }

  onEnded(frame: number): void {
    if (this.#running.delete(frame) && frame <= this.#lastFrame) this.#oldRunning--;
  }
}
