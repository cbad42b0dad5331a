/** What a PlogNode runs on in a simulation. It outlives the processes of its machine, each of which has its own services. */
import { pino } from "pino";
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { PROTOCOL_VERSION } from "../../base/levels.ts";
import { DEFAULT_CALL_LIMITS } from "../../executor/limits.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Random } from "../../base/random.ts";
import type { Reach } from "../../executor/reach.ts";
import { Entrance } from "../../services/monitoring/entrance.ts";
import { simulatedPlatform } from "../../services/common/platform.ts";
import { Vitals } from "../../services/monitoring/vitals.ts";
import { openServices, type Services } from "../../services/services.ts";
import { LastingService } from "../../sim/lasting-service.ts";
import type { Host, SimulatedNodes } from "../../sim/nodes.ts";
import { KeyHold } from "../../services/backup/restore-hold.ts";
import { ChangeFeed } from "../../services/notifications/change-feed.ts";
import { sleep } from "../../services/common/timers.ts";
import { VirtualClock } from "../../sim/virtual-time.ts";
import { wakingWire } from "../../sim/sockets.ts";
import { admissionOf, type ClientHost, NO_USERS, type ServingNode } from "./serving.ts";
import { isReady, settledCheck } from "../../services/monitoring/readiness.ts";

export interface SimulatedSurroundings {
  readonly cluster: SimulatedNodes;
  readonly random: Random;
  readonly requestMs: number;
  readonly maxValueBytes: () => number;
  /** Lets promises continue before the next event. */
  readonly wake: () => void;
}

const RETRY_MS = 50;
/** Waits for changes outlast a restart, but end if the node stays down for so long. */
const DEAD_WAITS_MS = 10_000;
const log = pino({ level: "silent" });

export class SimulatedNode implements ServingNode {
  readonly service: LastingService;
  readonly clock: Clock;
  readonly random = (): number => this.#around.random.next32() / 2 ** 32;
  readonly feed = new ChangeFeed();
  readonly entrance: Entrance;
  /** Simulated nodes have no restores. */
  readonly restoreHold = new KeyHold();
  readonly reach: Reach;
  readonly maxValueBytes: () => number;
  readonly failed = new Promise<never>(() => undefined);
  /** A simulation begins when its nodes have met, and a killed node refuses at once. */
  readonly startWaitMs = 0;
  readonly requestMs: number;
  readonly http = null;
  readonly clients: ClientHost;
  #sessions: Parameters<ClientHost["serve"]>[0] | null = null;
  readonly #around: SimulatedSurroundings;
  readonly #host: Host;
  #services: Services | null = null;
  #calls = 0;

  constructor(around: SimulatedSurroundings, host: Host) {
    const { cluster, requestMs, wake } = around;
    this.#around = around;
    this.#host = host;
    this.requestMs = requestMs;
    this.service = new LastingService(cluster, host, wake);
    this.reach = this.service.reach;
    this.maxValueBytes = around.maxValueBytes;
    // The timers of the application also run while the node is stopped or dead.
    const enter = (run: () => void): void => {
      run();
      wake();
    };
    this.clock = new VirtualClock(cluster.time, { enter }, { wallOffsetMs: 0 });
    this.entrance = new Entrance(admissionOf(this.clock, requestMs), this.clock, null);
    this.clients = {
      clusterId: "sim",
      nodeId: host.id,
      // A simulation has one cluster, of one release.
      lineage: { name: "sim", learn: () => Promise.resolve() },
      level: () => PROTOCOL_VERSION,
      callLimits: () => DEFAULT_CALL_LIMITS,
      layout: () => this.#services?.layout ?? null,
      serve: (sessions) => (this.#sessions = sessions),
      logIn: NO_USERS,
      refusalOfInput: (patienceTicks) => this.#services?.service.refusalOfInput(patienceTicks) ?? null,
    };
    this.feed.attach(this.service, this.clock);
  }

  /** While this is true, any event at any node can settle a promise of the services. */
  get usesServices(): boolean {
    return this.#calls > 0;
  }

  onOpened(): void {
    const { id, self, process } = this.#host;
    const opened = process?.opened ?? null;
    assert(process !== null && opened !== null, "the node is open");
    const { cluster, random, requestMs } = this.#around;
    const config = { ...cluster.configured, clusterId: opened.node.stats().clusterId, nodeId: id, peer: self.peer };
    const vitals = new Vitals(simulatedPlatform(process.clock, random));
    const admission = admissionOf(process.clock, requestMs);
    const settings = { config, source: null, requestMs, admission, feed: this.feed, vitals, log };
    this.service.onOpened();
    opened.port.onClient = (wire) => this.#sessions?.accept(wakingWire(wire, this.#around.wake), "peer");
    this.#services = openServices({ ...opened, service: opened.node }, settings);
    this.feed.connect(this.#services.changeStreams);
  }

  onKilled(): void {
    this.#sessions?.dropAll();
    this.service.lose();
    this.#services = null;
    this.clock.after(DEAD_WAITS_MS, () => {
      if (this.#services === null) this.feed.waits?.readAll();
    });
  }

  isReady(): boolean {
    return isReady(this.#services) && this.service.now().refusal === null;
  }

  isSettled(): boolean {
    return settledCheck(this.#services).ok;
  }

  holdsKeys(): boolean {
    return this.service.groupKeys(0) !== null;
  }

  followRemoval(): void {
    // The members of a simulation never change.
  }

  async withServices<T>(call: string, run: (services: Services) => Promise<T>): Promise<T> {
    if (!["keys", "status", "usage"].includes(call)) throw new PlogError("INVALID", `a simulated node has no ${call}`);
    // A listing waits for a node that starts.
    const untilMs = this.clock.tick() + (call === "keys" ? this.#around.requestMs : 0);
    for (;;) {
      this.#calls++;
      const answer = await this.#inProcess(run);
      this.#calls--;
      if (typeof answer !== "string") return answer.settled;
      if (this.clock.tick() >= untilMs) throw new PlogError("LOADING", "the node does not serve");
      await sleep(this.clock, RETRY_MS);
    }
  }

  #inProcess<T>(run: (services: Services) => Promise<T>): Promise<{ settled: Promise<T> } | "down" | "died"> {
    return new Promise((resolve) => {
      this.reach<{ settled: Promise<T> }>((_parts, done) => {
        assert(this.#services !== null, "an open node has services");
        const settled = run(this.#services);
        const end = (): void => done({ settled });
        settled.then(end, end);
      }, resolve);
    });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
