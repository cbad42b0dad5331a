/** The nodes that a client knows: it connects to them when it needs them, learns the routes from them, and chooses one for a key. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { slotOfName } from "../../base/hash-slot.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { formatAddress } from "../../config/index.ts";
import type { CallLimits } from "../../executor/limits.ts";
import type { DialledAddress, Wire } from "../../net/sockets.ts";
import { Connection, type ConnectionOwner } from "./connection.ts";
import { OwnCluster } from "./own-cluster.ts";
import type { Hello, NodeState, Notice, Routes } from "./protocol.ts";

export interface ClientMachine {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** `onDenied` is called before the wire breaks, if the two sides do not accept each other's proof. */
  readonly dial: (address: DialledAddress, onDenied: (why: string) => void) => Wire;
}

export interface ClientSettings {
  readonly hello: Hello;
  readonly seeds: readonly DialledAddress[];
  readonly requestMs: number;
}

interface Endpoint {
  readonly address: DialledAddress;
  connection: Connection | null;
  failures: number;
  /** No new connection begins before. */
  retryTick: number;
  error: PlogError | null;
}

interface Member {
  /** Nodes learn of a changed address one after the other, so they can name several. */
  readonly endpoints: readonly Endpoint[];
  readonly isDrained: boolean;
}

const BACKOFF_MS = { first: 20, last: 1000 } as const;
/** While no node is healthy, so many are dialled at once. */
const MOST_DIALS = 8;
/** A client keeps so many nodes connected, so that it has one at once when another dies. */
const LEAST_CONNECTIONS = 2;
/** An answer that took longer says too little about the time. */
const MOST_TIME_TRIP_US = 100_000;
const NO_LINEAGE = "it is not known yet to belong to the same cluster as the first node";
const OTHER_LINEAGE = "it belongs to another cluster of the same name, or to one that was set up anew";
const NO_ROUTES: Routes = { version: -1, nodes: [], ranges: [] };

export class Nodes implements ConnectionOwner {
  readonly clock: Clock;
  readonly hello: Hello;
  readonly requestMs: number;
  maxValueBytes = 0;
  /** Null: no node has told them. */
  callLimits: CallLimits | null = null;
  /** Called when `choose` may have a new answer. */
  onChange: () => void = () => undefined;
  onNews: (connection: Connection, notice: Notice) => void = () => undefined;
  readonly #machine: ClientMachine;
  readonly #seeds: readonly Endpoint[];
  /** By address. */
  readonly #endpoints = new Map<string, Endpoint>();
  /** The open connections by node. */
  readonly #open = new Map<string, Connection>();
  /** Each connection that has not ended, with the address that was dialled. */
  readonly #dialled = new Map<Connection, Endpoint>();
  /** The routes that each connection has brought last. */
  readonly #told = new Map<Connection, Routes>();
  readonly #cluster = new OwnCluster();
  #routes = NO_ROUTES;
  #members = new Map<string, Member>();
  /** The time of the cluster at the microsecond 0 of the clock. */
  #offsetMs: number | null = null;
  #timer: TimerHandle | null = null;
  #isClosed = false;
  readonly #spread: number;

  constructor(machine: ClientMachine, { hello, seeds, requestMs }: ClientSettings) {
    this.#machine = machine;
    this.clock = machine.clock;
    this.hello = hello;
    this.requestMs = requestMs;
    this.#spread = Math.floor(machine.random() * 2 ** 16);
    this.#seeds = seeds.map((address) => this.#endpointAt(address));
    this.#search();
  }

  get isConnected(): boolean {
    return this.#open.size > 0;
  }

