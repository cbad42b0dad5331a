/**
 * How well each node can serve clients. A node judges itself, and reports each change to the others. While nothing changes,
 * nothing is sent. This is advice for clients: no safety rule depends on it.
 */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import type { NodeStats } from "../../../replica/service.ts";
import { hasMajority, type PeerView } from "../../../replica/stats/peer-view.ts";
import { decodeMessage, encodeMessage } from "../../../services/common/node-message.ts";
import { settledCheck } from "../../../services/monitoring/readiness.ts";
import type { Services } from "../../../services/services.ts";

/**
 * From the best to the worst. The names are part of the wire format.
 * - "slow": it is slower than the others, catches up on a mechanical disk, or has not settled since a restart.
 * - "drained": by an operator, or because it is sick.
 * - "partial": some of its groups have no majority.
 * - "unavailable": it starts, stops, or has no majority in any group.
 */
const STATES = ["ready", "slow", "drained", "partial", "unavailable"] as const;
export type Availability = (typeof STATES)[number];

export function compareAvailability(a: Availability, b: Availability): number {
  return STATES.indexOf(a) - STATES.indexOf(b);
}

export function isUsable(state: Availability): boolean {
  return compareAvailability(state, "drained") < 0;
}

const appointmentShape = z.object({ home: z.string(), machine: z.string(), epoch: z.int() });
export type Appointment = z.infer<typeof appointmentShape>;

const portShape = z.int().min(1).max(65_535).optional();
const reportShape = z.object({
  state: z.enum(STATES),
  /** Some node of the cluster has been asked as a Sentinel. */
  isAsked: z.boolean(),
  sentinelPort: portShape,
  standalonePort: portShape,
  masters: z.array(appointmentShape).optional(),
  /** The masters that this node would replace. */
  unusable: z.array(z.string()).optional(),
  /** Some client of this node follows announcements. */
  hasListeners: z.boolean().optional(),
  /** It runs no command, because it hands a master over. */
  isQuiet: z.boolean().optional(),
  /** It is sick, so all workers of its machine send their clients away. */
  wantsLeave: z.boolean().optional(),
});
export type AvailabilityReport = z.infer<typeof reportShape>;

const messageShape = reportShape.extend({ from: z.string() });

const UNANSWERED: AvailabilityReport = { state: "unavailable", isAsked: false };
const UNAVAILABLE: AvailabilityReport = { state: "unavailable", isAsked: false };
/** A node inside a program serves, but answers no such report. */
const OF_SILENT_NODE: AvailabilityReport = { state: "ready", isAsked: false };
const SILENCE_MS = 1000;
/** Suspicion comes and goes with the load. So a node in none of our groups counts as gone only after this time. */
const UNREACHABLE_MS = 1000;

/** `groups`: the statistics of the node's groups. */
export function judgeAvailability(node: Services, groups: readonly NodeStats[]): Availability {
  const { service, map, layout, config, vitals } = node;
  // A node in no group passes all requests on.
  if (groups.length === 0) return layout.memberIds.some((id) => service.isReachable(id)) ? "drained" : "unavailable";
  const serving = groups.filter(({ state, peers }) => state === "serving" && hasMajority(peers));
  if (serving.length === 0 || !service.isJoined) return "unavailable";
  if (serving.length < groups.length) return "partial";
  if (map.isDrained(config.nodeId) || vitals.isOnSickLeave) return "drained";
  const isSlow = groups.some(
    ({ peers, diskRotates, cacheLoadRatio, hasCompared }) =>
      peers.some((peer) => peer.state === "self" && peer.isSlow) ||
      (diskRotates === 1 && (cacheLoadRatio < 1 || (peers.length > 1 && !hasCompared))),
  );
  const hasRestarted = groups.some(({ incarnation }) => incarnation > 1);
  return isSlow || (hasRestarted && !settledCheck(node).ok) ? "slow" : "ready";
}

interface Peer {
  report: AvailabilityReport;
  /** Our report that the peer has got, or is getting. */
  sent: AvailabilityReport | null;
  /** Counts its own messages. An answer that one of them has overtaken is outdated. */
  received: number;
  reachedTick: number;
}

export class PeerAvailability {
  readonly #node: Services;
  readonly #peers = new Map<string, Peer>();
  #own = UNAVAILABLE;

  constructor(node: Services, onReport: () => void) {
    this.#node = node;
    node.calls.handle("availability", (bytes, { answer }) => {
      const message = decodeMessage(messageShape, bytes);
      if (message === null) return;
      if (node.others().includes(message.from)) {
        const peer = this.#peer(message.from);
        peer.report = message;
        peer.received++;
        onReport();
      }
      answer(encodeMessage(this.#own));
    });
  }

  get reports(): AvailabilityReport[] {
    return [...this.#peers.values()].map(({ report }) => report);
  }

  /** Each node that can be reached has reported. */
  get isComplete(): boolean {
    return !this.reports.includes(UNANSWERED);
  }

  /** Undefined: the node cannot be reached. */
  of(nodeId: string): AvailabilityReport | undefined {
    return this.#peers.get(nodeId)?.report;
  }

  /** Sends `own` to the nodes that lack it. */
  publish(own: AvailabilityReport): void {
    if (!isDeepStrictEqual(own, this.#own)) this.#own = own;
    for (const [id, peer] of this.#peers) this.#report(id, peer);
  }

  /** Notes the nodes that can be reached, and forgets those that are gone. */
  update(peers: readonly PeerView[]): void {
    const { service, clock, others } = this.#node;
    const roles = new Map<string, PeerView["role"]>();
    for (const { nodeId, role } of peers) if (roles.get(nodeId) !== "silent") roles.set(nodeId, role);
    const present = new Set(others());
    for (const id of this.#peers.keys()) if (!present.has(id)) this.#peers.delete(id);
    for (const id of present) {
      const role = roles.get(id);
      if (role === undefined ? service.isReachable(id) : role !== "silent") this.#peer(id);
      else if (role !== undefined || clock.tick() > (this.#peers.get(id)?.reachedTick ?? 0) + UNREACHABLE_MS)
        this.#peers.delete(id);
    }
  }

  #peer(id: string): Peer {
    const peer = this.#peers.getOrInsertComputed(id, () => ({
      report: UNANSWERED,
      sent: null,
      received: 0,
      reachedTick: 0,
    }));
    peer.reachedTick = this.#node.clock.tick();
    return peer;
  }

  #report(id: string, peer: Peer): void {
    if (peer.sent === this.#own) return;
    const { calls, clock, config } = this.#node;
    const { received } = peer;
    const askedTick = clock.tick();
    peer.sent = this.#own;
    calls.ask("availability", [id], encodeMessage({ ...this.#own, from: config.nodeId }), SILENCE_MS, (answers) => {
      const bytes = answers.get(id);
      if (bytes === undefined) peer.sent = null;
      if (peer.received !== received) return;
      // A node that starts answers with no bytes, and reports by itself later.
      if (bytes !== undefined) peer.report = decodeMessage(reportShape, bytes) ?? UNAVAILABLE;
      else if ([UNANSWERED, UNAVAILABLE].includes(peer.report) && clock.tick() >= askedTick + SILENCE_MS)
        peer.report = OF_SILENT_NODE;
    });
  }
}
