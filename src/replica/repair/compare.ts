/**
 * Decides what this replica does about one key, from its own state and the states that its peers listed. Each replica
 * repairs only itself. Differences in flight resolve themselves. Pure functions.
 */
import type { Key } from "../../base/key.ts";
import type { KeyState } from "../../codec/anti-entropy.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { ABSENT_HASH } from "../../paxos/plog.ts";

export interface OwnState extends KeyState {
  /** This replica's votes for the key do not count at any position (P30). */
  readonly learner: boolean;
  /** For a learner: the lowest loss number under which the key may be restored. */
  readonly loss: number;
  /** A record of the key is unreadable (P30). */
  readonly damaged: boolean;
}

/** What a peer listed for the key; null = nothing. */
export interface PeerState {
  readonly replica: ReplicaId;
  readonly state: KeyState | null;
  /** The peer has lost all state and is not fully restored. So a key that it does not list may still exist (P31). */
  readonly open: boolean;
}

/** This replica's situation after its last loss. */
export interface Standing {
  readonly loss: number;
  readonly lossOpen: boolean;
  /** All peers were asked under `loss`, after all had confirmed it. */
  readonly isPoll: boolean;
  /** An operator gave up what this replica and another one have both lost (P31). */
  readonly acceptsLoss: boolean;
  /** The horizon of the key's hash range. The function is called only if the action depends on it. */
  readonly horizonOf?: (key: Key) => number;
}

export type Action =
  | { readonly kind: "none" }
  /** A peer holds a newer chosen entry. */
  | { readonly kind: "fetch"; readonly from: ReplicaId; readonly position: number }
  /** Another entry is chosen at the same position. The key instance must see it, and stops the key (P6). */
  | { readonly kind: "diverged"; readonly from: ReplicaId; readonly position: number }
  /** A position is undecided, and nobody is known to work on it. An instance of the key recovers it (P27). */
  | { readonly kind: "open-instance" }
  /** The position above the chosen one is undecided and this replica has no vote there, so a peer recovers it (P31). */
  | { readonly kind: "recover"; readonly from: ReplicaId; readonly position: number }
  /** The record is damaged, and no peer holds a chosen entry. A record that says "learner" replaces it (P30). */
  | { readonly kind: "record-learner" }
  /** This replica votes again from this position on (P31). */
  | { readonly kind: "restore"; readonly votesFrom: number; readonly from: ReplicaId; readonly position: number }
  /** The key was collected, so its record from before the loss is deleted (F14). */
  | { readonly kind: "drop"; readonly position: number }
  /** The key was lost again before the first loss was repaired. An operator decides (P31). */
  | { readonly kind: "refused" }
  /** This replica cannot be restored for the key yet. */
  | { readonly kind: "learner" };

const NONE: Action = { kind: "none" };

export function compare(own: OwnState | null, peers: readonly PeerState[], standing: Standing): Action {
  let newest: PeerState | null = null;
  let top = 0;
  for (const peer of peers) {
    if (peer.state === null) continue;
    top = Math.max(top, peer.state.top);
    if (newest === null || peer.state.chosenPosition > (newest.state?.chosenPosition ?? 0)) newest = peer;
  }
  const from = newest?.replica ?? -1;
  const position = newest?.state?.chosenPosition ?? 0;
  const isLearner = own === null ? standing.lossOpen : own.learner;
  if (isLearner) {
    if (own === null && top === 0) return NONE; // no replica holds the key, so there is nothing to restore
    // A damaged record is first replaced by a readable one, which states the loss under which the key may be restored.
    if (own?.damaged === true) return position > 0 ? { kind: "fetch", from, position } : { kind: "record-learner" };
    const mayBeRestored = standing.isPoll && (own === null || own.loss <= standing.loss);
    if (!mayBeRestored)
      return position > (own?.chosenPosition ?? 0) ? { kind: "fetch", from, position } : { kind: "learner" };
    const isLostTwice = peers.some(({ state, open }) => (state === null ? open : !state.votes));
    // A key that no peer lists counts as chosen at the horizon.
    const horizon = own === null || top > 0 ? 0 : (standing.horizonOf?.(own.key) ?? 0);
    if (!isLostTwice && horizon > 0 && own !== null && own.top <= horizon) return { kind: "drop", position: own.top };
    if (!isLostTwice) return { kind: "restore", votesFrom: Math.max(top, horizon) + 1, from, position };
    // The remaining voters are no majority. The position above the newest chosen entry is decided anew, or never.
    return standing.acceptsLoss ? { kind: "restore", votesFrom: position + 1, from, position } : { kind: "refused" };
  }
  const ownPosition = own?.chosenPosition ?? 0;
  // A peer with only a promise or a vote for an absent key names the horizon. No record has that entry (F1).
  const isAbsentEverywhere = own === null && newest?.state?.chosenHash === ABSENT_HASH;
  if (position > ownPosition && !isAbsentEverywhere) {
    // Only the commit notice is missing here. The next operation on the key brings it (P13).
    const isAcceptedHere = own !== null && own.top === position && own.acceptedHash === newest?.state?.chosenHash;
    // But an entry that a peer has accepted above it may be chosen too, and a peer that knows this need not have listed.
    return isAcceptedHere && !isAcceptedAbove(position, peers) ? NONE : { kind: "fetch", from, position };
  }
  if (ownPosition > 0) {
    const other = peers.find(
      ({ state }) => state?.chosenPosition === ownPosition && state.chosenHash !== own?.chosenHash,
    );
    if (other !== undefined) return { kind: "diverged", from: other.replica, position: ownPosition };
  }
  const recovery = own === null || own.votes ? null : recoveryFor(own, peers);
  if (recovery !== null) return recovery;
  const isUndecided = (own?.acceptedHash ?? 0) > 0;
  return isUndecided || isAcceptedAbove(ownPosition, peers) ? { kind: "open-instance" } : NONE;
}

function isAcceptedAbove(position: number, peers: readonly PeerState[]): boolean {
  return peers.some(({ state }) => state !== null && state.acceptedHash > 0 && state.top > position);
}

/** This replica has no vote above its chosen entry, so a peer has to decide that position. Null: none can yet (P31). */
function recoveryFor({ chosenPosition, chosenHash }: OwnState, peers: readonly PeerState[]): Action | null {
  const hasSameEntry = ({ state, open }: PeerState): boolean =>
    state === null ? !open && chosenHash === ABSENT_HASH : state.votes && state.chosenPosition === chosenPosition;
  const voter = peers.find(hasSameEntry);
  if (voter !== undefined) return { kind: "recover", from: voter.replica, position: chosenPosition + 1 };
  // A peer that lacks only the commit notice would never ask for it (P13).
  const unaware = peers.find(
    ({ state }) => state?.votes === true && state.top === chosenPosition && state.acceptedHash > 0,
  );
  return unaware === undefined ? null : { kind: "recover", from: unaware.replica, position: chosenPosition };
}
