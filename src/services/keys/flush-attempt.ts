/** One attempt of a coordinator to flush databases: hold, freeze, decide, and tell all nodes (E2 to E5). */
import { type Task, waitFor } from "../../base/task.ts";
import type { FlushState } from "../../codec/flush.ts";
import type { NodeFlushes, RegisterState } from "../../node/index.ts";
import { majorityOf } from "../../paxos/quorum.ts";
import type { FrozenReport } from "../../replica/flush/participant.ts";
import type { Slots } from "../../replica/group-names.ts";
import type { Asked, FlushCalls, FlushRequest, Judgement } from "./flush-calls.ts";
import type { KeysHost } from "./questions.ts";

/** The part of its patience that the coordinator has for a minority. Writes under way there would end in doubt. */
const GRACE_SHARE = 1 / 4;
/** The same for the deletions of a minority, which only INFO shows. */
const CLEARING_GRACE_MS = 40;
const RETRY_MS = 20;

export interface AttemptHost extends KeysHost {
  readonly flushes: NodeFlushes;
  readonly steps: FlushCalls;
  /** Stands before the name of the attempt, by which the holds of lists are ordered. */
  readonly rank?: string;
}

/**
 * - lost: another attempt came first
 * - late: writes or disks have taken too long
 * - refused: nodes are missing
 */
export type AttemptResult =
  | { readonly status: "flushed"; readonly isDamaged: boolean }
  | { readonly status: "lost" | "late" | "refused" | "unknown"; readonly reply: string };

const LOST = { status: "lost", reply: "BUSY other flushes came first" } as const;
const LATE = { status: "late", reply: "BUSY writes under way have not ended in time" } as const;
const UNFIT = { status: "lost", reply: "BUSY too many nodes are restoring or moving their keys" } as const;
const UNKNOWN = { status: "unknown", reply: "UNKNOWN all keys may be removed, or none; repeat the command" } as const;

type Marks = ReadonlyMap<string, string | null>;

interface Group {
  readonly group: number;
  readonly members: readonly string[];
  readonly slots: Slots;
}

export class FlushAttempt {
  readonly #host: AttemptHost;
  readonly #common: Pick<FlushRequest, "name" | "databases" | "patienceMs">;
  /** By one version of the map, so that they cover all slots. */
  readonly #groups: readonly Group[];
  readonly #routesVersion: number;
  /** A state of the register after this attempt. */
  #outcome: FlushState | null = null;
  readonly #floor: number | undefined;

