/**
 * The node as a Redis Sentinel: which node it names to clients, and when it tells them to go elsewhere. Every node serves
 * every key, so a wrong choice costs time, but never data. docs/internals/decisions/0016-every-node-is-a-sentinel.md
 * lists what the clients check.
 */
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import { machineOf, workerOf } from "../../../base/workers.ts";
import { hasClientPort, type ServerConfig } from "../../../config/index.ts";
import type { KnownMap, PeerView } from "../../../node/index.ts";
import { waitUntil } from "../../../services/common/timers.ts";
import type { ChangeFeed } from "../../../services/notifications/change-feed.ts";
import type { Services } from "../../../services/services.ts";
import {
  type Availability,
  type AvailabilityReport,
  compareAvailability,
  isUsable,
  judgeAvailability,
  PeerAvailability,
} from "./availability.ts";
import type { Client } from "../client.ts";
import { announce, hasListeners } from "./announcements.ts";
import { type CommandGate, dropsCommands } from "../command-gate.ts";
import { type Handover, handOver } from "./handover.ts";
import { bestFor, type Machine, masterName, Masters, NO_HOME } from "./masters.ts";
import { SickLeave } from "./sick-leave.ts";

const CHECK_MS = 500;
/** While Sentinel clients use the cluster. */
const ASKED_CHECK_MS = 150;
/** The others should learn at once that this node serves, because cluster clients expect all to list the same order. */
const UNAVAILABLE_CHECK_MS = 20;
/** A majority that is missing for a shorter time is no reason to give up the commands under way. */
const NO_MAJORITY_MS = 250;
/** Some clients first reconnect to the address that they know. They are sent away again after this time. */
const AGAIN_MS = 2000;
/** A question waits at most so long until the nodes agree on a new master. */
const AGREE_MS = 100;
/** A name returns to a home that has been ready for this time, in which its listeners connect again. */
const RETURN_MS = 2000;
/** That is not urgent. If commands still run after the first time, the next attempt follows after the second. */
const [RETURN_LIMIT_MS, RETURN_AGAIN_MS] = [500, 60_000];

interface Server {
  readonly clock: Clock;
  readonly config: ServerConfig;
  readonly layout: KnownMap;
  readonly port: number;
  readonly clients: { readonly redis: Iterable<Client> };
  readonly feed: ChangeFeed;
  readonly gate: CommandGate;
}

export class Sentinel {
  readonly #server: Server;
  #node: Services | null = null;
  #peers: PeerAvailability | null = null;
  #timer: TimerHandle | null = null;
  #own: Availability = "unavailable";
  #isAsked = false;
  #isStopping = false;
  readonly #masters = new Masters();
  /** It has the appointments that were made while it was away. */
  #isInformed = false;
  /** The machine of each name, as the listeners know it. */
  #announced = new Map<string, Machine>();
  #handover: Promise<void> | null = null;
  #isQuiet = false;
  /** When this node gives the names back whose homes are ready. Null: it has none. */
  #returnTick: number | null = null;
  /** The machines that could be named at the last check. */
  #usable: readonly Machine[] = [];
  /** When this node sends its clients away next. Null: it has all majorities. */
  #dismissTick: number | null = null;
  readonly #sickLeave = new SickLeave();

  constructor(server: Server) {
    this.#server = server;
  }

  open(node: Services): void {
    this.#node = node;
    this.#peers = new PeerAvailability(node, () => this.#check());
    this.#check();
  }

  close(): void {
    this.#node = this.#peers = null;
    this.#timer?.cancel();
  }

  /** A client uses this node as a Sentinel. */
  onAsked(): void {
    this.#isAsked = true;
    this.#check();
  }

