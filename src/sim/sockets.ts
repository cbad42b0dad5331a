/**
 * Sockets on virtual time. As in TCP, the bytes of a connection arrive in order, wait while the way is cut, and are lost
 * only with their connection. Frames, handshakes, keepalives and reconnection are those of the product.
 */
import { OWN_BUFFER_BYTES } from "../base/cursor.ts";
import type { Random } from "../base/random.ts";
import type { Acceptor, DialledAddress, Sockets, Wire, WireSink } from "../net/sockets.ts";
import type { FaultHits, FaultKind } from "./fault-kinds.ts";
import type { ProcessSwitch } from "./process-switch.ts";
import type { Trace } from "./trace.ts";
import type { VirtualTime } from "./virtual-time.ts";

export interface NetworkOptions {
  readonly leastDelayUs: number;
  readonly mostDelayUs: number;
  /** Chance that a packet takes up to `slowUs`. */
  readonly slowChance: number;
  readonly slowUs: number;
}

export interface NetworkParts {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly trace: Trace;
  readonly hits: FaultHits;
  readonly options: NetworkOptions;
}

/** Bytes from the hosts `from` to the hosts `to` wait. */
interface Cut {
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly kind: FaultKind;
}

interface Packet {
  readonly content: Buffer[] | "dial" | "accept" | "close";
  readonly sentUs: number;
  readonly dueUs: number;
}

/** Overwrites delivered bytes, so that a receiver that keeps them without a copy fails. */
const SCRIBBLE = 0xdd;

export class Network {
  readonly parts: NetworkParts;
  /** The last process of each host. */
  readonly hosts = new Map<string, HostSockets>();
  readonly #cuts = new Set<Cut>();
  readonly #stalled = new Set<End>();

  constructor(parts: NetworkParts) {
    this.parts = parts;
  }

  /** The sockets of a new process. */
  attach(host: string, process: ProcessSwitch): HostSockets {
    const sockets = new HostSockets(this, host, process);
    this.hosts.set(host, sockets);
    return sockets;
  }

  /** Cuts one direction. Returns the function that ends the cut. */
  cut(from: readonly string[], to: readonly string[], kind: FaultKind = "partition"): () => void {
    const cut = { from, to, kind };
    this.#cuts.add(cut);
    return () => {
      this.#cuts.delete(cut);
      this.#release();
    };
  }

  /** Ends all cuts. What has waited is lost, and its connections are reset. */
  heal(): void {
    this.#cuts.clear();
    for (const end of this.#stalled) end.destroy();
    this.#release();
  }

  #release(): void {
    for (const end of this.#stalled) this.parts.time.after(this.delayUs(), end.receive);
    this.#stalled.clear();
  }

  /** True if packets for `end` have to wait. It receives them when the cut has ended. */
  stalls(end: End): boolean {
    for (const { from, to, kind } of this.#cuts) {
      if (!from.includes(end.other.host) || !to.includes(end.host)) continue;
      this.parts.hits.hit(kind);
      this.#stalled.add(end);
      return true;
    }
    return false;
  }

  delayUs(): number {
    const { random, options } = this.parts;
    if (random.chance(options.slowChance)) return 1 + random.below(options.slowUs);
    return options.leastDelayUs + random.below(options.mostDelayUs - options.leastDelayUs + 1);
  }
}

export class HostSockets implements Sockets {
  readonly #network: Network;
  readonly #host: string;
  readonly process: ProcessSwitch;
  readonly ends = new Set<End>();
  acceptor: Acceptor | null = null;
  /** The machine is off, so it does not even refuse packets. */
  isSilent = false;

  constructor(network: Network, host: string, process: ProcessSwitch) {
    this.#network = network;
    this.#host = host;
    this.process = process;
  }

  later(run: () => void): void {
    this.#network.parts.time.after(1, () => this.process.enter(run));
  }

  listen(acceptor: Acceptor, listening: (error: Error | null) => void): void {
    this.acceptor = acceptor;
    this.later(() => listening(null));
  }

  limit(): void {
    // Each connection is a wire at once.
  }