  /** With a `floor`, it removes no key: the databases without keys get at least this horizon (E10). */
  constructor(host: AttemptHost, databases: readonly number[], patienceMs: number, floor?: number) {
    this.#floor = floor;
    const { layout, nodeId, random, rank = "" } = host;
    this.#host = host;
    this.#routesVersion = layout.routesVersion;
    this.#common = { name: `${rank}${nodeId} ${random().toString(36)}`, databases, patienceMs: Math.ceil(patienceMs) };
    this.#groups = [...new Set(layout.ranges.map(({ group }) => group))].map((group) => ({
      group,
      members: layout.group(group)?.replicas ?? [],
      slots: layout.ranges.filter((range) => range.group === group).map(({ first, last }) => ({ first, last })),
    }));
  }

  get name(): string {
    return this.#common.name;
  }

  /** `end` must follow. */
  *run(): Task<AttemptResult> {
    const { register } = this.#host.flushes;
    if (this.#groups.length === 0)
      return { status: "refused", reply: "LOADING this node does not know yet which nodes hold the keys" };
    const notHeld = yield* this.hold();
    if (notHeld !== null) return notHeld;
    const base = yield* waitFor<RegisterState | string>((done) => register.read(done));
    if (typeof base === "string") return { status: "refused", reply: base };
    const reports = yield* this.#freeze(base.state);
    if (!("status" in reports)) return yield* this.#decide(base, reports);
    this.#outcome = yield* register.end(base.state.attempts + 1);
    return reports;
  }

  /** Null: a majority of each group is quiet. */
  *hold(graceMs = this.#common.patienceMs * GRACE_SHARE): Task<AttemptResult | null> {
    const all = this.#toAll({ step: "hold", ...this.#common });
    const judge = (): Judgement => this.#judge(all, ({ answer }) => answer === "done");
    yield* this.#host.steps.ask(all, judge, Math.ceil(graceMs));
    return judge() === "enough" ? null : this.#explain(all);
  }

  /** Renews the hold. Returns the marks of a majority of each group, which equal `earlier` if that is given; or null (E9). */
  *mark(earlier?: Marks): Task<Marks | null> {
    const all = this.#toAll({ step: "mark", ...this.#common });
    const isGood = (one: Asked): boolean =>
      markOf(one) !== null && (earlier === undefined || earlier.get(one.node) === markOf(one));
    yield* this.#host.steps.ask(all, () => (this.#judge(all, isGood) === "more" ? "more" : "over"), 0);
    const isValid = this.#judge(all, isGood) === "enough" && this.#host.layout.routesVersion === this.#routesVersion;
    return isValid ? new Map(all.map((one) => [one.node, markOf(one)])) : null;
  }

  *#freeze(base: FlushState): Task<readonly FrozenReport[] | AttemptResult> {
    const all = this.#groups.flatMap(({ group, members, slots }) =>
      members.map((node): Asked => ({ node, request: { step: "freeze", ...this.#common, group, slots, base } })),
    );
    const judge = (): Judgement => this.#judge(all, (one, ofGroup) => this.counts(one, ofGroup));
    yield* this.#host.steps.ask(all, () => (judge() === "more" ? "more" : "over"), 0);
    return judge() === "enough" ? all.flatMap((one) => reportOf(one) ?? []) : this.#explain(all);
  }

  /** A report is void if another one shows that its replica has lost state since (E3). */
  counts(one: Asked, ofGroup: readonly Asked[]): boolean {
    const report = reportOf(one);
    if (report === null) return false;
    const loss = report.losses[report.replica] ?? 0;
    return ofGroup.every((other) => (reportOf(other)?.losses[report.replica] ?? 0) <= loss);
  }

  /** A replica that has not reported can be one position ahead. */
  horizonAbove(reports: readonly FrozenReport[]): number {
    return Math.max(...reports.map(({ highest }) => highest)) + 2;
  }

  *#decide(base: RegisterState, reports: readonly FrozenReport[]): Task<AttemptResult> {
    const { flushes, clock, requestMs } = this.#host;
    const [horizon, filled] = [this.horizonAbove(reports), new Set(reports.flatMap((report) => report.filled))];
    const raised = this.#common.databases.filter((database) => filled.has(database) === (this.#floor === undefined));
    const horizons = base.state.horizons.map((before, database) =>
      raised.includes(database) ? Math.max(before, horizon, this.#floor ?? 0) : before,
    );
    const next = { attempts: base.state.attempts + 1, horizons };
    const flushed = { status: "flushed", isDamaged: reports.some(({ isDamaged }) => isDamaged) } as const;
    const written = yield* flushes.register.write(base, next);
    this.#outcome = written.status === "ok" ? next : yield* flushes.register.end(next.attempts);
    if (written.status === "ok") return flushed;
    if (written.status === "failed") return LOST;
    if (written.status === "not-applied") return { status: "refused", reply: `${written.code} ${written.message}` };
    for (const untilTick = clock.tick() + requestMs; this.#outcome === null && clock.tick() < untilTick;) {
      yield (resume) => clock.after(RETRY_MS, resume);
      this.#outcome = yield* flushes.register.end(next.attempts);
    }
    if (this.#outcome === null) return UNKNOWN;
    const found = this.#outcome.horizons;
    if (raised.length === 0 || horizons.some((wanted, database) => (found[database] ?? 0) < wanted)) return LATE;
    // Other flushes may have raised the horizons one by one.
    return this.#outcome.attempts === next.attempts || this.#common.databases.length === 1 ? flushed : UNKNOWN;
  }

  /** Ends the hold and the freezes. Calls `done` when a majority of each group has deleted the keys, or after `mostMs`. */
  end(mostMs = 0, done: () => void = () => undefined): void {
    const all = this.#toAll({ step: "end", ...this.#common, patienceMs: mostMs, state: this.#outcome });
    // The client may look at INFO of its node next.
    const own = all.find(({ node }) => node === this.#host.nodeId);
    const judge = (): Judgement =>
      own?.answer === undefined ? "more" : this.#judge(all, ({ answer }) => answer === "done");
    this.#host.steps.begin(all, judge, CLEARING_GRACE_MS, done);
  }

  /** Nodes without keys have clients too. */
  #toAll(request: FlushRequest): Asked[] {
    const { layout, nodeId } = this.#host;
    return [...new Set([...layout.nodeIds, nodeId])].map((node) => ({ node, request }));
  }

  quorumOf(members: number): number {
    return majorityOf(members);
  }

  #judge(all: readonly Asked[], isGood: (one: Asked, ofGroup: readonly Asked[]) => boolean): Judgement {
    let judgement: Judgement = "enough";
    for (const group of this.#groups) {
      const ofGroup = all.filter((one) => concerns(one, group));
      const lacking = this.quorumOf(group.members.length) - ofGroup.filter((one) => isGood(one, ofGroup)).length;
      if (lacking > ofGroup.filter(({ answer }) => answer === undefined).length) return "over";
      if (lacking > 0) judgement = "more";
    }
    return judgement;
  }

  #explain(all: readonly Asked[]): AttemptResult {
    const silent = this.#groups.find(
      (group) =>
        all.filter((one) => concerns(one, group) && one.answer !== null).length < majorityOf(group.members.length),
    );
    if (silent !== undefined) {
      const reply = `NOQUORUM no majority of ${silent.members.join(", ")} answers, which hold a part of the keys`;
      return { status: "refused", reply };
    }
    const answers = all.map(({ answer }) => answer);
    return answers.includes("outdated") ? LOST : answers.includes("wait") ? LATE : UNFIT;
  }
}

function concerns({ node, request }: Asked, { group, members }: Group): boolean {
  return request.step === "freeze" ? request.group === group : members.includes(node);
}

function reportOf({ answer }: Asked): FrozenReport | null {
  return typeof answer === "object" && answer !== null && "highest" in answer ? answer : null;
}

function markOf({ answer }: Asked): string | null {
  return typeof answer === "object" && answer !== null && "mark" in answer ? answer.mark : null;
}
