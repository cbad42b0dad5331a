/**
 * The port where a node listens for its peers, shared by the replicas of all its groups. The peer's Hello names the
 * group, and that group's transport owns the connection from then on. This file owns the
 * limit for connections without a handshake.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { AtTurnEnd } from "./frame-queue.ts";
import type { Greeting } from "./handshake.ts";
import { Link, type LinkEnd, type LinkOwner } from "./link.ts";
import { DEFAULT_LIMITS, type TcpLimits } from "./options.ts";
import type { Acceptor, DialledAddress, Sockets, Wire } from "./sockets.ts";
import type { Hello } from "./transport.ts";
import { Channel, Trunk } from "./trunk.ts";
import { Trunks } from "./trunks.ts";

/** The transport of one group, as its port uses it. */
export interface GroupTransport extends LinkOwner {
  readonly group: number;
  /** Number of the other replicas of the group. */
  readonly peerCount: number;
  /** A client was refused before it named a group. */
  onUnauthenticated(reason: string): void;
  /** The transport owns this link from now on. */
  adopt(link: Link): void;
}

export class PeerPort implements LinkOwner, Acceptor {
  /** Takes the connections of clients. Null: they are refused. */
  onClient: ((wire: Wire) => void) | null = null;
  readonly limits: TcpLimits;
  readonly clock: Clock;
  readonly #sockets: Sockets;
  readonly #atTurnEnd: AtTurnEnd;
  readonly #trunks: Trunks;
  readonly #groups = new Map<number, GroupTransport>();
  /** Incoming connections whose sockets are still open, whoever owns them. */
  readonly #links = new Set<Link>();
  #listening: "no" | "soon" | "yes" = "no";
  /** Callbacks for the result of listening. */
  #waiting: ((error: Error | null) => void)[] = [];

  constructor(
    sockets: Sockets,
    clock: Clock,
    limits: Partial<TcpLimits> = {},
    atTurnEnd: AtTurnEnd = (run) => clock.defer(run),
  ) {
    this.#atTurnEnd = atTurnEnd;
    this.#sockets = sockets;
    this.#trunks = new Trunks(sockets, clock, atTurnEnd);
    this.clock = clock;
    this.limits = { ...DEFAULT_LIMITS, ...limits };
  }

  /** `isShared`: other links go to the same node, so that they gain from a trunk. */
  dial(address: DialledAddress, dialled: ReplicaId, attempt: number, owner: LinkOwner, isShared = false): Link {
    return this.#newLink((isShared ? this.#trunks : this.#sockets).dial(address), dialled, attempt, owner);
  }

  #newLink(wire: Wire, dialled: ReplicaId | null, attempt: number, owner: LinkOwner): Link {
    const { clock, limits } = this;
    return new Link({ wire, clock, atTurnEnd: this.#atTurnEnd, dialled, attempt, limits }, owner);
  }

  /** The pause before the next attempt to connect. */
  backoffMs(failures: number, random: Random): number {
    const { backoffFirstMs, backoffLastMs } = this.limits;
    const longest = Math.min(backoffLastMs, backoffFirstMs * 2 ** Math.min(failures, 20));
    return longest / 2 + random.below(Math.ceil(longest / 2) + 1);
  }

  /**
   * Adds a group's transport. The port begins to listen when the first group joins. `listening` is never called during
   * this call.
   */
  join(transport: GroupTransport, listening: (error: Error | null) => void): void {
    assert(!this.#groups.has(transport.group), "one transport per group");
    this.#groups.set(transport.group, transport);
    this.#sockets.limit(2 * this.#mostLinks());
    if (this.#listening === "yes") {
      this.clock.defer(() => listening(null));
      return;
    }
    this.#waiting.push(listening);
    if (this.#listening === "soon") return;
    this.#listening = "soon";
    this.#sockets.listen(this, (error) => {
      this.#listening = error === null ? "yes" : "no";
      for (const waiting of this.#waiting.splice(0)) waiting(error);
    });
  }

  /** Called by a transport that has ended its links. The port closes with the last group. */
  leave(transport: GroupTransport, done: () => void): void {
    if (this.#groups.get(transport.group) === transport) this.#groups.delete(transport.group);
    if (this.#groups.size > 0) {
      done();
      return;
    }
    for (const link of this.#links) link.cut("this node is closing");
    this.#listening = "no";
    this.#sockets.close(done);
  }

  #mostLinks(): number {
    let peers = 0;
    for (const { peerCount } of this.#groups.values()) peers += peerCount;
    return this.limits.halfOpen + peers;
  }

  onWire(wire: Wire): void {
    if (this.#groups.size === 0) {
      wire.destroy();
      return;
    }
    if (this.#links.size >= this.#mostLinks()) {
      wire.destroy();
      this.onProblem("too many connections without a handshake");
      return;
    }
    this.#links.add(this.#newLink(wire, null, 0, this));
  }

  takesTrunk(link: Link): boolean {
    const { wire } = link;
    if (wire instanceof Channel) return false;
    this.#links.delete(link);
    new Trunk(
      { wire, clock: this.clock, atTurnEnd: this.#atTurnEnd },
      { dials: false, onChannel: (one) => this.onWire(one) },
    );
    return true;
  }

  takesClient(link: Link): boolean {
    if (this.onClient === null || link.wire instanceof Channel) return false;
    this.#links.delete(link);
    link.wire.exempt?.();
    this.onClient(link.wire);
    return true;
  }

  onProblem(reason: string): void {
    const [first] = this.#groups.values();
    first?.onUnauthenticated(reason);
  }

  /** Passes the link to its group's transport, which decides about the peer. */
  judge(link: Link, greeting: Greeting): string | null {
    const { group, clusterId } = greeting.hello;
    const [any] = this.#groups.values();
    const transport = this.#groups.get(group) ?? (any?.hello().clusterId === clusterId ? undefined : any);
    if (transport === undefined) return `group ${group} has no replica here`;
    link.setOwner(transport);
    transport.adopt(link);
    return transport.judge(link, greeting);
  }

  hello(): Hello {
    assert(false, "a hello is sent only after the peer was accepted");
  }

  onOpen(): void {
    assert(false, "a link that opens has a transport");
  }

  onPayload(): void {
    assert(false, "a link that is open has a transport");
  }

  onEnded(_link: Link, end: LinkEnd): void {
    if (end.refused) this.onProblem(end.reason);
  }

  onGone(link: Link): void {
    this.#links.delete(link);
  }
}
