/**
 * Lets the disk faults of the simulation of one group strike whole nodes. Any disk can report errors or lose its power. Only
 * that of one machine loses or damages data, so every group keeps a sound majority however its slots move (P31).
 */
import { assert } from "../../../src/base/assert.ts";
import type { NodeError } from "../../../src/replica/common/node-error.ts";
import type { FaultKind } from "../../../src/sim/fault-kinds.ts";
import type { Host, SimulatedNodes } from "../../../src/sim/nodes.ts";
import { StoreOpenError } from "../../../src/storage/errors.ts";
import { type DiskArena, DiskStrikes, type StruckCluster } from "../swarm/disk-strikes.ts";
import type { NodesPlan } from "./profile.ts";

export const DISK_FAULTS = [
  ...["read-error", "write-error", "flush-error", "short-write", "torn-write", "lost-unflushed", "reordered-writes"],
  ...[
    "lost-flushed",
    "lost-write",
    "bit-flip",
    "bad-blocks",
    "misdirected-write",
    "stale-read",
    "truncated",
    "old-copy",
  ],
] as const satisfies readonly FaultKind[];

/** After this many failures, the operator gives the machine that loses data an empty disk. */
const MOST_FAILURES = 4;

export class DiskFaults {
  readonly strikes: DiskStrikes;
  /** The machine that may lose data. */
  readonly expendable: Host;
  readonly #cluster: SimulatedNodes;
  #failures = 0;

  constructor(
    cluster: SimulatedNodes,
    { changes }: NodesPlan,
    arena: Pick<DiskArena, "random" | "meanwhile" | "alone" | "report">,
  ) {
    const index = arena.random.below(cluster.hosts.length);
    const struck = struckNodes(cluster);
    this.#cluster = cluster;
    this.expendable = hostAt(cluster, index);
    this.strikes = new DiskStrikes({
      ...arena,
      cluster: struck,
      plan: {
        // A machine that replaces another one counts as a lost disk. A key that is lost twice waits for an operator.
        expendable: changes.includes("replace") ? [] : [index],
        roams: null,
        get replicas() {
          return cluster.hosts.length;
        },
      },
      later: (us, run) => void cluster.time.after(us, run),
      start: (at) => {
        cluster.start(hostAt(cluster, at));
        return struck.isUp(at);
      },
      isLost: () => !cluster.members.includes(this.expendable),
      replace: () => this.#replaceDisk(),
      // The check of replicas asks `mayHaveLost` instead.
      allowLoss: () => undefined,
      distrust: () => undefined,
      missingVotes: () => new Set(),
    });
  }

  mayBeBroken(host: Host): boolean {
    return this.strikes.mayBeBroken(this.#cluster.hosts.indexOf(host));
  }

  /** Returns true if an injected fault explains the error. */
  onFatal(host: Host, error: Error): boolean {
    const at = this.#cluster.hosts.indexOf(host);
    if (this.strikes.mayHaveLost(at) && ++this.#failures === MOST_FAILURES)
      this.#cluster.time.after(0, () => this.#replaceDisk());
    if (error instanceof StoreOpenError) return this.strikes.isOpenExpected(at, error);
    return isNodeError(error) && this.strikes.isExpected(at, error);
  }

  #replaceDisk(): void {
    const cluster = this.#cluster;
    this.#failures = 0;
    this.strikes.retire(cluster.hosts.indexOf(this.expendable));
    cluster.wipe(this.expendable);
    cluster.start(this.expendable);
  }
}

/** A node of an earlier release has a class of its own. */
function isNodeError(error: Error): error is NodeError {
  return error.name === "NodeError";
}

function hostAt({ hosts }: SimulatedNodes, at: number): Host {
  const host = hosts[at];
  assert(host !== undefined, "the number is that of a machine");
  return host;
}

function struckNodes(cluster: SimulatedNodes): StruckCluster {
  const host = (at: number): Host => hostAt(cluster, at);
  const store: StruckCluster["store"] = (at) => host(at).process?.store ?? null;
  const processes: unknown[] = [];
  const opened: StruckCluster["opened"] = (at) => {
    const { process } = host(at);
    const node = process?.opened?.node;
    if (node === undefined) return null;
    if (!processes.includes(process)) processes.push(process);
    const sum = (name: "loss" | "lossAll"): number =>
      node.groupStats().reduce((all, { stats }) => all + stats[name], 0);
    const incarnation = processes.indexOf(process) + 1;
    return { stats: () => ({ ...node.stats(), loss: sum("loss"), lossAll: sum("lossAll"), incarnation }) };
  };
  return {
    ...{ time: cluster.time, hits: cluster.hits, store, nodeStore: store, opened },
    get disks() {
      return cluster.hosts.map(({ disk }) => disk);
    },
    node: (at) => (cluster.isWhole(host(at)) ? opened(at) : null),
    isUp: (at) => host(at).process !== null,
    kill: (at, mode) => cluster.kill(host(at), mode),
    wipe: (at) => cluster.wipe(host(at)),
    putDisk: (at, disk) => void (host(at).disk = disk),
    slowDisk: (at, times) => void (host(at).slowness = times),
  };
}
