/**
 * The opened parts that a Replica is built from, and the events that it reports. open-replica.ts opens the parts.
 */
import type { Clock } from "../base/clock.ts";
import { PROTOCOL_VERSION } from "../base/levels.ts";
import type { KnownMap } from "../map/known-map.ts";
import type { Reachability } from "../mesh/reachability.ts";
import type { Relay } from "../mesh/relay.ts";
import type { Hello, Transport } from "../net/transport.ts";
import type { Context } from "../paxos/context.ts";
import type { Store } from "../storage/store.ts";
import type { ClusterTime } from "./common/cluster-time.ts";
import type { NodeError } from "./common/node-error.ts";
import type { CollectionOptions, RepairTuning } from "./common/options.ts";
import type { Background } from "./common/allowance.ts";
import type { HashRanges } from "./gate/ranges.ts";
import type { SlotNotes } from "./gate/slot-notes.ts";
import type { StoredLedger } from "./joint/ledger.ts";
import type { Identity } from "./peers/identity.ts";

export interface NodeEvents {
  /** The node votes from now on, after its bootstrap. */
  onBootstrapped(): void;
  /** The node cannot continue. It has stopped voting and serving. */
  onFatal(error: NodeError): void;
  /** An operator has to look at this (P6, P30). */
  onAlarm(text: string): void;
  /** An operator should look at this, but the data are safe. */
  onWarning(text: string): void;
  /** For the log: a connection was opened, closed or refused. */
  onPeer(text: string): void;
  /** A peer has shown that the disk lacks data that it once had (P29). */
  onOldCopy?(reason: string): void;
  /** Another machine has taken the place of this replica, which serves nothing any more (P33). */
  onReplaced?(): void;
}

export interface ReplicaParts extends Background {
  readonly context: Context;
  readonly identity: Identity;
  /** Position of the identity record on disk, 0 = none. */
  readonly identityPosition: number;
  /** One of the two identity records is damaged. */
  readonly identityDamaged: boolean;
  readonly store: Store;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly epoch: number;
  readonly group: number;
  /** The group was added while the cluster ran (M2). */
  readonly isAdded: boolean;
  readonly placement: number;
  readonly nonce: number;
  readonly requestTicks: number;
  /** See MajorityHost. */
  readonly cutOffTicks: number;
  readonly fastPath: boolean;
  readonly repair: RepairTuning;
  readonly ranges: HashRanges;
  readonly slotNotes: SlotNotes;
  readonly ledger: StoredLedger;
  readonly collection: CollectionOptions;
  /** Null in simulations. A real node has it with any number of groups. */
  readonly reachability: Reachability | null;
  /** Null in simulations. */
  readonly map: KnownMap | null;
  readonly relay: Relay | null;
  readonly events: NodeEvents;
}

/** What a node reports of itself when it connects. */
export function helloOf({ identity, context, nonce, epoch, group, placement }: ReplicaParts): Hello {
  const { clusterId, nodeId, incarnation, storageId, loss, lossAll } = identity;
  const whose = { protocolVersion: PROTOCOL_VERSION, clusterId, epoch, group, placement };
  return { ...whose, nodeId, replica: context.self, incarnation, storageId, nonce, loss, lossAll };
}
