/**
 * The one verdict on the health of each node, this one included (docs/internals/health.md). The replicas of this node
 * enter the symptoms that they see, and other nodes report theirs. The verdict only selects among safe paths.
 */
import type { Clock } from "./clock.ts";

/** Part of the wire format: append only. */
export const SICKNESSES = ["stalled-disk", "late"] as const;
export type Sickness = (typeof SICKNESSES)[number];
/** A disk that is merely slower than the others only keeps its node from leading. */
export type Symptom = Sickness | "slow-disk";

/** A node stays sick for this long after the last complaint. A report counts for as long. */
const HOLD_TICKS = 1000;
const NEW_TICKS = 2000;
const REPEAT_TICKS = 250;
/** A sickness lasts after this much time with complaints. Time without them counts against that by half. */
const LASTING_TICKS = 5000;
/** After a stall of this process, newer reports are still unread. So no step of time is longer. */
const MOST_STEP_TICKS = 500;
/** The complaint of a single node may be the fault of that node, or of one link. */
const WITNESSES = 2;
/** A process is busy if it has used this share of a core in a window in which its event loop was blocked. */
const BUSY = { share: 0.25, windowTicks: 100, blockedTicks: 10 } as const;

/** A member of a group, as one replica sees it. */
export class MemberHealth {
  readonly nodeId: string;
  symptom: Symptom | null = null;
  sinceTick = 0;
  /** A symptom that is grave enough to tell all nodes. */
  complaint: Sickness | null = null;
  /** It answers, votes for all keys, and has space. */
  canStandIn = false;
  /** Set by Health. */
  verdict: Verdict | undefined = undefined;

  constructor(nodeId: string) {
    this.nodeId = nodeId;
  }

  get isAside(): boolean {
    return this.verdict?.isAside === true;
  }

  /** Clients that have a choice should prefer another node. */
  isLastinglySlow(tick: number): boolean {
    if (this.verdict?.isLasting === true) return true;
    return this.symptom === "slow-disk" && tick - this.sinceTick > LASTING_TICKS;
  }
}

export interface HealthReport {
  readonly complaints: readonly { readonly node: string; readonly sickness: Sickness }[];
  /** The sender is late because it has much to do. Any other node would be so too. */
  readonly isBusy: boolean;
}

export interface Verdict {
  readonly sickness: Sickness;
  /** The other members of its groups are a healthy majority. So it begins no work, and nobody waits for it. */
  readonly isAside: boolean;
  readonly isLasting: boolean;
}

interface Case extends Verdict {
  isAside: boolean;
  readonly sinceTick: number;
  leftTicks: number;
}

export interface ExaminedGroup {
  readonly members: readonly MemberHealth[];
}

const NOTHING = JSON.stringify({ complaints: [], isBusy: false } satisfies HealthReport);

export class Health {
  /** Sends a report to all other nodes. */
  tell: (report: HealthReport) => void = () => undefined;
  /** The verdict on some node has changed. */
  onChange: () => void = () => undefined;
  /** Until this tick, the replicas practise the absence of a peer (S7). */
  drillUntilTick = 0;
  readonly #processorMs: () => number;
  readonly #nodeId: string;
  readonly #clock: Pick<Clock, "tick">;
  #groups: readonly ExaminedGroup[] = [];
  readonly #reports = new Map<string, HealthReport & { leftTicks: number }>();
  readonly #cases = new Map<string, Case>();
  /** The time with complaints. It outlives a case, so that stalls with short pauses add up. */
  readonly #burdenTicks = new Map<string, number>();
  #tick = 0;
  #told = NOTHING;
  #toldTick = 0;
  readonly #window = { sinceTick: 0, processorMs: 0, wasBlocked: false };
  #busyUntilTick = 0;

  /** `processorMs`: the processor time of this process so far. */
  constructor(nodeId: string, clock: Pick<Clock, "tick">, processorMs = (): number => 0) {
    this.#processorMs = processorMs;
    this.#nodeId = nodeId;
    this.#clock = clock;
  }

  /** Undefined: the node is not sick. It may be dead. */
  of(nodeId: string): Verdict | undefined {
    return this.#cases.size === 0 ? undefined : this.#cases.get(nodeId);
  }

  isAside(nodeId: string): boolean {
    return this.of(nodeId)?.isAside === true;
  }

  /** Its work under way is from before it knew that. Others end that work, and it begins again in a way that delays nobody. */
  hasJustBecomeLate(nodeId: string): boolean {
    const found = this.#cases.get(nodeId);
    return found?.isAside === true && found.sickness === "late" && this.#tick < found.sinceTick + NEW_TICKS;
  }

