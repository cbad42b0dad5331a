/** Parameters of a simulated cluster, and the callbacks that observe it. */
import type { CollectionOptions, RepairTuning } from "../../../src/replica/common/options.ts";
import type { KnownMap } from "../../../src/map/known-map.ts";
import type { Relay } from "../../../src/mesh/relay.ts";
import type { MoveParts } from "../../../src/replica/moves/parts.ts";
import type { NodeError } from "../../../src/replica/common/node-error.ts";
import type { KeyService } from "../../../src/replica/service.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import { HARDWARE, type Hardware } from "../../../src/sim/nodes.ts";
import type { StoreWatch } from "./tapped-store.ts";
import type { Renderer } from "../../../src/sim/trace.ts";
import type { VirtualTime } from "../../../src/sim/virtual-time.ts";

export interface ClusterParameters extends Hardware {
  readonly seed: number;
  readonly replicas: number;
  readonly requestMs: number;
  /** Replicas whose wall clocks may show any time; default: none. The other clocks differ by `wallSkewMs` at most. */
  readonly wrongClocks?: readonly ReplicaId[];
  /** Monotonic clocks run fast or slow by up to this share; default: none. */
  readonly rateSkew?: number;
  /** The node uses a namespace of its store, as in a node with several groups. */
  readonly inNamespace?: boolean;
  /** Some completions of batches reach the node late and out of order (D14); default: none. */
  readonly delayedCompletions?: boolean;
  /** The cluster id in each replica's configuration; default: the same for all. */
  readonly clusterIdOf?: (replica: ReplicaId) => string;
  /** Anti-entropy (P26, P28); default: the node's options, with a few seconds between passes. */
  readonly repair?: Partial<RepairTuning>;
  /** Collections of dead keys; default: none. */
  readonly collection?: Partial<CollectionOptions>;
  /** Returns the relay, which carries messages of the modules above the node (mesh/relay.ts); default: none. */
  readonly relayOf?: (replica: ReplicaId) => Relay;
  /** Returns the cluster map of a machine's process. Called whenever such a process starts; default: none. */
  readonly mapOf?: (machine: ReplicaId) => KnownMap;
  /** A shared virtual time, which lets several simulated clusters run together, each as one group of nodes. */
  readonly time?: VirtualTime;
  /** Number of the group that the replicas form, 0 by default. `isAdded`: see NodeFacts. */
  readonly group?: { readonly number: number; readonly isAdded: boolean };
  /** Returns what a replica needs to move slots to and from other groups; default: no slots move. */
  readonly movesOf?: (replica: ReplicaId) => MoveParts;
  readonly watch?: Partial<ClusterWatch>;
  /** Makes the text of the trace; default: the trace keeps no text. */
  readonly renderer?: Renderer;
}

/** Observes the processes and stores of the cluster. */
export interface ClusterWatch extends StoreWatch {
  onStarted(replica: ReplicaId): void;
  /** The node of the started process exists from now on. */
  onOpened?(replica: ReplicaId): void;
  onKilled(replica: ReplicaId): void;
  /** The node stopped with an error, while it ran or while it started. */
  onFatal(replica: ReplicaId, error: NodeError): void;
  onAlarm(replica: ReplicaId, text: string): void;
}

export type Service = Pick<KeyService, "read" | "write">;

export const QUIET: Omit<ClusterParameters, "seed"> = {
  ...HARDWARE,
  replicas: 3,
  requestMs: 3000,
};
