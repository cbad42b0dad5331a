/**
 * The clients of a run. Each has one operation at a time, at any node that is open: members, spares, and nodes that
 * have left. The workload decides what an operation is.
 */
import { assert } from "../../../src/base/assert.ts";
import type { TimerHandle } from "../../../src/base/clock.ts";
import { oneOf } from "../draw.ts";
import type { Host } from "../../../src/sim/nodes.ts";
import type { Client, Workload, World } from "./profile.ts";

/** For this long after a step of a move, clients hardly pause. */
const HURRY_US = 4000;

/** The client for a part of an operation. If that succeeds, `next` continues the operation. */
export function before(client: Client, next: () => void): Client {
  let isOpen = true;
  const done = (hasSucceeded: boolean): void => {
    isOpen = false;
    if (hasSucceeded) next();
    else client.done(false);
  };
  return { ...client, done, onLost: (run) => client.onLost(() => isOpen && run()) };
}

export class Clients {
  begun = 0;
  succeeded = 0;
  readonly #world: World;
  readonly #workload: Workload;
  readonly #open = new Set<{ readonly host: Host; readonly lose: () => void }>();
  readonly #pausing = new Map<number, TimerHandle>();
  #hurryUntilUs = 0;
  #isStopped = false;

  constructor(world: World, workload: Workload) {
    this.#world = world;
    this.#workload = workload;
  }

  /** The nodes at which operations have not ended. */
  get openAt(): string[] {
    return [...this.#open].map(({ host }) => host.id);
  }

  start(): void {
    for (let id = 0; id < this.#world.plan.clients; id++) this.#pause(id);
  }

  stop(): void {
    this.#isStopped = true;
  }

  hurry(): void {
    this.#hurryUntilUs = this.#world.nowUs() + HURRY_US;
    for (const id of [...this.#pausing.keys()]) this.#pause(id);
  }

  onKilled(host: Host): void {
    for (const open of this.#open) if (open.host === host) open.lose();
  }

  #pause(id: number): void {
    const { cluster, random, plan } = this.#world;
    const mostUs = cluster.time.nowUs < this.#hurryUntilUs ? HURRY_US : Infinity;
    const next = (): void => {
      this.#pausing.delete(id);
      if (this.#isStopped) return;
      const begin = (client: Client): void => this.#workload.next(client);
      this.run(id, oneOf(random, cluster.hosts), begin, () => this.#pause(id));
    };
    this.#pausing.get(id)?.cancel();
    this.#pausing.set(id, cluster.time.after(100 + random.below(Math.min(mostUs, plan.thinkMs * 2000)), next));
  }

  /** Runs one operation. It fails at once if the node is not open. */
  run(id: number, host: Host, begin: (client: Client) => void, ended: (hasSucceeded: boolean) => void): void {
    const { process } = host;
    if (process === null || process.opened === null) return ended(false);
    const { node } = process.opened;
    const losses: (() => void)[] = [];
    const done = (hasSucceeded: boolean): void => {
      assert(this.#open.delete(open), "an operation ends once");
      if (hasSucceeded) this.succeeded++;
      ended(hasSucceeded);
    };
    const lose = (): void => {
      for (const run of losses) run();
      if (this.#open.has(open)) done(false);
    };
    const open = { host, lose };
    this.#open.add(open);
    this.begun++;
    process.events.enter(() => begin({ id, nodeId: host.id, node, done, onLost: (run) => losses.push(run) }));
  }
}
