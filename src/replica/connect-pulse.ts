/** Connects the pulse with the parts of a node whose work needs beats. */
import type { Collection } from "./collection/collection.js";
import type { Expiry } from "./expiry/expiry.js";
import type { FlushParticipant } from "./flush/participant.js";
import { Pulse, type PulseHost } from "./loop/pulse.js";
import type { TurnLoop } from "./loop/turn.js";
import type { RangeMoves } from "./moves/range-moves.js";
import type { PeerSessions } from "./peers/peer-sessions.js";
import { isAwaited, needsHeartbeat } from "./peers/peers.js";
import type { Repair } from "./repair/repair.js";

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
