/**
 * Records what a script does for INFO, MONITOR, the log and subscribers. The trace travels with the reply, so a script that
 * runs several times has these effects once.
 */
import type { CommandCounts, ScriptCall, ScriptLine, ScriptMessage, ScriptTrace } from "../calls/script-call.ts";
import { monitorText } from "../plans/monitor-line.ts";
import { errorCode } from "../resp/reply-writer.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import type { Denial } from "../access/rights.ts";
import type { Key } from "../../base/key.ts";

/** MONITOR misses further commands of the script. */
const MAX_SHOWN = 1000;
/** ACL LOG misses further refusals. */
const MAX_DENIALS = 16;

const [CALLS, REJECTED, FAILED] = [1, 2, 3] as const;

export class TraceRecorder {
  readonly messages: ScriptMessage[] = [];
  readonly lines: ScriptLine[] = [];
  readonly read: Set<Key> | undefined;
  readonly #commands: CommandCounts[] = [];
  readonly #errors: Record<string, number> = {};
  readonly #shown: [number, string][] = [];
  readonly #call: ScriptCall;
  #denials: Denial[] | undefined;

  constructor(call: ScriptCall) {
    this.#call = call;
    this.read = call.isTracked === true ? new Set() : undefined;
  }

  /** `error`: the reply, if it is an error. */
  onCalled(name: string, args: Arguments, database: number, error: string | null): void {
    const counts = this.#countsOf(name);
    counts[CALLS]++;
    if (this.#call.isMonitored && this.#shown.length < MAX_SHOWN) this.#shown.push([database, monitorText(args)]);
    if (error === null) return;
    counts[FAILED]++;
    this.#count(error);
  }

  /** `name`: null for an unknown command. */
  onRejected(name: string | null, error: string): void {
    if (name !== null) this.#countsOf(name)[REJECTED]++;
    this.#count(error);
  }

  onDenied(denial: Denial): void {
    this.#denials ??= [];
    if (this.#denials.length < MAX_DENIALS) this.#denials.push(denial);
  }

  /** The error of a command has become the reply of the script, and counts only as that. */
  onPassedOn(error: string): void {
    const code = errorCode(error);
    if (Object.hasOwn(this.#errors, code)) this.#count(error, -1);
  }

  result(end: ScriptTrace["end"]): ScriptTrace {
    const { messages, lines } = this;
    return {
      sha: this.#call.sha,
      end,
      messages,
      lines,
      commands: this.#commands,
      errors: this.#errors,
      shown: this.#shown,
      read: this.read && [...this.read],
      denials: this.#denials,
    };
  }

  #count(error: string, by = 1): void {
    const code = errorCode(error);
    this.#errors[code] = (this.#errors[code] ?? 0) + by;
  }

  #countsOf(name: string): CommandCounts {
    for (const counts of this.#commands) if (counts[0] === name) return counts;
    const counts: CommandCounts = [name, 0, 0, 0];
    this.#commands.push(counts);
    return counts;
  }
}
