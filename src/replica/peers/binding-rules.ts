/**
 * Decides whether a peer's disk can be trusted (P29, P31): pure rules over the peer's Hello and the binding that this
 * node has stored. peer-sessions.ts exchanges the messages, identity.ts stores the bindings.
 */
import type { BindingMessage } from "../../codec/control.ts";
import type { Hello } from "../../net/transport.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";

/** What this node durably remembers of a peer (P29). */
export interface Binding {
  storageId: string;
  incarnation: number;
  /** Nonce of the process with that incarnation. Another nonce with the same incarnation shows a copied disk. */
  nonce: number;
  /** No other storage id was ever bound for this replica. */
  first: boolean;
  /** The fence: statements of the peer from before this loss are void (P31). */
  loss: number;
  /** The peer's highest watermark in that incarnation, and (`watermarkBefore`) in all earlier ones. */
  watermark: number;
  watermarkBefore: number;
}

export type BindVerdict =
  /** Nothing new to store. */
  | { readonly kind: "known"; readonly binding: Binding }
  /** Must be durable before this node acts on any message of the peer. */
  | { readonly kind: "new"; readonly binding: Binding }
  | { readonly kind: "refused"; readonly reason: string };

/** Compares a peer's Hello with its stored binding (P29). */
export function judgeHello(old: Binding | undefined, hello: Hello): BindVerdict {
  const { storageId, incarnation, nonce, nodeId, loss, lossAll } = hello;
  if (old === undefined) {
    const binding = { storageId, incarnation, nonce, first: true, loss, watermark: 0, watermarkBefore: 0 };
    return { kind: "new", binding };
  }
  // A peer that reports a new loss of all state may have another disk, and its stored watermarks are dropped.
  const isNewLoss = lossAll > old.loss;
  if (old.storageId !== storageId && !(isNewLoss && incarnation > old.incarnation)) {
    const ids = `${nodeId} has storage id ${storageId}, expected ${old.storageId}`;
    const reason = `${ids}: its disk is empty, swapped or foreign`;
    return { kind: "refused", reason };
  }
  const isCopy = incarnation < old.incarnation || (incarnation === old.incarnation && nonce !== old.nonce);
  if (isCopy || loss < old.loss) {
    const reason =
      `${nodeId} has incarnation ${String(incarnation)} and loss ${String(loss)}, ` +
      `expected at least ${String(old.incarnation)} and ${String(old.loss)}: its disk is an old copy`;
    return { kind: "refused", reason };
  }
  if (incarnation === old.incarnation && loss === old.loss) return { kind: "known", binding: old };
  const first = old.first && old.storageId === storageId;
  const again = { ...old, storageId, incarnation, nonce, first, loss };
  if (isNewLoss) return { kind: "new", binding: { ...again, watermark: 0, watermarkBefore: 0 } };
  if (incarnation === old.incarnation) return { kind: "new", binding: again };
  const watermarkBefore = Math.max(old.watermark, old.watermarkBefore);
  return { kind: "new", binding: { ...again, watermarkBefore, watermark: 0 } };
}

/** The answer to a peer that this node refuses, with what it remembers of it (P29). */
export function refusalTo(remembered: Binding | undefined, reason: string): BindingMessage {
  return {
    type: "binding",
    bound: false,
    first: false,
    remembersIncarnation: remembered?.incarnation ?? 0,
    remembersLoss: remembered?.loss ?? 0,
    remembersWatermark: remembered?.watermark ?? 0,
    reason,
  };
}

/**
 * Compares what a peer remembers of this node with this node's disk. Returns why the disk lost state, or null (P29,
 * D18).
 */
export function judgeBinding(message: BindingMessage, peerId: string, recoveredWatermark: number): string | null {
  if (!message.bound) return `${peerId} refuses this node: ${message.reason}`;
  if (message.remembersWatermark > recoveredWatermark) {
    return (
      `${peerId} remembers that this disk held all records up to ${String(message.remembersWatermark)}, ` +
      `but it holds them only up to ${String(recoveredWatermark)}: data are missing, or it is an old copy`
    );
  }
  return null;
}

/**
 * Returns why this node has to stop, or null. `refusing`: connected peers that refuse this node and that this node
 * refuses. In each such pair, one side has a wrong disk. If that concerns more than half of the peers, the wrong disk
 * is this node's.
 */
export function judgeRefusals(
  peers: readonly { readonly replica: ReplicaId; readonly nodeId: string }[],
  refusing: ReadonlySet<ReplicaId>,
): string | null {
  if (refusing.size <= peers.length / 2) return null;
  const names = peers.filter(({ replica }) => refusing.has(replica)).map(({ nodeId }) => nodeId);
  const who = `this node and ${names.join(", ")} refuse each other's disks`;
  return `${who}: the disk of this node belongs to another cluster with the same id`;
}
