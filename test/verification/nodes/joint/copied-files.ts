/**
 * An operator copies the files of a node, which runs or is stopped for that. Later the node, or all nodes, lose their power,
 * and the copy is put back. The node recognizes it as one (D47). At most the peers that it has met in between know that it is old (P29).
 * After a power failure of all, a second node can start on a copy too, which lacks nothing.
 */
import type { Random } from "../../../../src/base/random.ts";
import type { Host, SimulatedNodes } from "../../../../src/sim/nodes.ts";
import { oneOf, shuffled } from "../../draw.ts";

export const COPY_COUNTS = ["recognized copy", "recognized copy after a power failure of all", "two copies at once"];

const LOOK_US = 10_000;
const OPERATOR_LOOK_US = 5_000_000;

const copies = new WeakSet<Host["disk"]>();

/** A simulated disk has no file, so this stands in for what the engine finds. A run puts copies back once at most. */
export function isCopy(disk: Host["disk"]): boolean {
  return copies.has(disk);
}

interface CopyArena {
  readonly cluster: SimulatedNodes;
  readonly random: Random;
  count(name: string): void;
  /** The machine's disk lacks what it has acknowledged. */
  onLost(host: Host): void;
}

export class CopiedFiles {
  readonly #arena: CopyArena;
  /** The cluster has been whole since the copy was put back. */
  #isOver = false;

  constructor(arena: CopyArena) {
    this.#arena = arena;
  }

  /** No other fault may begin before `done`. */
  strike(host: Host, done: () => void): void {
    this.#when(
      () => this.#isWhole(),
      () => this.#copy(host, done),
    );
  }

  #copy(host: Host, done: () => void): void {
    const { cluster, random } = this.#arena;
    const peers = host.process?.opened?.node.groupStats().flatMap(({ stats }) => stats.peers) ?? [];
    const copiesOfKey = host.process?.opened?.node.groupStats()[0]?.stats.peers.length ?? 0;
    const others = [...new Set(peers.map(({ nodeId }) => nodeId))].filter((id) => id !== host.id);
    const unaware = shuffled(random, others).slice(0, random.chance(0.8) ? 1 : 0);
    const heal = [cluster.network.cut([host.id], unaware), cluster.network.cut(unaware, [host.id])];
    const isStopped = random.chance(0.6);
    if (isStopped) cluster.kill(host);
    const copy = host.disk.copy();
    if (isStopped) cluster.start(host);
    const end = (): void => {
      this.#isOver = true;
      done();
    };
    const putBack = (): void => {
      const isTotal = random.chance(0.7);
      const stopped = isTotal ? cluster.hosts : [host];
      for (const one of stopped) cluster.kill(one, "silent");
      for (const run of heal) run();
      cluster.trace.log(`fault: a copy of the files of ${host.id} is put back`);
      this.#useCopy(host, copy);
      // Beside a second copy, the first counts as current unless a peer remembers a later start of its node.
      const second = isTotal && isStopped && random.chance(0.6) ? cluster.host(oneOf(random, others)) : null;
      if (second !== null) this.#useCopy(second, second.disk.copy());
      for (const name of COPY_COUNTS.slice(0, second !== null ? 3 : isTotal ? 2 : 1)) this.#arena.count(name);
      for (const one of stopped) {
        const mostUs = one === host || unaware.includes(one.id) ? 20_000 : oneOf(random, [20_000, 600_000, 600_000]);
        cluster.time.after(random.below(mostUs), () => cluster.start(one));
      }
      if (second !== null && copiesOfKey > 3) this.#acceptLossIfAsked(second);
      this.#when(() => this.#isWhole(), end);
    };
    this.#when(
      () => hasMetAll(host, unaware),
      () => cluster.time.after(random.below(oneOf(random, [50_000, 500_000])), putBack),
    );
  }

  /**
   * With five copies of a key, the other three are a majority. So the second node can give up its votes too, and that is a
   * second loss (P31). The three have every acknowledged write, so the operator's decision must lose none.
   * Keys that are written meanwhile can need it again.
   */
  #acceptLossIfAsked(host: Host): void {
    this.#arena.cluster.time.after(OPERATOR_LOOK_US, () => {
      if (this.#isOver) return;
      host.process?.opened?.node.acceptLoss();
      this.#acceptLossIfAsked(host);
    });
  }

  #useCopy(host: Host, copy: Host["disk"]): void {
    host.disk = copy;
    copies.add(copy);
    this.#arena.onLost(host);
  }

  #isWhole(): boolean {
    return this.#arena.cluster.whyNeeded() === null;
  }

  #when(holds: () => boolean, run: () => void): void {
    this.#arena.cluster.time.after(LOOK_US, () => (holds() ? run() : this.#when(holds, run)));
  }
}

/** A peer counts as connected only when it has durably noted this start of the node. */
function hasMetAll({ process }: Host, except: readonly string[]): boolean {
  const peers = process?.opened?.node.groupStats().flatMap(({ stats }) => stats.peers);
  return (
    peers?.every(({ nodeId, state }) => except.includes(nodeId) || state === "self" || state === "connected") === true
  );
}
