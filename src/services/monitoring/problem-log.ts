/** Writes problems to the log: when they begin, once per hour while they last, and when they end. */
import type { Logger } from "pino";
import type { Problem } from "./cluster-report.ts";

/** Shorter problems are usual, for example while the nodes start. A problem must also be gone for this long to end. */
const LASTING_MS = 1500;
const REPEAT_MS = 3_600_000;
const PROGRESS_MS = 10_000;
const LEVELS = { critical: "error", warning: "warn", note: "info" } as const;
/** A warning that has come true is no good news. */
const WORSE: Readonly<Record<string, string>> = { "low-on-space": "full", "low-on-memory": "out-of-memory" };

interface Known {
  dueMs: number;
  seenMs: number;
  /** As it was first logged. */
  logged: Problem | null;
}

export class ProblemLog {
  readonly #log: Logger;
  readonly #known = new Map<string, Known>();
  readonly #onChange: (problem: Problem, isOver: boolean) => void;

  constructor(log: Logger, onChange: (problem: Problem, isOver: boolean) => void = () => undefined) {
    this.#onChange = onChange;
    this.#log = log;
  }

  /** `problems`: all that exist now. */
  update(problems: readonly Problem[], nowMs: number): void {
    for (const problem of problems) {
      const { kind, severity, text, remedy } = problem;
      const known = this.#known.getOrInsertComputed(kind, () => ({
        dueMs: nowMs + LASTING_MS,
        seenMs: nowMs,
        logged: null,
      }));
      known.seenMs = nowMs;
      if (nowMs < known.dueMs) continue;
      known.dueMs = nowMs + (kind === "loading-values" ? PROGRESS_MS : REPEAT_MS);
      if (known.logged === null) this.#onChange(problem, false);
      known.logged ??= problem;
      this.#log[LEVELS[severity]]({ problem: kind }, `${text} ${remedy}`);
    }
    for (const [kind, { seenMs, logged }] of this.#known) {
      if (nowMs - seenMs <= (logged === null ? 0 : LASTING_MS)) continue;
      this.#known.delete(kind);
      if (logged === null) continue;
      if (!this.#known.has(WORSE[kind] ?? "")) this.#onChange(logged, true);
      this.#log.info({ ended: kind }, `the problem ${kind} has ended`);
    }
  }
}
