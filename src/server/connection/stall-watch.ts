/** Measures how the output of a socket proceeds, from periodic samples. */
import type { ByteStream } from "../../net/byte-stream.ts";

export class StallWatch {
  readonly #stream: ByteStream;
  #sentBytes = 0;
  #progressTick: number;
  #outputTick: number;

  constructor(stream: ByteStream, tick: number) {
    this.#stream = stream;
    this.#progressTick = this.#outputTick = tick;
  }

  onOutput(tick: number): void {
    this.#outputTick = tick;
  }

  /**
   * `stalledMs`: for how long the client has read nothing of waiting output. `silentMs`: for how long no output has
   * waited. A client that still reads a reply is neither idle nor late with closing.
   */
  measure(tick: number): { readonly stalledMs: number; readonly silentMs: number } {
    const { waitingBytes, progress } = this.#stream;
    if (waitingBytes > 0) this.#outputTick = tick;
    if (progress !== this.#sentBytes || waitingBytes === 0) this.#progressTick = tick;
    this.#sentBytes = progress;
    return { stalledMs: tick - this.#progressTick, silentMs: tick - this.#outputTick };
  }
}
