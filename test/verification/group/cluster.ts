/**
 * The replicas of one group on virtual time, without the layers of a node above them (src/sim/nodes.ts has those). So a
 * test can watch every record, and lose, repeat or change single frames. Callers inject faults into processes, clocks
 * and disks here, and into connections through `network`.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Key } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import type { Clock } from "../../../src/base/clock.ts";
import type { ClusterTime } from "../../../src/replica/common/cluster-time.ts";
import { SinkRelay, startReplica } from "../../../src/replica/open-replica.ts";
import type { NodeError } from "../../../src/replica/common/node-error.ts";
import type { Replica } from "../../../src/replica/replica.ts";
import { IGNORE_REPLIES } from "../../../src/values/keys.ts";
import type { PeerAddress } from "../../../src/net/options.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../../src/values/operation.ts";
import { SharedStore } from "../../../src/storage/shared-store.ts";
import type { Store, StoreSink } from "../../../src/storage/store.ts";
import type { ClusterParameters, Service } from "./cluster-options.ts";
import { FaultHits } from "../../../src/sim/fault-kinds.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import type { Medium, SimulatedDisk, SimulatedStore } from "../../../src/sim/medium.ts";
import { memoryMedium } from "../../../src/sim/memory-medium.ts";
import { type FrameTamper, SimulatedNetwork } from "./network.ts";
import type { SimulatedTransport } from "./transport.ts";
import { type StoreTamper, TappedStore, tappedSink } from "./tapped-store.ts";
import { Trace } from "../../../src/sim/trace.ts";
import { VirtualClock, VirtualTime } from "../../../src/sim/virtual-time.ts";
import { compareFastSteps } from "../fast/compare.ts";
import { WallClocks } from "./wall-clocks.ts";

export { type ClusterWatch, QUIET } from "./cluster-options.ts";

export interface ClusterOptions extends ClusterParameters {
  readonly tamper?: ClusterTamper;
}

/** Hooks for a mutant: a deliberately broken variant of the cluster, which the checkers must detect. */
export interface ClusterTamper {
  readonly frames?: FrameTamper;
  readonly store?: StoreTamper;
  /** Called before a process starts on its disk. */
  beforeStart?(cluster: SimulatedCluster, replica: ReplicaId): void;
  /** Replaces the cluster time of a node. */
  timeOf?(clock: Clock, nodeId: string): ClusterTime;
  /** Replaces the service that clients of the replica use. */
  serviceOf?(cluster: SimulatedCluster, replica: ReplicaId, node: Replica): Service;
}

/**
 * closed: the process dies, and its peers see their connections end. silent: its machine dies, and they see nothing.
 */
export type KillMode = "closed" | "silent";

interface Process {
  readonly gate: ProcessSwitch;
  readonly clock: VirtualClock;
  readonly store: SimulatedStore;
  /** `store`, or the node's namespace of it. */
  readonly nodeStore: Store;
  /** `nodeStore`, observed. The node uses this one. */
  readonly tapped: TappedStore;
  readonly relay: SinkRelay;
  node: Replica | null;
  service: Service | null;
}

/**
 * Network and disks have random sources of their own. So a change in the network's events does not shift the random
 * numbers of the disks, and vice versa.
 */
const NETWORK_STREAM = 0x6e657477;
const DISK_STREAM = 0x6469736b;
/** Chance and largest delay of a late completion. */
const LATE_CHANCE = 0.1;
const MOST_LATE_US = 5000;
const VERIFY_SECONDS = 3;

const NAMESPACE = 3;

const ONE_EPOCH = { epoch: 1, placement: 0 };

export class SimulatedCluster {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly network: SimulatedNetwork;
  readonly disks: SimulatedDisk[];
  readonly trace: Trace;
  readonly hits = new FaultHits();
  readonly clocks: WallClocks;
  readonly alarms: string[] = [];
  readonly warnings: string[] = [];
  readonly fatal: NodeError[] = [];
  readonly options: ClusterOptions;
  readonly #diskRandom: Random;
  /** All disks of the run, including replaced ones. */
  readonly #allDisks: SimulatedDisk[];
  readonly #medium: Medium;
  readonly #processes: (Process | null)[];
  readonly #starts: number[];
  /** Factor on the duration of a batch, per disk. */
  readonly #slowness: number[];