  /** Returns the function that removes the group. */
  add(group: ExaminedGroup): () => void {
    this.#groups = [...this.#groups, group];
    return () => {
      this.#groups = this.#groups.filter((one) => one !== group);
      if (this.#groups.length === 0) this.#cases.clear();
    };
  }

  /** A node without a group has no beats, which would end a verdict. */
  onReport(from: string, { complaints, isBusy }: HealthReport): void {
    if (this.#groups.length === 0) return;
    this.advance(this.#clock.tick(), 0);
    if (complaints.length === 0 && !isBusy) this.#reports.delete(from);
    else this.#reports.set(from, { complaints, isBusy, leftTicks: HOLD_TICKS });
    this.#judge(0);
  }

  /** Called at each beat of a replica, which has come `lateTicks` late. */
  advance(tick: number, lateTicks: number): void {
    this.#window.wasBlocked ||= lateTicks >= BUSY.blockedTicks;
    if (tick >= this.#window.sinceTick + BUSY.windowTicks) this.#endWindow(tick);
    const ticks = Math.min(tick - this.#tick, MOST_STEP_TICKS);
    if (ticks <= 0) return;
    this.#tick = tick;
    if (this.#burdenTicks.size + this.#reports.size > 0 || this.#told !== NOTHING || this.#groups.some(hasComplaint))
      this.#judge(ticks);
  }

  #endWindow(tick: number): void {
    const [window, processorMs] = [this.#window, this.#processorMs()];
    const share = (processorMs - window.processorMs) / (tick - window.sinceTick);
    if (window.wasBlocked) this.#busyUntilTick = share > BUSY.share ? tick + HOLD_TICKS : 0;
    Object.assign(window, { sinceTick: tick, processorMs, wasBlocked: false });
  }

  #judge(ticks: number): void {
    for (const [node, report] of this.#reports) if ((report.leftTicks -= ticks) <= 0) this.#reports.delete(node);
    const own = this.#ownReport();
    const reports = new Map<string, HealthReport>(this.#reports).set(this.#nodeId, own);
    const before = this.#summary();
    this.#updateCases(reports, ticks);
    for (const [node, one] of this.#cases) one.isAside = this.#groups.every((group) => this.#canSpare(group, node));
    for (const { members } of this.#groups) for (const member of members) member.verdict = this.of(member.nodeId);
    this.#publish(own);
    if (this.#summary() !== before) this.onChange();
  }

  #summary(): string {
    return [...this.#cases].map(([node, one]) => [node, one.sickness, one.isAside, one.isLasting]).join();
  }

  #ownReport(): HealthReport {
    const found = new Map<string, Sickness>();
    for (const { members } of this.#groups)
      for (const { nodeId, complaint } of members) if (complaint !== null) found.set(nodeId, complaint);
    const isBusy = witnessesOf(this.#nodeId, this.#reports) > 0 && this.#tick < this.#busyUntilTick;
    return { complaints: [...found].map(([node, sickness]) => ({ node, sickness })), isBusy };
  }

  #updateCases(reports: ReadonlyMap<string, HealthReport>, ticks: number): void {
    const named = [...reports.values()].flatMap(({ complaints }) => complaints.map(({ node }) => node));
    for (const node of new Set([...this.#burdenTicks.keys(), ...named])) {
      const sickness = sicknessOf(node, reports);
      const burden = (this.#burdenTicks.get(node) ?? 0) + (sickness === null ? -ticks / 2 : ticks);
      const known = this.#cases.get(node);
      if (sickness !== null) {
        const sinceTick = known?.sinceTick ?? this.#tick;
        const isLasting = known?.isLasting === true || burden >= LASTING_TICKS;
        this.#cases.set(node, { sickness, isAside: false, isLasting, sinceTick, leftTicks: HOLD_TICKS });
      } else if (known !== undefined) {
        known.leftTicks -= ticks;
        if (known.leftTicks <= 0 || (known.sickness === "late" && reports.get(node)?.isBusy === true))
          this.#cases.delete(node);
      }
      if (burden <= 0 && !this.#cases.has(node)) this.#burdenTicks.delete(node);
      else this.#burdenTicks.set(node, Math.min(LASTING_TICKS, Math.max(0, burden)));
    }
  }

  #canSpare({ members }: ExaminedGroup, node: string): boolean {
    if (!members.some(({ nodeId }) => nodeId === node)) return true;
    const healthy = members.filter(({ nodeId, canStandIn }) => canStandIn && !this.#cases.has(nodeId));
    return 2 * healthy.length > members.length;
  }

  #publish(report: HealthReport): void {
    const text = JSON.stringify(report);
    if (text === this.#told && (text === NOTHING || this.#tick < this.#toldTick + REPEAT_TICKS)) return;
    this.#told = text;
    this.#toldTick = this.#tick;
    this.tell(report);
  }
}

function hasComplaint({ members }: ExaminedGroup): boolean {
  for (const { complaint } of members) if (complaint !== null) return true;
  return false;
}

/** The number of nodes that find `late` late. */
function witnessesOf(late: string, reports: ReadonlyMap<string, HealthReport>): number {
  return [...reports.values()].filter(({ complaints }) =>
    complaints.some(({ node, sickness }) => node === late && sickness === "late"),
  ).length;
}

/** Only the others see that a node is late, and it knows its disk best. A node without a processor also flushes late. */
function sicknessOf(nodeId: string, reports: ReadonlyMap<string, HealthReport>): Sickness | null {
  const own = reports.get(nodeId);
  if (own?.isBusy !== true && witnessesOf(nodeId, reports) >= WITNESSES) return "late";
  return own?.complaints.find(({ node }) => node === nodeId)?.sickness ?? null;
}
