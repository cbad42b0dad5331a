/** CLIENT PAUSE: until when the nodes of the cluster begin no writes, or no commands at all. */
import { z } from "zod";
import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type SettingHost, SharedSetting } from "../../services/common/shared-setting.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ScriptThread } from "../../redis/scripts/script-thread.ts";
import { readShebang } from "../../redis/scripts/shebang.ts";

/** The time of the cluster can jump, and a timer has a longest delay. */
const MAX_SLEEP_MS = 1000;

/** The ends, in the time of the cluster. */
const endsShape = z.object({ write: z.number(), all: z.number() });
type Ends = z.infer<typeof endsShape>;
const NONE: Ends = { write: 0, all: 0 };

/** The commands between MULTI and EXEC. */
export interface QueuedCommands {
  readonly queued: readonly { readonly command: Command; readonly args: Arguments }[];
}

interface Server {
  readonly scripts: ScriptThread;
  readonly clock: Clock;
  now(): { readonly wallMs: number };
}

export class ClientPause {
  mode: keyof Ends | null = null;
  readonly #onChange: () => void;
  readonly #server: Server;
  #setting: SharedSetting<Ends> | null = null;
  #ends = NONE;
  #timer: TimerHandle | null = null;

  constructor(server: Server, onChange: () => void) {
    this.#onChange = onChange;
    this.#server = server;
  }

  open(host: SettingHost): Promise<void> {
    this.#setting = new SharedSetting("pause", endsShape, host, (ends) => this.#apply(ends));
    return this.#setting.open();
  }

  close(): void {
    this.#setting?.close();
    this.#timer?.cancel();
  }

  /** Logins and the commands of operators always run, because a pause outlasts a restart. */
  delays(command: Command, args: Arguments, transaction: QueuedCommands | null): boolean {
    if (this.mode === null || !command.needsUser || command.role === "admin") return false;
    if (this.mode === "all") return true;
    if (transaction === null) return mayWrite(command, args, this.#server);
    return (
      command.spec.name === "exec" && transaction.queued.some((one) => mayWrite(one.command, one.args, this.#server))
    );
  }

  /** A pause is never shortened by another one. Resolves with null or an error, as does `end`. */
  begin(mode: keyof Ends, durationMs: number): Promise<string | null> {
    const endMs = this.#server.now().wallMs + durationMs;
    return this.#change((ends = NONE) => ({ ...ends, [mode]: Math.max(ends[mode], endMs) }));
  }

  end(): Promise<string | null> {
    return this.#change(() => NONE);
  }

  /** This node does not wait for the others, because a transaction cannot. */
  async #change(change: (ends: Ends | undefined) => Ends): Promise<string | null> {
    assert(this.#setting !== null, "only an open node is paused");
    const [before, after] = [this.#ends, change(this.#ends)];
    this.#apply(after);
    const problem = await this.#setting.update(change);
    if (problem !== null && this.#ends === after) this.#apply(before);
    return problem;
  }

  #apply(ends: Ends): void {
    const nowMs = this.#server.now().wallMs;
    const before = this.mode;
    this.#ends = ends;
    this.mode = nowMs < ends.all ? "all" : nowMs < ends.write ? "write" : null;
    this.#timer?.cancel();
    if (this.mode !== null) {
      const sleepMs = Math.min(Math.ceil(ends[this.mode] - nowMs), MAX_SLEEP_MS);
      this.#timer = this.#server.clock.after(sleepMs, () => this.#apply(ends));
    }
    if (this.mode !== before) this.#onChange();
  }
}

function mayWrite({ role, spec }: Command, args: Arguments, { scripts }: Server): boolean {
  if (spec.name === "pfcount") return true; // as in Redis, where it stores the count
  if (spec.group !== "scripting" || spec.keys.length === 0 || spec.flags.includes("readonly")) return role === "write";
  const text = spec.name === "eval" ? args.bytes(1) : scripts.cache.find(args.latin1(1).toLowerCase())?.text;
  return spec.name === "fcall" || text === undefined || !readShebang(text).isReadOnly;
}