  constructor(options: ClusterOptions) {
    compareFastSteps();
    this.options = options;
    this.time = options.time ?? new VirtualTime();
    this.random = new Random(options.seed);
    this.#diskRandom = new Random(options.seed ^ DISK_STREAM);
    this.trace = new Trace(() => this.time.nowUs, options.renderer ?? null);
    this.clocks = new WallClocks(this.time, options);
    const hooks = { trace: this.trace, hits: this.hits, tamper: options.tamper?.frames ?? null };
    const networkRandom = new Random(options.seed ^ NETWORK_STREAM);
    const machines = options.replicas;
    this.network = new SimulatedNetwork(this.time, networkRandom, machines, options.network, hooks);
    this.#medium = options.medium ?? memoryMedium();
    this.disks = Array.from({ length: machines }, (_, machine) => this.#newDisk(machine, 0));
    this.#allDisks = [...this.disks];
    this.#processes = new Array<Process | null>(machines).fill(null);
    this.#starts = new Array<number>(machines).fill(0);
    this.#slowness = new Array<number>(machines).fill(1);
  }

  /**
   * Throws StoreOpenError when the disk belongs to another node. If the power fails while the disk is opened, the
   * replica does not run afterwards.
   */
  start(replica: ReplicaId): void {
    assert(this.#processes[replica] === null, "a replica runs once");
    this.options.tamper?.beforeStart?.(this, replica);
    this.trace.note("start", replica, this.#starts[replica] ?? 0);
    this.trace.log(`${nameOf(replica)} starts`);
    const disk = this.disks[replica];
    if (disk?.powerIsOff === true) disk.losePower?.(this.#diskRandom.next32());
    const process = this.#openProcess(replica);
    this.#starts[replica] = (this.#starts[replica] ?? 0) + 1;
    if (process === null) {
      this.hits.hit("crash-in-recovery");
      this.trace.note("kill", replica, 1);
      this.trace.log(`${nameOf(replica)} loses its power while it opens its disk`);
      return;
    }
    this.#processes[replica] = process;
    this.options.watch?.onStarted?.(replica);
    const machines = Array.from({ length: this.options.replicas }, (_, other) => other);
    const nodes = machines.map((other) => ({ replica: other, nodeId: nameOf(other) }));
    const clusterId = this.options.clusterIdOf?.(replica) ?? "sim";
    const { requestMs } = this.options;
    const events = this.#eventsOf(replica);
    const repair = { verifySeconds: VERIFY_SECONDS, ...this.options.repair };
    const collection = { collects: false, ...this.options.collection };
    const time = this.options.tamper?.timeOf?.(process.clock, nameOf(replica));
    const { number: group, isAdded } = this.options.group ?? { number: 0, isAdded: false };
    const whose = { clusterId, nodeId: nameOf(replica), nodes, ...ONE_EPOCH, group, isAdded };
    const common = { ...whose, requestMs, events, repair, collection };
    const relay = this.options.relayOf?.(replica);
    const map = this.options.mapOf?.(replica);
    const moves = this.options.movesOf?.(replica);
    const shared = {
      ...(relay === undefined ? {} : { relay }),
      ...(map === undefined ? {} : { map }),
      ...(moves === undefined ? {} : { moves }),
    };
    const facts = { ...common, ...(time === undefined ? {} : { time }), ...shared };
    const random = new Random(this.random.next32());
    const transport = this.network.attach(replica, process.gate, machines);
    const connect = (members: readonly PeerAddress[] | null): SimulatedTransport => {
      for (const member of members ?? []) transport.replacePeer(member);
      return transport;
    };
    startReplica(facts, process.tapped, process.relay, connect, random, process.clock, (error, opened) => {
      if (opened === null) {
        process.gate.kill();
        if (this.#processes[replica] === process) this.#processes[replica] = null;
        this.#fatal(replica, error as NodeError); // startReplica has no store to open, so no other error exists
        return;
      }
      process.node = opened.node;
      process.service = this.options.tamper?.serviceOf?.(this, replica, opened.node) ?? opened.node;
      this.options.watch?.onOpened?.(replica);
    });
  }

  /** Null: the power failed while the store was opened. */
  #openProcess(replica: ReplicaId): Process | null {
    const { options, time } = this;
    const disk = this.disks[replica];
    assert(disk !== undefined, "every replica has a disk");
    const gate = new ProcessSwitch();
    const relay = new SinkRelay();
    const tap = { replica, watch: options.watch ?? null, tamper: options.tamper?.store ?? null, trace: this.trace };
    const nodeSink = options.delayedCompletions === true ? this.#lateSink(relay, gate) : relay;
    const sink = tappedSink(nodeSink, tap, () => {
      tapped.unfinished--;
    });
    const shared = options.inNamespace === true ? this.#newShared(gate) : null;
    const store = this.#openStore(replica, disk, gate, shared ?? sink);
    if (store === null) return null;
    shared?.attach(store);
    const nodeStore = shared?.open(NAMESPACE, sink) ?? store;
    const tapped = new TappedStore(nodeStore, tap, (token) =>
      time.after(1, () => gate.enter(() => relay.onDurable(token, "ok"))),
    );
    const wallOffsetMs = this.clocks.drawOffset(replica, this.random);
    const rate = this.clocks.drawRate(this.random);
    if (rate !== 1) this.hits.hit("skewed-rate");
    return {
      gate,
      clock: new VirtualClock(time, gate, { wallOffsetMs, rate }),
      store,
      nodeStore,
      tapped,
      relay,
      node: null,
      service: null,
    };
  }

  /** Delays some completions, so that they arrive out of order, as with several volumes or large batches (D14). */
  #lateSink(sink: StoreSink, gate: ProcessSwitch): StoreSink {
    return {
      onDurable: (token, status) => {
        const report = (): void => sink.onDurable(token, status);
        if (!this.#diskRandom.chance(LATE_CHANCE)) report();
        else {
          this.time.after(1 + this.#diskRandom.below(MOST_LATE_US), () => gate.enter(report));
        }
      },
      onRead: sink.onRead.bind(sink),
      onFailed: sink.onFailed.bind(sink),
      onDamaged: sink.onDamaged.bind(sink),
    };
  }

  #newShared(gate: ProcessSwitch): SharedStore {
    return new SharedStore((run) => this.time.after(1, () => gate.enter(run)));
  }

  #openStore(replica: ReplicaId, disk: SimulatedDisk, gate: ProcessSwitch, sink: StoreSink): SimulatedStore | null {
    const { options, time } = this;
    const after = (delayUs: number, run: () => void): void => {
      time.after(delayUs, () => gate.enter(run));
    };
    const schedule = (run: () => void): void => after(this.#flushUs(replica), run);
    const nowUs = (): number => time.nowUs;
    const onPowerLost = (): void => this.kill(replica, "silent");
    const { cacheBytes } = options;
    const host = { replica, nodeId: nameOf(replica), cacheBytes, nowUs, schedule, after, onPowerLost };
    return this.#medium.openStore(disk, host, sink);
  }

  #flushUs(replica: ReplicaId): number {
    const { leastFlushUs, mostFlushUs } = this.options;
    const slowness = this.#slowness[replica] ?? 1;
    if (slowness > 1) this.hits.hit("slow-disk");
    return (leastFlushUs + this.#diskRandom.below(mostFlushUs - leastFlushUs + 1)) * slowness;
  }

  #eventsOf(replica: ReplicaId) {
    return {
      onBootstrapped: () => undefined,
      onFatal: (error: NodeError) => this.#fatal(replica, error),
      onAlarm: (text: string) => {
        this.alarms.push(text);
        this.trace.log(`${nameOf(replica)} raises the alarm: ${text}`);
        this.options.watch?.onAlarm?.(replica, text);
      },
      onWarning: (text: string) => {
        this.warnings.push(`${nameOf(replica)}: ${text}`);
        this.trace.log(`${nameOf(replica)} warns: ${text}`);
      },
      onPeer: (text: string) => this.trace.log(`${nameOf(replica)}: ${text}`),
    };
  }

  #fatal(replica: ReplicaId, error: NodeError): void {
    this.fatal.push(error);
    this.trace.log(`${nameOf(replica)} stops with an error: ${error.message}`);
    this.options.watch?.onFatal?.(replica, error);
  }

  startAll(): void {
    for (let replica = 0; replica < this.options.replicas; replica++) {
      if (this.#processes[replica] === null) this.start(replica);
    }
  }

  /** The process dies at once. Of its unfinished batches, at most the first two become durable. */
  kill(replica: ReplicaId, mode: KillMode = "closed"): void {
    const process = this.#processes[replica];
    if (process === null || process === undefined) return;
    this.#processes[replica] = null;
    this.trace.note("kill", replica, 0);
    this.trace.log(`${nameOf(replica)} is killed${mode === "silent" ? ", and its machine with it" : ""}`);
    process.gate.kill();
    if (process.tapped.unfinished > 0) this.hits.hit("lost-unflushed");
    process.store.crash(this.#diskRandom.below(3));
    const disk = this.disks[replica];
    // If the power is already off, `start` calls losePower.
    if (mode === "silent" && disk?.powerIsOff === false) disk.losePower?.(this.#diskRandom.next32());
    this.network.detach(replica, mode);
    this.options.watch?.onKilled?.(replica);
  }

  /** The process is stopped, or its event loop is stuck. Each call needs one `resume`. */
  pause(replica: ReplicaId): void {
    this.#processes[replica]?.gate.close();
  }

  /** Returns the number of events that waited for the process. */
  resume(replica: ReplicaId): number {
    return this.#processes[replica]?.gate.open() ?? 0;
  }

  /** Sets the wall clock of a running process forward or back. */
  jumpWall(replica: ReplicaId, byMs: number): void {
    const clock = this.#processes[replica]?.clock;
    if (clock !== undefined) this.clocks.note(replica, clock.jump(byMs));
  }

  /** Makes the disk slower by the factor `times`. */
  slowDisk(replica: ReplicaId, times: number): void {
    this.#slowness[replica] = times;
  }

  /** Replaces the disk of a stopped replica by an empty one. */
  wipe(replica: ReplicaId): void {
    assert(this.#processes[replica] === null, "only a replica that does not run can lose its disk");
    const disk = this.#newDisk(replica, this.#starts[replica] ?? 0);
    this.disks[replica] = disk;
    this.#allDisks.push(disk);
  }

  putDisk(replica: ReplicaId, disk: SimulatedDisk): void {
    this.disks[replica] = disk;
  }

  #newDisk(replica: ReplicaId, starts: number): SimulatedDisk {
    const { seed, capacityBytes } = this.options;
    return this.#medium.newDisk({ seed, replica, starts, capacityBytes });
  }

  /**
   * Ends all processes and frees the memory of all disks at once, for callers that run many clusters. `hits` stays
   * readable.
   */
  end(): void {
    for (const process of this.#processes.splice(0)) {
      process?.gate.kill();
      process?.store.crash(0);
    }
    for (const disk of this.#allDisks.splice(0)) disk.discard();
  }

  /** Closes a node, whether it serves or not, and ends its process. */
  close(replica: ReplicaId, done: () => void): void {
    const process = this.#processes[replica];
    assert(process?.node !== null && process?.node !== undefined, "only a node that was opened can be closed");
    process.node.close(() => {
      if (this.#processes[replica] === process) this.#processes[replica] = null;
      done();
    });
  }

  isUp(replica: ReplicaId): boolean {
    return this.#processes[replica] !== null;
  }

  /** The node, whether it serves or not. Null if it is not open. */
  opened(replica: ReplicaId): Replica | null {
    return this.#processes[replica]?.node ?? null;
  }

  /** The node, or null if it does not serve. */
  node(replica: ReplicaId): Replica | null {
    const node = this.#processes[replica]?.node ?? null;
    return node?.isServing === true ? node : null;
  }

  /** The replica's store, with the keys as the node names them. */
  nodeStore(replica: ReplicaId): Store | null {
    return this.#processes[replica]?.nodeStore ?? null;
  }

  /** The whole store, with namespaces in its keys if the cluster uses them. */
  store(replica: ReplicaId): SimulatedStore | null {
    return this.#processes[replica]?.store ?? null;
  }

  /** Runs until all running replicas serve. False: some do not after `withinMs`. */
  runUntilServing(withinMs: number): boolean {
    const ready = (): boolean => this.disks.every((_, replica) => !this.isUp(replica) || this.node(replica) !== null);
    this.time.runUntil(this.time.nowUs + withinMs * 1000, ready);
    return ready();
  }

  run(ms: number): void {
    this.time.runUntil(this.time.nowUs + ms * 1000);
  }

  /** False: the replica does not serve. */
  write(replica: ReplicaId, key: Key, operation: Operation, done: (outcome: WriteOutcome) => void): boolean {
    if (this.node(replica) === null) return false;
    this.#enter(replica, (service) => {
      service.write(key, operation, { ...IGNORE_REPLIES, onWrite: (_tag, outcome) => done(outcome) }, 0);
    });
    return true;
  }

  read(replica: ReplicaId, key: Key, done: (outcome: ReadOutcome) => void): boolean {
    if (this.node(replica) === null) return false;
    this.#enter(replica, (service) => {
      service.read(key, { ...IGNORE_REPLIES, onRead: (_tag, outcome) => done(outcome) }, 0);
    });
    return true;
  }

  /** Makes the replica a learner or a voter, as the command does (P30). False: the replica does not serve. */
  setLearner(replica: ReplicaId, on: boolean, done: () => void = () => undefined): boolean {
    const node = this.node(replica);
    if (node === null) return false;
    this.#processes[replica]?.gate.enter(() => node.setLearner(on, done));
    return true;
  }

  /** Runs something at the replica as an event of its process. It does not run if the replica does not serve. */
  enterNode(replica: ReplicaId, run: (node: Replica) => void): void {
    this.#processes[replica]?.gate.enter(() => {
      const node = this.node(replica);
      if (node !== null) run(node);
    });
  }

  #enter(replica: ReplicaId, run: (service: Service) => void): void {
    const process = this.#processes[replica];
    process?.gate.enter(() => {
      if (process.service !== null) run(process.service);
    });
  }
}

export function nameOf(replica: ReplicaId): string {
  return `n${replica + 1}`;
}
