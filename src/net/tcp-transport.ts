/**
 * The transport over TCP: one connection per pair of replicas. The replica with the higher number connects, and
 * reconnects when the connection ends. This file decides which connection counts and when to connect; a link handles
 * one connection. Frames are opaque.
 *
 * A sink can rely on this order: per peer, onConnected and onClosed alternate, and onFrame comes only in between.
 * `disconnect` calls onClosed before it returns. After `close` only `done` is called.
 */
import { assert } from "../base/assert.ts";
import { every, type TimerHandle } from "../base/clock.ts";
import type { Pieces } from "../base/cursor.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import { judgeHello, judgeVersion, type Greeting } from "./handshake.ts";
import type { Link, LinkEnd } from "./link.ts";
import type { GroupOptions, PeerAddress, TcpLimits } from "./options.ts";
import type { GroupTransport, PeerPort } from "./peer-port.ts";
import { Refusals } from "./refusals.ts";
import type { Hello, Transport, TransportSink } from "./transport.ts";
import { OLDEST_PROTOCOL_VERSION } from "../base/levels.ts";

interface Peer {
  address: PeerAddress;
  /** The current connection with the peer. It was reported to the sink. */
  link: Link | null;
  /** A connection attempt. */
  dial: Link | null;
  timer: TimerHandle | null;
  /** Attempts since the last stable connection. */
  failures: number;
}

interface Started {
  readonly sink: TransportSink;
  hello: Hello;
  readonly refusals: Refusals;
  readonly heart: TimerHandle;
}

export class TcpTransport implements Transport, GroupTransport {
  readonly #options: GroupOptions;
  readonly #limits: TcpLimits;
  readonly #port: PeerPort;
  readonly #peers = new Map<ReplicaId, Peer>();
  /** All links of this group whose sockets are still open. */
  readonly #links = new Set<Link>();
  #started: Started | null = null;
  #attempts = 0;
  #requiredVersion = OLDEST_PROTOCOL_VERSION;
  #closed = false;

