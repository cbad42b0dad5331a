/** fio's trigger: a file or a time stops the jobs. When their states are saved, the user's command cuts the power. */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { CommandError, EXIT } from "../../common/exit.ts";
import { secondsOf } from "../measure/fio-options.ts";
import type { FioOption } from "../measure/job-file.ts";

const POLL_MS = 20;

export class Trigger {
  hasFired = false;
  readonly #options: Partial<Record<string, string>>;
  readonly #timer: NodeJS.Timeout | undefined;

  constructor(options: readonly FioOption[] = []) {
    const { "trigger-file": file, "trigger-timeout": timeout } = (this.#options = Object.fromEntries(options));
    if ((file ?? timeout) === undefined) return;
    const dueMs = performance.now() + (secondsOf(timeout) || Infinity) * 1000;
    this.#timer = setInterval(() => {
      this.hasFired ||= performance.now() >= dueMs || (file !== undefined && existsSync(file));
    }, POLL_MS).unref();
  }

  /** Call it when the jobs have ended. After a failure the command does not run: a power cut would hide the report. */
  finish(hasFailed: boolean): void {
    const { "trigger-file": file, trigger } = this.#options;
    clearInterval(this.#timer);
    if (!this.hasFired) return;
    if (file !== undefined) rmSync(file, { force: true });
    if (
      !hasFailed &&
      trigger !== undefined &&
      spawnSync(trigger, { shell: true, stdio: ["ignore", 2, 2] }).status !== 0
    )
      throw new CommandError(EXIT.failed, "the command of --trigger has failed");
  }
}
