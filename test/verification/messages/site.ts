/** Simulated nodes with real clients, as in `simulate`. Besides, its operator can add nodes, flush, back up and restore. */
import { SimulatedClient } from "../../../src/api/client/simulated.ts";
import type { PlogClient } from "../../../src/api/client/client.ts";
import { PlogNode } from "../../../src/api/node.ts";
import { SimulatedNode, type SimulatedSurroundings } from "../../../src/api/node/simulated.ts";
import { SLOTS } from "../../../src/base/hash-slot.ts";
import { PlogError } from "../../../src/base/plog-error.ts";
import { Random } from "../../../src/base/random.ts";
import type { Services } from "../../../src/services/services.ts";
import { FaultInjector, WEATHER_KINDS } from "../../../src/sim/fault-injector.ts";
import { type Host, SimulatedNodes } from "../../../src/sim/nodes.ts";
import { nextTurn } from "../../../src/storage/real-timers.ts";
import { oneOf } from "../draw.ts";
import { Operator } from "../nodes/operator.ts";
import { backupCode } from "./backup-code.ts";

const REQUEST_MS = 1500;
const MAX_VALUE_BYTES = 1 << 20;
const LIMIT_MS = 180_000;

export interface Process {
  readonly db: PlogClient;
  readonly machine: SimulatedClient;
}

export class Site {
  readonly random: Random;
  readonly cluster: SimulatedNodes;
  readonly faults: FaultInjector;
  readonly #around: SimulatedSurroundings;
  readonly #nodes = new Map<Host, SimulatedNode>();
  /** They answer the clients. */
  readonly libraries: PlogNode[] = [];
  #code: ReturnType<typeof backupCode> | undefined;
  #clients = 0;

  constructor(seed: number, nodes: 3 | 6) {
    const random = (this.random = new Random(seed));
    const maxValueBytes = (): number => MAX_VALUE_BYTES;
    this.cluster = new SimulatedNodes({
      seed,
      nodes,
      groups: "separate",
      wallSkewMs: oneOf(random, [0, 300]),
      tuning: {
        requestMs: REQUEST_MS,
        maxValueBytes,
        slotsPerMove: SLOTS / 2,
        linkLimits: { backoffLastMs: 20 },
        collection: { collects: random.chance(0.5), passSeconds: 2, retryMs: 20 },
        pages: { sizes: { rootBytes: 256, pageBytes: 512, maxChildren: 4 } },
      },
      watch: { onOpened: (host) => this.#onOpened(host), onKilled: (host) => this.#onKilled(host) },
    });
    this.#around = { cluster: this.cluster, random, requestMs: REQUEST_MS, maxValueBytes, wake: () => undefined };
    this.faults = new FaultInjector(this.cluster, new Random(random.next32()), WEATHER_KINDS, 700);
  }

  #onOpened(host: Host): void {
    const node = this.#nodes.getOrInsertComputed(host, () => {
      const serving = new SimulatedNode(this.#around, host);
      this.libraries.push(new PlogNode(serving));
      return serving;
    });
    node.onOpened();
    const notes = host.process?.opened?.notes;
    void this.#withServices(node, (services) => node.restoreHold.open({ ...services, notes })).catch(() => undefined);
  }

  #onKilled(host: Host): void {
    this.#nodes.get(host)?.restoreHold.close();
    this.#nodes.get(host)?.onKilled();
  }

  /** A simulated node lends its services only to a few calls. Rejects with LOADING if the node is down, or dies. */
  #withServices<T>(node: SimulatedNode, run: (services: Services) => Promise<T>): Promise<T> {
    return node.withServices("status", run);
  }

  /** Runs the time until the scenario has ended. Promises continue after each event. */
  async live(scenario: () => Promise<void>): Promise<void> {
    const { time } = this.cluster;
    const state = { isRunning: true };
    const ended = this.serving().then(scenario);
    ended.finally(() => (state.isRunning = false)).catch(() => undefined);
    try {
      for (; state.isRunning; await nextTurn()) {
        if (time.nowUs > 1000 * LIMIT_MS) throw new Error("the run does not end");
        time.runNext();
      }
      await ended;
    } finally {
      this.cluster.end();
    }
  }

  get nowMs(): number {
    return this.cluster.time.nowUs / 1000;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.cluster.time.after(1000 * ms, resolve));
  }

  async serving(): Promise<void> {
    while (!this.cluster.isServing) await this.sleep(20);
  }

  async connect(): Promise<Process> {
    for (;;) {
      const machine = new SimulatedClient(this.#around, `client${++this.#clients}`);
      try {
        return { machine, db: await machine.connect() };
      } catch (error) {
        if (!(error instanceof PlogError && error.retryable)) throw error;
      }
    }
  }

  grow(): Promise<void> {
    return new Promise((resolve) => new Operator(this.cluster, this.random, true).carryOut(["grow"], () => resolve()));
  }

  /** These three run at any member, and can fail. */
  flush(): Promise<void> {
    return this.#atMember(async ({ flush }) => {
      const error = await new Promise<string | null>((resolve) => flush.begin([0], resolve));
      if (error !== null) throw new PlogError("UNKNOWN", error);
    });
  }

  async backUp(directory: string): Promise<void> {
    await this.#atMember((services, signal) => this.#backups.backUp(services, directory, {}, signal));
  }

  async restore(directory: string): Promise<void> {
    const settings = this.#backups.restoreSettingsOf(directory, { exact: true });
    await this.#atMember((services, signal, { restoreHold: hold }) =>
      this.#backups.restore({ services, signal, hold, maxValueBytes: MAX_VALUE_BYTES }, settings),
    );
  }

  get #backups(): ReturnType<typeof backupCode> {
    return (this.#code ??= backupCode(this.cluster.time, this.random));
  }

  async #atMember<T>(run: (services: Services, signal: AbortSignal, node: SimulatedNode) => Promise<T>): Promise<T> {
    const node = this.#nodes.get(oneOf(this.random, this.cluster.members));
    if (node === undefined) throw new PlogError("LOADING", "the node has not started");
    const died = new AbortController();
    try {
      return await this.#withServices(node, (services) => run(services, died.signal, node));
    } finally {
      died.abort();
    }
  }
}
