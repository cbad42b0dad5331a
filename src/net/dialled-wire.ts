/** The wire of a peer or a client that dials. It has its socket once a proof was accepted, and nothing is written before. */
import { assert } from "../base/assert.ts";
import { ByteStream } from "./byte-stream.ts";
import { dial, type DialProof, type Target } from "./dial.ts";
import type { Wire, WireSink } from "./sockets.ts";
import type { Hello } from "./transport.ts";

export interface WireMaker {
  wireOf(stream: ByteStream, proof: DialProof): Wire;
  explain(error: Error): string;
}

export class DialledWire implements Wire {
  readonly #giveUp: () => void;
  #wire: Wire | null = null;
  #sink: WireSink | null = null;
  #isDestroyed = false;

  constructor(target: Target, proofs: readonly DialProof[], maker: WireMaker) {
    this.#giveUp = dial(target, proofs, {
      plain: () => ByteStream.dial(target.host, target.port, target.lookup),
      secure: (socket) => ByteStream.over(socket),
      socketOf: ({ socket }) => socket,
      onOpen: (stream, proof) => {
        this.#wire = maker.wireOf(stream, proof);
        if (this.#sink !== null) this.#wire.attach(this.#sink);
        this.#sink?.onConnected();
      },
      onFailure: (error) => {
        if (!this.#isDestroyed) this.#sink?.onBroken(maker.explain(error));
        this.#sink?.onClosed();
      },
    });
  }

  get waitingBytes(): number {
    return this.#wire?.waitingBytes ?? 0;
  }

  attach(sink: WireSink): void {
    this.#sink = sink;
    this.#wire?.attach(sink);
  }

  write(bytes: Buffer, length: number): void {
    this.#wire?.write(bytes, length);
  }

  end(): void {
    if (this.#wire === null) this.destroy();
    else this.#wire.end();
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#giveUp();
  }

  judge(hello: Hello): string | null {
    assert(this.#wire !== null, "a Hello arrives on a connection");
    return this.#wire.judge(hello);
  }
}
