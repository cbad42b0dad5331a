/** The right of one run of a restore or import to write. The nodes keep it, and check it for each write (W1). */
import { DATABASES } from "../../base/key.ts";
import { elapsedMs } from "../../storage/real-timers.ts";
import type { JobScope } from "../../values/job-rights.ts";
import { BackupError } from "../backup-error.ts";
import { type AskGroup, type JobsSeen, MOST_SCOPE_BYTES } from "../cluster/calls.ts";
import type { Selection } from "./selection.ts";

export const NEEDS_UPGRADE =
  "a node of 0.11.0 cannot check which run may write; finish the upgrade first, or use the plogdb of 0.11.0";

export const ALL_KEYS: JobScope = { prefixes: [""], databases: Array.from({ length: DATABASES }, (_, at) => at) };

/** The run has lost its right. Whether clients are kept out is now up to another run. */
export class RightEnded extends BackupError {
  /** `problem`: the error of the node, which begins with its code. */
  constructor(problem: string) {
    super("failed", problem.slice(problem.indexOf(" ") + 1));
  }
}

/** Contains all selected keys. A long list gives way to the start that its names share. */
export function scopeOf({ names, prefixes, databases }: Selection): JobScope {
  const starts = names.size > 0 ? [...names] : prefixes;
  if (JSON.stringify(starts).length <= MOST_SCOPE_BYTES) return { prefixes: starts, databases };
  let shared = starts[0] ?? "";
  const fits = (): boolean => JSON.stringify([shared]).length <= MOST_SCOPE_BYTES;
  for (shared = shared.slice(0, MOST_SCOPE_BYTES); !fits() || !starts.every((one) => one.startsWith(shared));)
    shared = shared.slice(0, -1);
  return { prefixes: [shared], databases };
}

export class JobRight {
  readonly id: string;
  readonly #ask: AskGroup;
  /** The jobs up to this number are older than this one. Null: a node of 0.11.0 has answered. */
  readonly #seen: number | null;

  /**
   * `jobs`: the answer that has just arrived. `startedMs`: when the run was started, by `elapsedMs`. The run can have stood
   * still before it asked, so a job that has come and gone since its start counts as younger.
   */
  constructor(id: string, ask: AskGroup, jobs: JobsSeen | undefined, startedMs: number) {
    this.id = id;
    this.#ask = ask;
    const ownAgeMs = elapsedMs() - startedMs;
    // An age of 0 or less shows a clock that was set back, or that stands still, as a faked Date does.
    const younger = jobs?.ended.filter(({ ageMs }) => ageMs > 0 && ageMs < ownAgeMs) ?? [];
    this.#seen = jobs === undefined ? null : Math.min(jobs.count, ...younger.map(({ number }) => number - 1));
  }

  /** Comes before the first write. Earlier jobs on these keys lose their rights. Throws a BackupError. */
  async begin(scope: JobScope): Promise<void> {
    if (this.#seen === null) throw new BackupError("refused", `nothing was written: ${NEEDS_UPGRADE}`);
    await this.#ask({ call: "begin-job", job: this.id, scope, seen: this.#seen });
  }

  /** Comes before clients may write. A request that still waits at a stalled node then has no effect. Throws RightEnded. */
  async finish(): Promise<void> {
    await this.#ask({ call: "finish-job", job: this.id });
  }
}
