/**
 * What the commands of a script did, for INFO and MONITOR. The trace travels with the reply, so a script that runs
 * several times counts once.
 */
import { monitorText } from "../commands/monitor-line.js";
import { errorCode } from "../resp/reply-writer.js";
import type { Arguments } from "../resp/stored-arguments.js";
import type { CommandCounts, ScriptTrace } from "./protocol.js";

/** MONITOR misses further commands of the script. */
const MAX_SHOWN = 1000;

export class TraceRecorder {
  readonly #commands: CommandCounts[] = [];
  readonly #errors: Record<string, number> = {};
  readonly #shown: string[] = [];
  readonly #isMonitored: boolean;

  constructor({ isMonitored }: { readonly isMonitored: boolean }) {
    this.#isMonitored = isMonitored;
  }

  /** `error`: the reply, if it is an error. */
  onCalled(name: string, args: Arguments, error: string | null): void {
    const counts = this.#countsOf(name);
    counts.calls++;
    if (this.#isMonitored && this.#shown.length < MAX_SHOWN) this.#shown.push(monitorText(args));
    if (error === null) return;
    counts.failed++;
    this.#count(error);
  }

  /** `name`: null for an unknown command. */
  onRejected(name: string | null, error: string): void {
    if (name !== null) this.#countsOf(name).rejected++;
    this.#count(error);
  }

  /** The error of a command has become the reply of the script, and counts only as that. */
  onPassedOn(error: string): void {
    const code = errorCode(error);
    if (Object.hasOwn(this.#errors, code)) this.#count(error, -1);
  }

  result(): ScriptTrace {
    return { commands: this.#commands, errors: this.#errors, shown: this.#shown };
  }

  #count(error: string, by = 1): void {
    const code = errorCode(error);
    this.#errors[code] = (this.#errors[code] ?? 0) + by;
  }

  #countsOf(name: string): CommandCounts {
    for (const counts of this.#commands) if (counts.name === name) return counts;
    const counts = { name, calls: 0, rejected: 0, failed: 0 };
    this.#commands.push(counts);
    return counts;
  }
}