  /** Undefined: not known. */
  availabilityOf(nodeId: string): Availability | undefined {
    if (this.#peers === null) return undefined;
    return nodeId === this.#server.config.nodeId ? this.#own : this.#peers.of(nodeId)?.state;
  }

  /** The members with a port for clients, in the same order at every node. */
  machines(): Machine[] {
    const { layout, config, port } = this.#server;
    const machines = new Map<string, Machine>();
    for (const node of layout.nodes) {
      const { id, client } = node;
      const isSelf = id === config.nodeId;
      if (!hasClientPort(node) || !(isSelf || layout.memberIds.includes(id))) continue;
      const { machine: name, number, count } = workerOf(id);
      const [known, ports] = [machines.get(name), isSelf ? config : this.#peers?.of(id)];
      machines.set(name, {
        name,
        client: {
          host: client.host,
          port: (isSelf && config.listen.port === 0 ? port : client.port) - (count === 1 ? 0 : number),
        },
        sentinelPort: known?.sentinelPort ?? ports?.sentinelPort,
        standalonePort: known?.standalonePort ?? ports?.standalonePort,
        state: worse(this.availabilityOf(id) ?? "unavailable", known?.state ?? "ready"),
      });
    }
    return [...machines.values()];
  }

  #self(): string {
    return machineOf(this.#server.config.nodeId);
  }

  isSelf({ name }: Machine): boolean {
    return name === this.#self();
  }

  /** The names of masters at a port, with their homes. At a port for data, the cluster's name has this machine as its home. */
  names({ mode }: Pick<Client, "mode">): ReadonlyMap<string, string> {
    const { clusterId } = this.#server.config;
    if (mode !== "sentinel") return new Map([[clusterId, this.#self()]]);
    return new Map(
      [NO_HOME, ...this.machines().map(({ name }) => name)].map((home) => [masterName(clusterId, home), home]),
    );
  }

  /** False: its clients must ask another Sentinel. */
  get knowsServingNode(): boolean {
    if (this.#own === "unavailable") this.#check();
    return bestFor(NO_HOME, this.machines()) !== undefined;
  }

  /** False while this node expects news from the others. */
  get isCertain(): boolean {
    return !this.knowsServingNode || (this.#isInformed && this.#unusable(this.machines()).length === 0);
  }

  async untilCertain(): Promise<void> {
    const { clock } = this.#server;
    await waitUntil(clock, clock.tick() + (this.#isInformed ? AGREE_MS : 10 * AGREE_MS), () => {
      this.#check();
      return this.isCertain;
    });
  }

  /** Null: this node knows none that can serve. */
  named(home: string): Machine | null {
    const machines = this.machines();
    const best = bestFor(home, machines);
    if (best === undefined || !this.#isInformed) return null;
    if (this.#masters.of(home) === undefined) {
      this.#masters.appoint(home, best.name);
      this.#check();
    }
    return machines.find(({ name }) => name === this.#masters.of(home)) ?? best;
  }

  /** Resolves when all nodes name others, and their listeners have had time to follow. */
  async stop(): Promise<void> {
    while (this.#handover !== null) await this.#handover;
    this.#handOver(this.#server.config.timeouts.requestMs, () => {
      this.#isStopping = true;
      if (this.#isAsked) this.#server.gate.beginStop();
    });
    this.#check();
    await Promise.resolve(this.#handover);
  }

  #check(): void {
    const [node, peers, { config }] = [this.#node, this.#peers, this.#server];
    if (node === null || peers === null) return;
    const before = this.#own;
    const groups = node.service.groupStats().map(({ stats }) => stats);
    const views = groups.flatMap((group) => group.peers);
    peers.update(views);
    this.#isAsked ||= peers.reports.some(({ isAsked }) => isAsked);
    this.#isInformed = peers.isComplete || (this.#isInformed && before !== "unavailable");
    const wantsLeave = this.#checkHealth(node);
    const state = this.#isStopping ? "unavailable" : judgeAvailability(node, groups);
    if (state !== "drained" || !isUsable(before)) this.#own = state;
    else this.#handOver(config.timeouts.requestMs, () => this.#onDrained(node));
    const machines = this.machines();
    this.#chooseMasters(machines, peers);
    peers.publish({
      ...{ state: this.#own, isAsked: this.#isAsked, isQuiet: this.#isQuiet, wantsLeave },
      ...{ sentinelPort: config.sentinelPort, standalonePort: config.standalonePort },
      ...{ masters: this.#masters.all, unusable: this.#unusable(machines) },
      hasListeners: this.#isAsked && hasListeners(this.#server),
    });
    this.#announce(machines, views);
    if (!this.#isStopping) this.#checkMajority(before, machines);
    this.#timer?.cancel();
    const usualMs = this.#isAsked ? ASKED_CHECK_MS : CHECK_MS;
    this.#timer = node.clock.after(this.#own === "unavailable" ? UNAVAILABLE_CHECK_MS : usualMs, () => this.#check());
  }

  /** Returns true if this worker is the reason for a sick leave of its machine. */
  #checkHealth({ service, vitals, clock, config }: Services): boolean {
    const machines = this.machines();
    const others = machines.filter((one) => !this.isSelf(one) && one.state === "ready");
    const wantsLeave = this.#sickLeave.update(
      clock.tick(),
      service.health.of(config.nodeId),
      2 * others.length >= machines.length,
    );
    vitals.isOnSickLeave = wantsLeave || this.#reportsOf(this.#self()).some((one) => one.wantsLeave === true);
    return wantsLeave;
  }

  /**
   * Most Sentinel clients leave a sick node only when their connection ends. It ends once, between two requests, when the
   * others have had time to name another node.
   */
  #onDrained({ vitals, background }: Services): void {
    this.#own = "drained";
    if (!vitals.isOnSickLeave || !this.#isAsked) return;
    background.after(CHECK_MS, () => {
      for (const client of [...this.#server.clients.redis])
        if (vitals.isOnSickLeave && !client.knowsCluster && client.mode !== "sentinel" && client.subscriptions === 0)
          client.leave();
    });
  }

  #unusable(machines: readonly Machine[]): string[] {
    const masters = new Set(this.#masters.all.map(({ machine }) => machine));
    return machines.filter(({ name, state }) => masters.has(name) && !isUsable(state)).map(({ name }) => name);
  }

  /** A master resigns, or most of the serving nodes replace it. Otherwise two nodes without a link would replace each other. */
  #chooseMasters(machines: readonly Machine[], { reports }: PeerAvailability): void {
    for (const { masters = [] } of reports) for (const one of masters) this.#masters.merge(one);
    if (!this.#isInformed) return;
    const voters = reports.filter(({ state, unusable }) => state !== "unavailable" && unusable !== undefined);
    this.#masters.replace(machines, ({ name, state }) => {
      if (isUsable(state)) return false;
      const votes = 1 + voters.filter(({ unusable }) => unusable?.includes(name)).length;
      return name === this.#self() || (this.#own !== "unavailable" && 2 * votes > 1 + voters.length);
    });
    this.#returnNames(machines);
  }

  #returnNames(machines: readonly Machine[]): void {
    const due = (all: readonly Machine[]): Machine[] =>
      all.filter(({ name, state }) => {
        const master = this.#masters.of(name) ?? name;
        return state === "ready" && master !== name && master === this.#self();
      });
    const tick = this.#server.clock.tick();
    this.#returnTick = due(machines).length === 0 ? null : (this.#returnTick ?? tick + RETURN_MS);
    if (this.#returnTick === null || (tick < this.#returnTick && this.#hasFollowers())) return;
    this.#handOver(RETURN_LIMIT_MS, (commands) => {
      this.#returnTick = commands === "ended" ? null : tick + RETURN_AGAIN_MS;
      if (commands === "ended") for (const { name } of due(this.machines())) this.#masters.appoint(name, name);
    });
  }

  /** Those of its workers, apart from this one. */
  #reportsOf(machine: string): AvailabilityReport[] {
    return this.#server.layout.memberIds.flatMap((id) =>
      machineOf(id) === machine ? (this.#peers?.of(id) ?? []) : [],
    );
  }

  /** Some client may close a connection in use when a master changes. */
  #hasFollowers(): boolean {
    if (this.#peers === null || this.#own === "unavailable") return false;
    if (hasListeners(this.#server) || this.#peers.reports.some((report) => report.hasListeners)) return true;
    return this.#isAsked && [...this.#server.clients.redis].some(dropsCommands);
  }

  /** Has no effect during another handover. */
  #handOver(limitMs: number, change: Handover["change"]): void {
    if (this.#handover !== null) return;
    if (!this.#hasFollowers()) {
      change("ended");
      return;
    }
    this.#handover = handOver(this.#server, {
      limitMs,
      onQuiet: () => {
        this.#isQuiet = true;
        this.#check();
      },
      areOtherWorkersQuiet: () =>
        this.#reportsOf(this.#self()).every((one) => one.isQuiet === true || !isUsable(one.state)),
      change: (commands) => {
        change(commands);
        this.#check();
      },
    }).then(() => {
      this.#handover = null;
      this.#isQuiet = false;
    });
  }

  /**
   * Most clients ask a Sentinel again only when their connection ends. Their connections look like any other, so all end,
   * but only in a cluster that has Sentinel clients.
   */
  #checkMajority(before: Availability, machines: readonly Machine[]): void {
    const { clock, clients, config } = this.#server;
    if (compareAvailability(this.#own, "partial") < 0) this.#dismissTick = null;
    else if (compareAvailability(this.#own, before) > 0) this.#dismissTick ??= clock.tick() + NO_MAJORITY_MS;
    if (this.#dismissTick === null || clock.tick() < this.#dismissTick) return;
    if (!this.#isAsked || config.timeouts.cutOffMs === 0) return;
    if (bestFor(NO_HOME, machines)?.state === this.#own) return;
    this.#dismissTick = clock.tick() + AGAIN_MS;
    // A question can have caused this check. Its connection's replies are still in the buffer that all connections share.
    clock.defer(() => {
      for (const client of [...clients.redis]) if (!client.knowsCluster) client.abandon();
    });
  }

  #announce(machines: readonly Machine[], peers: readonly PeerView[]): void {
    const { clusterId } = this.#server.config;
    const tell = (port: "sentinel" | "data", name: string, from: Machine, to: Machine): void => {
      const hangs = peers.some(({ nodeId, state, role }) => {
        return machineOf(nodeId) === from.name && role === "silent" && state === "suspected";
      });
      // ioredis drops its connection at any announcement, and gives up if it was reconnecting. It needs one only if nothing closes.
      const isForAll = hangs || (port === "data" && this.isSelf(from));
      announce(this.#server, { name, from, to }, ({ mode, libName }) => {
        return (mode === "sentinel") === (port === "sentinel") && (isForAll || !/^io(redis|valkey)/.test(libName));
      });
    };
    // At the ports for data, each node names another one, and a client may have got its address from any.
    const left = this.#usable.filter(({ name }) => !machines.some((one) => one.name === name && isUsable(one.state)));
    this.#usable = machines.filter(({ state }) => isUsable(state));
    const before = this.#announced;
    this.#announced = new Map();
    for (const { home, machine } of this.#masters.all) {
      const [from, to] = [before.get(home), machines.find(({ name }) => name === machine)];
      if (to === undefined) continue;
      this.#announced.set(home, to);
      if (from === undefined || from.name === to.name) continue;
      tell("sentinel", masterName(clusterId, home), from, to);
      if (home === this.#self() && !left.some(({ name }) => name === from.name)) left.push(from);
    }
    const own = this.#announced.get(this.#self()) ?? bestFor(this.#self(), machines);
    for (const from of left) if (own !== undefined && own.name !== from.name) tell("data", clusterId, from, own);
  }
}

function worse(a: Availability, b: Availability): Availability {
  return compareAvailability(a, b) > 0 ? a : b;
}
