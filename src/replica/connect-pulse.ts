/** Connects the pulse with the parts of a node whose work needs beats. */
import type { Collection } from "./collection/collection.ts";
import type { Expiry } from "./expiry/expiry.ts";
import type { FlushParticipant } from "./flush/participant.ts";
import { Pulse, type PulseHost } from "./loop/pulse.ts";
import type { TurnLoop } from "./loop/turn.ts";
import type { RangeMoves } from "./moves/range-moves.ts";
import type { PeerSessions } from "./peers/peer-sessions.ts";
import { isAwaited, needsHeartbeat } from "./peers/peers.ts";
import type { Repair } from "./repair/repair.ts";

interface PulseParts extends Pick<PulseHost, "clock" | "stall" | "beat"> {
  readonly node: { readonly isServing: boolean; readonly moves: RangeMoves; readonly flushes: FlushParticipant };
  readonly sessions: PeerSessions;
  readonly turns: TurnLoop;
  readonly repair: Repair;
  readonly expiry: Expiry;
  readonly collection: Collection;
}

export function connectPulse(parts: PulseParts): Pulse {
  const { clock, stall, beat, node, sessions, turns, repair, expiry, collection } = parts;
  return new Pulse({
    clock,
    stall,
    beat,
    hasWork: () =>
      !node.isServing ||
      sessions.peers.some(needsHeartbeat) ||
      turns.waitsForMerge ||
      repair.needsBeats ||
      expiry.needsBeats ||
      collection.needsBeats ||
      node.flushes.needsBeats ||
      node.moves.isWorking,
    isActive: () => turns.isActive || expiry.isWalking || collection.isRunning,
    isAwaiting: () => sessions.peers.some(isAwaited),
    heartbeatTick: () => sessions.heartbeatTick,
  });
}
