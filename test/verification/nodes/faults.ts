/**
 * Injects faults into simulated nodes: at random times, just after a step of a move, and where aimed-crashes.ts aims. Each
 * fault ends after a while. A disk is lost only while all members vote for every key, as the protocol assumes (P31).
 */
import type { Random } from "../../../src/base/random.ts";
import type { FaultKind } from "../../../src/sim/fault-kinds.ts";
import { oneOf, shuffled } from "../draw.ts";
import type { Host, SimulatedNodes, NodeProcess } from "../../../src/sim/nodes.ts";
import type { WallClocks } from "../group/wall-clocks.ts";
import { AimedCrashes } from "./aimed-crashes.ts";
import { CopiedFiles } from "./joint/copied-files.ts";
import { DISK_FAULTS, DiskFaults } from "./disk-faults.ts";
import { fillAbruptly, HEADROOMS } from "./joint/full-store.ts";
import type { NodesPlan, World } from "./profile.ts";

export const NODE_FAULTS = [
  "kill",
  "kill-all",
  "pause",
  "partition",
  "one-way-partition",
  "isolation",
  "bridge",
  "clog",
  "half-open",
  "corrupt-frame",
  "slow-disk",
  "disk-lost",
] as const satisfies readonly FaultKind[];

/** Byte streams have no lost, doubled or reordered frames. */
export const ALL_FAULTS = [
  ...NODE_FAULTS,
  ...DISK_FAULTS,
  ...["stall", "restart-storm", "crash-in-recovery", "wall-jump", "skewed-rate", "learner-toggled"],
] as const satisfies readonly FaultKind[];

const STORM_RESTARTS = 6;
/** A process that its disk has ended starts again after this time. */
const RESTART_US = 50_000;
/** A step of a move is followed by a fault as often as this much time is. */
const STEP_WORTH_MS = 100;
const AFTER_STEP_US = 4000;
const SLOW_DISK_AFTER_US = 1_000_000;
const VICTIM_SHARE = 0.7;
/** The share of the seeds with kills in which some are aimed, and how long an aim can last at least. */
const AIMED = { share: 0.75, mostUs: 400_000 } as const;
const MISS_CHANCE = 0.4;
/** After about a second, a move ends without the process. */
const MISS_US = [300_000, 1_200_000, 2_000_000];

export class Faults {
  /** Machines that have lost a disk. */
  readonly #wiped = new Set<Host>();
  readonly #cluster: SimulatedNodes;
  readonly #plan: NodesPlan;
  readonly #random: Random;
  readonly #meanFlushUs: number;
  /** Each ends one fault. */
  readonly #undo = new Set<() => void>();
  /** Each is called after a step of the map. */
  readonly #watchers = new Set<() => void>();
  readonly #clocks: WallClocks;
  /** Null: the plan damages no disk. */
  readonly #disks: DiskFaults | null;
  /** Machines that stay down until their fault ends. */
  readonly #down = new Set<Host>();
  /** Its disk stays slow until the faults end. */
  #slowDisk: Host | null = null;
  #isOn = false;
  /** A disk loses state, which only the peers can detect (P29). No other fault begins, and `end` must wait. */
  isBusy = false;
  /** Null: no crash is aimed. */
  readonly aimed: AimedCrashes | null;
  /** Null: no copy is put back. */
  readonly #copiedFiles: CopiedFiles | null;