  dial({ host }: DialledAddress): Wire {
    const end = new End(this.#network, this.#host, host);
    end.open(this);
    end.send("dial");
    return end;
  }

  close(done: () => void): void {
    this.acceptor = null;
    this.later(done);
  }

  /** The process has died, with its machine if `isSilent`. */
  kill(isSilent: boolean): void {
    this.acceptor = null;
    this.isSilent = isSilent;
    for (const end of this.ends) {
      if (isSilent) end.vanish();
      else end.destroy();
    }
  }
}

/** For a user of promises: `wake` lets them continue after each arrival. */
export function wakingWire(wire: Wire, wake: () => void): Wire {
  const attach = wire.attach.bind(wire);
  const woken = (sink: WireSink): WireSink => {
    wake();
    return sink;
  };
  wire.attach = (sink) =>
    attach({
      onConnected: () => woken(sink).onConnected(),
      onBytes: (piece) => woken(sink).onBytes(piece),
      onBroken: (reason) => woken(sink).onBroken(reason),
      onClosed: () => woken(sink).onClosed(),
    });
  return wire;
}

/** One end of a connection. */
class End implements Wire {
  readonly host: string;
  readonly other: End;
  waitingBytes = 0;
  /** No packet that is sent to this end arrives earlier. */
  notBeforeUs = 0;
  /** A bit flips in the next bytes that arrive. */
  flipsBit = false;
  readonly #network: Network;
  /** On their way to this end. */
  readonly #packets: Packet[] = [];
  /** Null before the connection is accepted, and after it is closed. */
  #owner: HostSockets | null = null;
  #sink: WireSink | null = null;

  constructor(network: Network, host: string, other: End | string) {
    this.#network = network;
    this.host = host;
    this.other = typeof other === "string" ? new End(network, other, this) : other;
  }

  open(owner: HostSockets): void {
    this.#owner = owner;
    owner.ends.add(this);
  }

  attach(sink: WireSink): void {
    this.#sink = sink;
  }

  write(buffer: Buffer, length: number): void {
    if (this.#owner === null) return;
    const bytes = buffer.subarray(0, length);
    this.waitingBytes += bytes.length;
    const last = this.other.#packets.at(-1);
    if (last?.sentUs === this.#network.parts.time.nowUs && typeof last.content !== "string") last.content.push(bytes);
    else this.send([bytes]);
  }

  end(): void {
    this.send("close");
  }

  destroy(): void {
    if (this.#owner !== null) this.send("close");
    this.vanish();
  }

  /** Closes this end. The other one notices only when it sends something. */
  vanish(): void {
    this.#owner?.ends.delete(this);
    this.#owner?.later(() => this.#sink?.onClosed());
    this.#owner = null;
  }

  judge(): null {
    return null;
  }

  send(content: Packet["content"]): void {
    const { time } = this.#network.parts;
    const { other } = this;
    other.notBeforeUs = Math.max(other.notBeforeUs, time.nowUs + this.#network.delayUs());
    other.#packets.push({ content, sentUs: time.nowUs, dueUs: other.notBeforeUs });
    time.after(other.notBeforeUs - time.nowUs, other.receive);
  }

  readonly receive = (): void => {
    const network = this.#network;
    for (let next = this.#packets[0]; next !== undefined; next = this.#packets[0]) {
      if (next.dueUs > network.parts.time.nowUs || network.stalls(this)) return;
      this.#packets.shift();
      const { content } = next;
      const host = network.hosts.get(this.host);
      if (content === "dial" && host !== undefined && host.acceptor !== null) {
        this.open(host);
        this.send("accept");
      }
      if (this.#owner !== null) this.#owner.process.enter(() => this.#deliver(content));
      else if (content !== "close" && host?.isSilent !== true) this.send("close");
    }
  };

  #deliver(content: Packet["content"]): void {
    if (this.#owner === null) return;
    if (content === "dial") this.#owner.acceptor?.onWire(this);
    else if (content === "accept") this.#sink?.onConnected();
    else if (content === "close") {
      this.#sink?.onBroken("the peer closed the connection");
      this.destroy();
    } else this.#deliverBytes(Buffer.concat(content));
  }

  #deliverBytes(bytes: Buffer): void {
    const { trace, random, hits } = this.#network.parts;
    this.other.waitingBytes -= bytes.length;
    trace.note("deliver", 0, bytes.length, bytes.length < 8 ? 0 : bytes.readInt32LE(4)); // the checksum of the first frame
    if (this.flipsBit) {
      this.flipsBit = false;
      const at = random.below(bytes.length);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
      hits.hit("corrupt-frame");
    }
    this.#sink?.onBytes(bytes);
    // A real socket delivers no piece of this size, so its receiver takes it for the buffer of one frame, and keeps it.
    if (bytes.length < OWN_BUFFER_BYTES) bytes.fill(SCRIBBLE);
  }
}