  get hasHealthy(): boolean {
    return [...this.#open.values()].some(({ isHealthy }) => isHealthy);
  }

  /** Null: no node has known it yet. */
  wallMs(): number | null {
    return this.#offsetMs === null ? null : Math.floor(this.#offsetMs + this.clock.microseconds() / 1000);
  }

  /** The refusal of the client, once no node is left that might accept it. */
  get denial(): PlogError | null {
    const errors = [...this.#endpoints.values()].map(({ error }) => error);
    if (this.isConnected || errors.includes(null)) return null;
    return errors.find((error) => error?.retryable === false) ?? null;
  }

  whyUnreached(): string {
    const reasons = [...this.#endpoints].map(([name, { error }]) => `${name}: ${error?.message ?? "no answer"}`);
    return `no node is reached (${reasons.slice(0, MOST_DIALS).join("; ")})`;
  }

  /**
   * All clients prefer the same member for a slot, so that one node leads its keys. Then come the other members, any healthy node,
   * and last a node that will probably refuse. Null: none is connected, apart from those in `tried`.
   */
  choose(key: Key | null, tried: readonly Connection[]): Connection | null {
    const slot = key === null ? this.#spread : slotOfName(key);
    const holders = key === null ? [...this.#members.keys()] : this.#holdersOf(slot);
    for (let step = 0; step < holders.length; step++) {
      const id = holders[(slot + step) % holders.length] ?? "";
      const [connection, member] = [this.#open.get(id), this.#members.get(id)];
      if (member === undefined || member.isDrained) continue;
      if (connection === undefined) for (const endpoint of member.endpoints) this.#dial(endpoint);
      else if (connection.isHealthy && !tried.includes(connection)) return connection;
    }
    const others = [...this.#open.values()].filter((one) => one.isOpen && !tried.includes(one));
    return others.find(({ isHealthy }) => isHealthy) ?? others[0] ?? null;
  }

  /** The keys of each part have the same members. */
  splitByHolders(keys: readonly Key[]): Key[][] {
    const names = new Map(this.#routes.ranges.map(({ nodes }) => [nodes, nodes.join()]));
    return [...Map.groupBy(keys, (key) => names.get(this.#holdersOf(slotOfName(key)))).values()];
  }

  #holdersOf(slot: number): readonly string[] {
    const { ranges } = this.#routes;
    let [low, high] = [0, ranges.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((ranges[middle]?.last ?? slot) < slot) low = middle + 1;
      else high = middle;
    }
    return ranges[low]?.nodes ?? [];
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const connection of [...this.#dialled.keys()])
      connection.end(new PlogError("FAILED", "the client was closed"));
  }

  #endpointAt(address: DialledAddress): Endpoint {
    const name = formatAddress(address);
    return this.#endpoints.getOrInsertComputed(name, () => ({
      address,
      connection: null,
      failures: 0,
      retryTick: 0,
      error: null,
    }));
  }

  #dial(endpoint: Endpoint): void {
    if (this.#isClosed || endpoint.connection !== null || this.clock.tick() < endpoint.retryTick) return;
    const wire = this.#machine.dial(endpoint.address, (why) => connection.end(new PlogError("DENIED", why)));
    const connection = new Connection(wire, this);
    endpoint.connection = connection;
    this.#dialled.set(connection, endpoint);
  }

  /** Dials further nodes until enough are healthy. The addresses of the caller stay, because only they may be reachable. */
  #search(): void {
    const healthy = [...this.#open.values()].filter(({ isHealthy }) => isHealthy).length;
    if (healthy === 0) for (const seed of this.#seeds) this.#free(seed);
    this.#timer?.cancel();
    if (this.#isClosed || healthy >= Math.min(LEAST_CONNECTIONS, Math.max(1, this.#members.size))) return;
    const unconnected = [...this.#members].flatMap(([id, { endpoints }]) => (this.#open.has(id) ? [] : endpoints));
    const idle = [...unconnected, ...(healthy === 0 ? this.#seeds : [])].filter(
      ({ connection }) => connection === null,
    );
    const next = idle
      .toSorted((a, b) => a.retryTick - b.retryTick)
      .slice(0, healthy === 0 ? MOST_DIALS : LEAST_CONNECTIONS);
    for (const endpoint of next) this.#dial(endpoint);
    const waitMs = Math.min(BACKOFF_MS.last, ...next.map(({ retryTick }) => retryTick - this.clock.tick()));
    this.#timer = this.clock.after(Math.max(BACKOFF_MS.first, waitMs), () => this.#search());
  }

  /** An address that is not its node's own can be that of a balancer, where a further connection may reach a better node. */
  #free(seed: Endpoint): void {
    const { connection } = seed;
    const node = connection?.state?.node;
    if (connection === null || node === undefined) return;
    if (this.#members.get(node)?.endpoints.includes(seed) === true) return;
    // An open connection stays, because writes can be under way there.
    if (this.#open.get(node) === connection || connection.isLeaving) this.#release(seed);
    else connection.onBroken(NO_LINEAGE);
  }

  /** After a pause, the address can be dialled again. */
  #release(endpoint: Endpoint): void {
    const longestMs = Math.min(BACKOFF_MS.last, BACKOFF_MS.first * 2 ** endpoint.failures++);
    endpoint.retryTick = this.clock.tick() + Math.ceil((longestMs * (1 + this.#machine.random())) / 2);
    endpoint.connection = null;
  }

  routesVersion(): number {
    return this.#routes.version;
  }

  onState(connection: Connection, state: NodeState, sentUs: number): void {
    const endpoint = this.#dialled.get(connection);
    if (endpoint === undefined) return;
    const isNamed = this.#seeds.includes(endpoint);
    const verdict = this.#cluster.judge(state, isNamed);
    if (state.routes !== null) this.#told.set(connection, state.routes);
    if (verdict === "own") this.#admit(connection, endpoint, state, sentUs);
    else if (verdict === "unknown") endpoint.error = new PlogError("NOQUORUM", NO_LINEAGE);
    // A wrong address that a node has announced is no reason to give up.
    else connection.end(new PlogError(isNamed ? "FOREIGN" : "NOQUORUM", OTHER_LINEAGE));
    this.#search();
    this.onChange();
  }

  #admit(connection: Connection, endpoint: Endpoint, state: NodeState, sentUs: number): void {
    const { node, wallMs } = state;
    const tripUs = this.clock.microseconds() - sentUs;
    if (wallMs !== null && (this.#offsetMs === null || tripUs <= MOST_TIME_TRIP_US))
      this.#offsetMs = wallMs - (sentUs + tripUs / 2) / 1000;
    this.maxValueBytes = state.maxValueBytes;
    this.callLimits = state.callLimits;
    const known = this.#open.get(node);
    const isNew = !connection.isLeaving && (known === undefined || known.isLeaving);
    if (isNew) {
      this.#open.set(node, connection);
      Object.assign(endpoint, { failures: 0, error: null });
    }
    const routes = this.#told.get(connection);
    if (routes !== undefined && (isNew || state.routes !== null)) this.#follow(routes);
    if (this.#open.get(node) !== connection && !connection.isLeaving)
      connection.onBroken("another address leads to the same node");
  }

  #follow(routes: Routes): void {
    if (routes.ranges.length === 0 || routes.version < this.#routes.version) return;
    this.#routes = routes;
    const views = [routes, ...[...this.#open.values()].flatMap((one) => this.#told.get(one) ?? [])];
    const named = Map.groupBy(
      views.filter(({ version }) => version === routes.version).flatMap(({ nodes }) => nodes),
      ({ id }) => id,
    );
    const endpointsOf = (id: string): Endpoint[] => [
      ...new Set(named.get(id)?.map(({ address }) => this.#endpointAt(address))),
    ];
    this.#members = new Map(routes.nodes.map(({ id, isDrained }) => [id, { endpoints: endpointsOf(id), isDrained }]));
    const wanted = new Set([...this.#seeds, ...[...this.#members.values()].flatMap(({ endpoints }) => endpoints)]);
    for (const [name, endpoint] of this.#endpoints)
      if (!wanted.has(endpoint) && endpoint.connection === null) this.#endpoints.delete(name);
  }

  onNotice(connection: Connection, notice: Notice): void {
    if (notice[0] === "leaving") this.onSuspect(connection);
    else this.onNews(connection, notice);
  }

  onSuspect(connection: Connection): void {
    this.#search();
    if (this.hasHealthy) connection.abandon("the node is silent, or closes");
    this.onChange();
  }

  onEnded(connection: Connection, error: PlogError): void {
    const [endpoint, node] = [this.#dialled.get(connection), connection.state?.node ?? ""];
    if (this.#open.get(node) === connection) this.#open.delete(node);
    this.#dialled.delete(connection);
    this.#told.delete(connection);
    if (endpoint?.connection === connection) this.#release(endpoint);
    if (endpoint?.connection === null) endpoint.error = error;
    this.#search();
    // Its exchanges learn of the end first.
    this.clock.defer(() => this.onChange());
  }
}