  constructor({ cluster, plan, clocks, older, report, count }: World, random: Random, meanFlushUs: number) {
    this.#meanFlushUs = meanFlushUs;
    this.#cluster = cluster;
    this.#plan = plan;
    this.#random = random;
    this.#clocks = clocks;
    const arena = { random, report, meanwhile: this.#within.bind(this), alone: this.#beAlone.bind(this) };
    this.#disks = DISK_FAULTS.some((kind) => plan.faults.includes(kind)) ? new DiskFaults(cluster, plan, arena) : null;
    const mayKill = (): boolean => this.#isOn && !this.isBusy;
    const kill = (host: Host): void => (mayKill() ? this.#kill(host) : this.#reboot(host));
    const isAimed = plan.faults.includes("kill") && random.chance(AIMED.share);
    this.aimed = isAimed ? new AimedCrashes({ cluster, random, count, mayKill, kill }) : null;
    // Other damage, or a change of the members, would add a second loss (P31). Earlier releases have known faults here.
    const isSound = this.#disks === null && plan.changes.length === 0 && older === undefined;
    const putsCopyBack = plan.putsCopyBack === true && plan.isHealthy !== true && plan.nodes > 1 && isSound;
    const onLost = (host: Host): void => void this.#wiped.add(host);
    this.#copiedFiles = putsCopyBack ? new CopiedFiles({ cluster, random, count, onLost }) : null;
  }

  explainsAlarm(host: Host, text: string): boolean {
    const isOfLoss = /lost state|may be an old copy|an operator accepted the loss/.test(text);
    return this.#disks?.mayBeBroken(host) === true || (this.#wiped.has(host) && isOfLoss);
  }

  mayHaveLost(host: Host): boolean {
    return this.#disks?.strikes.mayHaveLost(this.#cluster.hosts.indexOf(host)) === true;
  }

  /** Returns true if an injected fault explains the error. */
  onFatal(host: Host, error: Error): boolean {
    return this.#disks?.onFatal(host, error) === true;
  }

  onKilled(host: Host): void {
    if (this.#disks === null) return;
    this.#cluster.time.after(RESTART_US, () => {
      if (!this.#down.has(host)) this.#cluster.start(host);
    });
  }

  /** Call this once, at the end of a run. */
  countHits(): void {
    this.#disks?.strikes.countHits();
  }

  #beAlone(run: (done: () => void) => void): void {
    if (this.isBusy || !this.#isOn) return;
    this.isBusy = true;
    for (const undo of this.#undo) undo();
    run(() => (this.isBusy = false));
  }

  begin(): void {
    this.#isOn = true;
    this.#strikeAgain();
    if (this.aimed !== null) this.#aimAgain(this.aimed);
    if ((this.#plan.slowDiskMs ?? 0) > 0) this.#within(SLOW_DISK_AFTER_US, () => this.#slowDown());
    const copiedFiles = this.#copiedFiles;
    if (copiedFiles !== null)
      this.#within(this.#plan.faultyMs * 500, () =>
        this.#beAlone((done) => copiedFiles.strike(this.#drawHost(), done)),
      );
  }

  #strikeAgain(): void {
    this.#within(this.#plan.faultEveryMs * 2000, () => {
      this.#strike();
      this.#strikeAgain();
    });
  }

  #aimAgain(aimed: AimedCrashes): void {
    this.#within(Math.max(AIMED.mostUs, this.#plan.faultEveryMs * 1000), () => {
      aimed.aim();
      this.#aimAgain(aimed);
    });
  }

  #slowDown(): void {
    const host = this.#drawHost();
    const slowness = ((this.#plan.slowDiskMs ?? 0) * 1000) / this.#meanFlushUs;
    this.#cluster.trace.log(`fault: the disk of ${host.id} stays slow`);
    this.#slowDisk = host;
    host.slowness = Math.ceil(slowness);
    this.#undo.add(() => (host.slowness = 1));
  }

  #drawHost(): Host {
    const { hosts, members } = this.#cluster;
    if (this.#victim !== undefined && this.#random.chance(VICTIM_SHARE)) return this.#victim;
    return oneOf(this.#random, this.#random.chance(0.8) ? members : hosts);
  }

  end(): void {
    this.#isOn = false;
    this.#disks?.strikes.end();
    for (const undo of this.#undo) undo();
    this.#undo.clear();
  }

  onStep(): void {
    for (const look of [...this.#watchers]) look();
    const isMoving = this.#cluster.map.ranges.some(({ stage }) => stage !== "held");
    if (this.#victim !== undefined && isMoving && this.#random.chance(MISS_CHANCE / 2))
      this.#within(1, () => this.#missSteps(this.#drawHost()));
    if (this.#random.chance(STEP_WORTH_MS / this.#plan.faultEveryMs)) this.#within(AFTER_STEP_US, () => this.#strike());
  }

  /** An interrupted copy leaves records behind, for other work to meet. */
  onCopied(host: Host): void {
    if (host === this.#victim && this.#random.chance(MISS_CHANCE)) this.#within(1, () => this.#missSteps(host));
  }

  get #victim(): Host | undefined {
    return this.#plan.hasVictim === true ? this.#cluster.hosts.at(-1) : undefined;
  }

  /** A process hangs or dies, until a move reaches some stage or for seconds. */
  #missSteps(host: Host): void {
    const cluster = this.#cluster;
    const kind = oneOf(this.#random, ["pause", "kill", "kill"] as const);
    const stage = oneOf(this.#random, ["close", "take", "never", "never"]);
    const { process } = host;
    if (process?.events.isOpen !== true || !this.#plan.faults.includes(kind) || this.isBusy) return;
    cluster.trace.log(`fault: ${kind} at ${host.id}, until the stage ${stage}`);
    const undo = (): void => {
      this.#watchers.delete(look);
      if (!this.#undo.delete(undo)) return;
      if (kind === "pause") process.events.open();
      else if (this.#down.delete(host)) cluster.start(host);
    };
    const look = (): void => {
      if (cluster.map.ranges.some((range) => range.stage === stage)) this.#within(AFTER_STEP_US, undo);
    };
    this.#undo.add(undo);
    this.#watchers.add(look);
    cluster.time.after(oneOf(this.#random, MISS_US), undo);
    cluster.hits.hit(kind);
    if (kind === "pause") return process.events.close();
    this.#down.add(host);
    cluster.kill(host);
  }

  crash(host: Host): void {
    this.#within(1, () => this.#kill(host));
  }

  #within(us: number, run: () => void): void {
    this.#cluster.time.after(this.#random.below(us), () => {
      if (this.#isOn) run();
    });
  }

  /** Most faults are short. A few outlast the time limits of requests. */
  #durationUs(): number {
    return this.#random.chance(0.05) ? 2_500_000 : oneOf(this.#random, [10_000, 100_000, 400_000]);
  }

  #undoLater(...all: (() => void)[]): void {
    const undo = (): void => {
      if (this.#undo.delete(undo)) for (const run of all) run();
    };
    this.#undo.add(undo);
    this.#within(this.#durationUs(), undo);
  }

  #kill(host: Host): void {
    if (host.process === null || this.isBusy) return;
    this.#down.add(host);
    this.#cluster.hits.hit("kill");
    this.#cluster.kill(host, this.#random.chance(0.3) ? "silent" : "closed");
    this.#undoLater(
      () => this.#down.delete(host),
      () => this.#cluster.start(host),
    );
  }

  #reboot(host: Host): void {
    if (host.process === null) return;
    this.#cluster.kill(host);
    this.#cluster.start(host);
  }

  /** Kills each new process within `lifeUs`. */
  #restart(host: Host, times: number, lifeUs: number): void {
    const cluster = this.#cluster;
    if (host.process === null || this.isBusy) return;
    cluster.hits.hit(host.process.opened === null ? "crash-in-recovery" : "restart-storm");
    this.#reboot(host);
    if (times > 1) this.#within(lifeUs, () => this.#restart(host, times - 1, lifeUs));
  }

  #stall({ events }: NodeProcess): void {
    const { time, hits } = this.#cluster;
    events.close();
    time.after(this.#random.below(20_000), () => hits.hit("stall", Math.min(1, events.open())));
  }

  #jumpWall(host: Host): void {
    const { hosts, hits } = this.#cluster;
    const [at = -1, byMs = 0] = this.#clocks.drawJump(hosts.indexOf(host), this.#random, () => true) ?? [];
    const clock = hosts[at]?.process?.clock;
    if (clock === undefined) return;
    this.#clocks.note(at, clock.jump(byMs));
    hits.hit("wall-jump");
  }

  /** The process can die before its return to the voters is durable, so that is repeated (P30). */
  #toggleLearner(host: Host): void {
    const cluster = this.#cluster;
    cluster.enter(host, (node) => node.setLearner(true, () => cluster.hits.hit("learner-toggled")));
    let isBack = false;
    const back = (): void => {
      if (isBack) return;
      cluster.enter(host, (node) => node.setLearner(false, () => (isBack = cluster.isWhole(host))));
      cluster.time.after(RESTART_US, back);
    };
    this.#undoLater(back);
  }

  #strike(): void {
    const [cluster, random] = [this.#cluster, this.#random];
    if (this.#plan.faults.length === 0 || this.isBusy) return;
    const kind = oneOf(random, this.#plan.faults);
    const host = this.#drawHost();
    const { process } = host;
    if (process === null) return;
    cluster.trace.log(`fault: ${kind} at ${host.id}`);
    switch (kind) {
      case "kill":
        return this.#kill(host);
      case "kill-all":
        for (const each of cluster.hosts) this.#kill(each);
        return cluster.hits.hit(kind);
      case "pause":
        process.events.close();
        return this.#undoLater(() => cluster.hits.hit(kind, Math.min(1, process.events.open())));
      case "slow-disk":
        if (host === this.#slowDisk) return;
        host.slowness = 3 + random.below(60);
        return this.#undoLater(() => (host.slowness = 1));
      case "disk-lost":
        return this.#loseDisk(this.#disks?.expendable ?? host);
      case "disk-full":
        return this.#fillDisks(host);
      case "stall":
        return this.#stall(process);
      case "restart-storm":
        return this.#restart(host, STORM_RESTARTS, 40_000);
      case "crash-in-recovery":
        return this.#restart(host, 2, 300);
      case "wall-jump":
        return this.#jumpWall(host);
      case "skewed-rate": // lasts for the whole run
        return cluster.hits.hit(kind);
      case "learner-toggled":
        return this.#toggleLearner(host);
      case "clog":
      case "half-open":
      case "corrupt-frame":
        return this.#strikeConnections(host, kind);
      default:
        if (this.#disks?.strikes.strike(kind) !== true) this.#cut(host, kind);
    }
  }

  /** Machines of one kind tend to fill at the same time. */
  #fillDisks(host: Host): void {
    const { members, hits } = this.#cluster;
    const hosts = this.#random.chance(0.7) ? members.filter(() => this.#random.chance(0.8)) : [host];
    const headroomBytes = oneOf(this.#random, HEADROOMS);
    hits.hit("disk-full", hosts.length);
    this.#undoLater(...hosts.map((one) => fillAbruptly(one, headroomBytes)));
  }

  /** Only some connections are hit, so messages between two nodes can overtake each other. */
  #strikeConnections({ process }: Host, kind: "clog" | "half-open" | "corrupt-frame"): void {
    const [{ time, hits }, random] = [this.#cluster, this.#random];
    for (const end of process?.sockets.ends ?? []) {
      if (random.chance(0.5)) continue;
      if (kind === "corrupt-frame") end.flipsBit = true;
      else hits.hit(kind);
      if (kind === "half-open") end.vanish();
      if (kind === "clog") end.notBeforeUs = Math.max(end.notBeforeUs, time.nowUs + random.below(200_000));
    }
  }

  #cut(host: Host, kind: FaultKind): void {
    const { network, hosts } = this.#cluster;
    const others = shuffled(this.#random, hosts).flatMap(({ id }) => (id === host.id ? [] : [id]));
    const side = kind === "isolation" ? [] : others.splice(0, this.#random.below(others.length));
    if (kind !== "bridge") side.push(host.id);
    const back = kind === "one-way-partition" ? [] : [network.cut(others, side, kind)];
    this.#undoLater(network.cut(side, others, kind), ...back);
  }

  #loseDisk(host: Host): void {
    const cluster = this.#cluster;
    const hasOnlyCopy = cluster.map.groups.some(({ members }) => members.length === 1 && members[0] === host.id);
    // A machine that has left could form the first cluster anew with others that have left.
    if (hasOnlyCopy || !cluster.members.includes(host) || !cluster.members.every((one) => cluster.isWhole(one))) return;
    // `isWhole` says nothing about a group that has no slots yet. After two losses it would wait for an operator (P31).
    const { groups, ranges } = cluster.map;
    const empty = groups.filter(
      ({ number, members }) => members.includes(host.id) && !ranges.some(({ group }) => group === number),
    );
    if ([...this.#wiped].some((other) => other !== host && empty.some(({ members }) => members.includes(other.id))))
      return;
    this.wipe(host);
    this.#undoLater(() => cluster.start(host));
  }

  wipe(host: Host): void {
    const cluster = this.#cluster;
    this.#wiped.add(host);
    this.#disks?.strikes.retire(cluster.hosts.indexOf(host));
    cluster.wipe(host);
    cluster.hits.hit("disk-lost");
  }
}