  /** `port`: where this node listens for the peers of all its groups. */
  constructor(options: GroupOptions, port: PeerPort) {
    this.#options = options;
    this.#port = port;
    this.#limits = port.limits;
    for (const address of options.nodes) {
      assert(!this.#peers.has(address.replica), "every replica has one address");
      this.#peers.set(address.replica, { address, link: null, dial: null, timer: null, failures: 0 });
    }
    assert(this.#peers.delete(options.self), "this node is one of the nodes");
  }

  get group(): number {
    assert(this.#started !== null, "a transport joins its port when it starts");
    return this.#started.hello.group;
  }

  get peerCount(): number {
    return this.#peers.size;
  }

  hello(): Hello {
    assert(this.#started !== null, "a transport has a hello when it was started");
    return this.#started.hello;
  }

  start(sink: TransportSink, hello: Hello, listening: (error: Error | null) => void): void {
    assert(this.#started === null && !this.#closed, "a transport is started once");
    assert(hello.replica === this.#options.self, "the hello names this replica");
    const report = (peer: ReplicaId | -1, reason: string): void => {
      if (!this.#closed) sink.onRefused(peer, reason);
    };
    this.#started = {
      sink,
      hello,
      refusals: new Refusals(
        report,
        this.#port.clock,
        this.#limits.unauthenticatedReports,
        this.#limits.reportWindowMs,
      ),
      heart: every(this.#port.clock, this.#limits.keepaliveMs, () => this.#beat()),
    };
    this.#port.join(this, (error) => {
      if (this.#closed) return;
      listening(error);
      if (error === null) for (const peer of this.#peers.values()) this.#dial(peer);
    });
  }

  changeHello(hello: Hello): void {
    if (this.#started === null || this.#closed) return;
    this.#started.hello = hello;
    // Links in their handshake are cut too, because they have sent the old Hello.
    for (const link of this.#links) link.cut("this node reconnects with a new hello");
  }

  requireVersion(version: number): void {
    this.#requiredVersion = version;
  }

  send(replica: ReplicaId, payload: Pieces, mostWaiting?: number): boolean {
    return this.#peers.get(replica)?.link?.send(payload, mostWaiting) ?? false;
  }

  replacePeer(by: PeerAddress): void {
    const peer = this.#peers.get(by.replica);
    assert(peer !== undefined, "a peer is another replica of the group");
    const isSame = peer.address.nodeId === by.nodeId;
    peer.address = by;
    peer.failures = 0;
    if (isSame) return; // the next attempt uses the address
    const reason = `${by.nodeId} has replaced this node`;
    peer.dial?.refuse(reason);
    peer.link?.refuse(reason);
  }

  disconnect(replica: ReplicaId, reason: string): void {
    this.#peers.get(replica)?.link?.refuse(reason);
  }

  close(done: () => void): void {
    assert(!this.#closed, "a transport is closed once");
    this.#closed = true;
    if (this.#started !== null) {
      this.#started.heart.cancel();
      this.#started.refusals.close();
    }
    for (const peer of this.#peers.values()) {
      peer.timer?.cancel();
      peer.timer = null;
    }
    for (const link of this.#links) link.cut("this node is closing");
    if (this.#started === null) done();
    else this.#port.leave(this, done);
  }

  adopt(link: Link): void {
    this.#links.add(link);
  }

  onUnauthenticated(reason: string): void {
    if (!this.#closed) this.#started?.refusals.add(-1, reason);
  }

  /** Connects to a peer with a lower number. Peers with a higher one connect to this node. */
  #dial(peer: Peer): void {
    const started = this.#started;
    if (this.#closed || started === null || peer.address.replica > this.#options.self) return;
    assert(peer.link === null && peer.dial === null, "one connection per pair");
    const isShared = this.#options.sharesGroups?.(peer.address.nodeId);
    const address = this.#options.addressOf?.(peer.address.nodeId) ?? peer.address;
    peer.dial = this.#port.dial(address, peer.address.replica, ++this.#attempts, this, isShared);
    this.#links.add(peer.dial);
  }

  #dialLater(peer: Peer): void {
    const delayMs = this.#port.backoffMs(peer.failures++, this.#options.random);
    peer.timer = this.#port.clock.after(delayMs, () => this.#dial(peer));
  }

  #beat(): void {
    for (const peer of this.#peers.values()) peer.link?.beat();
  }

  judge(link: Link, greeting: Greeting): string | null {
    const started = this.#started;
    if (started === null) return "not started";
    const refusal =
      judgeHello(greeting.hello, started.hello, this.#nodes(), link.dialled) ??
      judgeVersion(greeting.hello, this.#requiredVersion);
    const foreign = link.wire.judge(greeting.hello);
    return refusal ?? foreign ?? this.#conflict(greeting);
  }

  #nodes(): PeerAddress[] {
    return [...this.#peers.values()].map(({ address }) => address);
  }

  /**
   * Returns why a link must not replace the current connection with its peer, or null. An attempt to connect that a
   * peer has given up may arrive after the peer's next attempt. Another process may claim to be a peer that still runs.
   * The peer may also have been replaced during the handshake.
   */
  #conflict({ hello, attempt }: Greeting): string | null {
    const peer = this.#peers.get(hello.replica);
    if (peer !== undefined && peer.address.nodeId !== hello.nodeId) return "this node was replaced";
    const current = peer?.link ?? null;
    if (current === null || current.greeting === null) return null;
    if (current.greeting.hello.nonce !== hello.nonce) {
      const givesWay = current.isSilent || this.#started?.sink.distrusts(hello.replica) === true;
      return givesWay ? null : `another process is connected as ${hello.nodeId}`;
    }
    return current.greeting.attempt > attempt ? "an older attempt than the current connection" : null;
  }

  onOpen(link: Link, hello: Hello): void {
    const peer = this.#peers.get(hello.replica);
    assert(peer !== undefined && link.greeting !== null && this.#started !== null, "an open link was judged");
    const conflict = this.#conflict(link.greeting);
    if (conflict !== null) {
      link.cut(conflict);
      return;
    }
    if (link.dialled !== null) peer.dial = null;
    peer.link?.cut("replaced by a newer connection of the same peer");
    // The sink may have closed the transport when it learned that the old connection ended.
    if (this.#closed || !link.isOpen) return;
    peer.link = link;
    this.#started.refusals.forget(hello.replica);
    this.#started.sink.onConnected(hello.replica, hello);
  }

  onPayload(link: Link, payload: Uint8Array): void {
    const replica = link.greeting?.hello.replica;
    assert(replica !== undefined && this.#started !== null, "an open link was judged");
    this.#started.sink.onFrame(replica, payload);
  }

  onEnded(link: Link, end: LinkEnd): void {
    const started = this.#started;
    if (this.#closed || started === null) return;
    const replica = link.dialled ?? link.greeting?.hello.replica ?? -1;
    const peer = this.#peers.get(replica);
    if (peer?.link === link) {
      peer.link = null;
      if (link.wasStable) peer.failures = 0;
      if (link.dialled !== null) this.#dialLater(peer);
      started.sink.onClosed(replica, end.reason);
      return;
    }
    if (peer?.dial === link) {
      peer.dial = null;
      this.#dialLater(peer);
    }
    if (end.refused) started.refusals.add(this.#blame(link), end.reason);
  }

  /**
   * The peer that a refused link is reported for: the one that was dialled, or the one that the client claims to be. If
   * the claimed peer is already connected, the claim is ignored, and the result is -1.
   */
  #blame(link: Link): ReplicaId | -1 {
    if (link.dialled !== null) return link.dialled;
    const hello = link.greeting?.hello;
    const peer = hello === undefined ? undefined : this.#peers.get(hello.replica);
    return peer?.link === null && peer.address.nodeId === hello?.nodeId ? peer.address.replica : -1;
  }

  onGone(link: Link): void {
    this.#links.delete(link);
    this.#port.onGone(link);
  }
}
