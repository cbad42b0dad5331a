/** The verdict of the crash test. It passes a disk only if the log and the surveys prove that nothing is lost. */
import { EXIT, type ExitCode } from "../../common/exit.ts";
import { counted } from "../../common/output.ts";
import { BlockModel } from "./block-model.ts";
import { GROUP } from "./blocks.ts";
import { RecordModel } from "./record-model.ts";
import { type FullSurvey, IN_FLIGHT } from "./records.ts";
import { type DataKind, type Fault, type FaultKind, type Round } from "./rounds.ts";
import { FaultTally } from "./fault-tally.ts";
import { differenceOf } from "./circumstances.ts";

/** A log in a pipe loses its last lines in a power cut. If it lacks more than this, it proves too little. */
const MAX_LOG_LAG_MS = 250;
/** The same for the writes of version 0.1.0, which have no times. */
const MAX_LOG_LAG_WRITES = 50_000;

/** Collects the rounds of one log. Add no round after one that has not passed. */
export class Verdict {
  rounds = 0;
  acknowledged = 0;
  /** Writes of the last round on the disk that the log does not acknowledge. */
  newer = 0;
  /** Rounds whose last acknowledgements were lost in a pipe. */
  #shortRounds = 0;
  /** The disk had writes of earlier rounds when the log began. */
  #beginsLate = false;
  faults: readonly Fault[] = [];
  /** Time from the start of the oldest faulty write to the last acknowledgement. Null: unknown. */
  lostMs: number | null = 0;
  /** The newest acknowledged writes are missing, as from a volatile cache, although they were flushed. */
  ignoresFlushes = false;
  /** Why the evidence is incomplete. */
  doubt: string | null = null;
  /** What a success says about power cuts. */
  scope: string | null = null;
  readonly #model: BlockModel | RecordModel;
  readonly #known = new Set<number>();

  constructor(data: DataKind) {
    this.#model = data === "blocks" ? new BlockModel() : new RecordModel();
  }

  get exitCode(): ExitCode {
    if (this.faults.length > 0) return EXIT.data;
    return this.doubt === null ? EXIT.ok : EXIT.failed;
  }

  /** `survey`: the state after the round, or the reason why no data were found. */
  add(round: Round, survey: FullSurvey | string): void {
    const { plan, through } = round;
    if (this.rounds++ === 0) {
      this.#known.add(plan.found?.round ?? 0);
      this.#beginsLate = plan.first > (plan.data === "blocks" ? plan.keys : 0);
    }
    this.#known.add(plan.round ?? 0);
    this.acknowledged += through + 1 - plan.first;
    if (typeof survey === "string" || survey.store !== (plan.found?.store ?? survey.store)) {
      const why =
        typeof survey === "string" ? survey : "the data were created anew, or the log is that of another disk";
      this.faults = [
        {
          kind: "lost",
          what: `${why}; none of the acknowledged data are there`,
          serial: 0,
          count: Math.max(1, this.acknowledged),
        },
      ];
    } else {
      this.faults = this.#model.judge(round, survey);
      this.newer = Math.max(0, survey.highest - through);
      this.ignoresFlushes = survey.highest < through && plan.durability !== "device" && (survey.damaged ?? 0) === 0;
      const lagMs = survey.ms - (round.times.at(-1) ?? 0);
      const isShort = this.newer > (plan.data === "blocks" ? GROUP : IN_FLIGHT);
      if (isShort) this.#shortRounds++;
      if (!this.#known.has(survey.round)) this.doubt = "the disk has writes of a round that is not in the log";
      else if (isShort && lagMs > MAX_LOG_LAG_MS) {
        this.doubt = `the log lacks at least the last ${Math.round(lagMs)} ms of round ${this.rounds}`;
      } else if (this.newer > (plan.round === undefined ? MAX_LOG_LAG_WRITES : (plan.ahead ?? Infinity))) {
        this.doubt = `the log lacks the last ${this.newer} writes of round ${this.rounds}`;
      }
    }
    if (this.faults.length > 0) this.lostMs = lostMsOf(round, this.faults);
  }

  examples(kind: FaultKind): readonly Fault[] {
    return new FaultTally(this.faults).examples(kind);
  }

  /** For --json. */
  fields(): Record<string, unknown> {
    const { rounds: sessions, acknowledged, newer, lostMs, ignoresFlushes, doubt } = this;
    const { counts: faults, total: wrong } = new FaultTally(this.faults);
    const passed = this.exitCode === EXIT.ok;
    return {
      sessions,
      acknowledged,
      keys: this.#model.keys,
      newer,
      wrong,
      passed,
      faults,
      lostMs,
      ignoresFlushes,
      doubt,
      scope: this.scope,
      shortRounds: this.#shortRounds,
      beginsLate: this.#beginsLate,
    };
  }

  /** In words. The last line is the result. `round`: the number by which the user knows the last round. */
  lines(round = this.rounds): string[] {
    if (this.faults.length === 0) {
      if (this.doubt !== null) return [`NO VERDICT: ${this.doubt}`];
      const unchecked = this.#beginsLate ? "; earlier rounds are not in this log, and were NOT checked" : "";
      return [
        ...(this.#shortRounds > 0
          ? [
              `The log lacks the last acknowledgements of ${counted(this.#shortRounds, "round")}. A loss of only the newest writes would go unseen; a log at tcp:// has no such gap.`,
            ]
          : []),
        `PASSED: ${counted(this.acknowledged, "acknowledged write")} in ${counted(this.rounds, "round")}, 0 wrong${unchecked}${this.scope === null ? "" : `; ${this.scope}`}`,
      ];
    }
    const tally = new FaultTally(this.faults);
    const time = this.lostMs === null ? "" : `; the loss reaches back over ${this.lostMs} ms of acknowledged writes`;
    return [
      ...tally.lines(),
      ...(this.ignoresFlushes
        ? [
            "The disk, or a layer above it, ignores flushes. Turn its write cache off, and test again. An older copy or snapshot of the data looks the same.",
          ]
        : []),
      `FAILED in round ${round}: ${tally.summary()}${time}`,
    ];
  }
}

function lostMsOf({ serials, times }: Round, faults: readonly Fault[]): number | null {
  const oldest = faults.reduce((least, { serial = least }) => Math.min(least, serial), Number.POSITIVE_INFINITY);
  const end = times.at(-1);
  if (end === undefined || oldest === Number.POSITIVE_INFINITY) return null;
  return Math.ceil(end - (times[serials.findLastIndex((serial) => serial < oldest)] ?? 0));
}

/** Judges a whole log up to its first bad round. `present`: the state of the disk now. */
export function judgeLog(rounds: readonly Round[], present: FullSurvey | string): Verdict {
  const verdict = new Verdict(rounds[0]?.plan.data ?? "records");
  for (const [i, round] of rounds.entries()) {
    const next = rounds[i + 1]?.plan;
    const { found, place, round: id = 0 } = round.plan;
    if (place !== undefined && next?.place !== undefined && next.found?.store !== found?.store) {
      verdict.doubt = differenceOf(place, next.place);
      if (verdict.doubt !== null) return verdict;
    }
    // A plan of version 0.1.0 has no survey, but it continues after the newest write that it found.
    verdict.add(
      round,
      next === undefined
        ? present
        : (next.found ?? { store: found?.store ?? "", highest: next.first - 1, round: id, ms: 0 }),
    );
    if (verdict.exitCode !== EXIT.ok) return verdict;
  }
  if (verdict.acknowledged === 0) verdict.doubt = "the log has no acknowledged write";
  return verdict;
}
