/** CLIENT PAUSE: until when the nodes of the cluster begin no writes, or no commands at all. */
import { z } from "zod";
import { assert } from "../../base/assert.js";
import type { Clock, TimerHandle } from "../../base/clock.js";
import { type SettingHost, SharedSetting } from "../../services/common/shared-setting.js";
import type { Client } from "./client.js";

/** The time of the cluster can jump, and a timer has a longest delay. */
const MAX_SLEEP_MS = 1000;

/** The ends, in the time of the cluster. */
const endsShape = z.object({ write: z.number(), all: z.number() });
type Ends = z.infer<typeof endsShape>;
const NONE: Ends = { write: 0, all: 0 };

interface Server {
  readonly clock: Clock;
  now(): { readonly wallMs: number };
}

export class ClientPause {
  mode: keyof Ends | null = null;
  /** The connections whose next command waits. */
  readonly held = new Set<Client>();
  readonly #server: Server;
  #setting: SharedSetting<Ends> | null = null;
  #ends = NONE;
  #timer: TimerHandle | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  open(host: SettingHost): Promise<void> {
    this.#setting = new SharedSetting("pause", endsShape, host, (ends) => this.#apply(ends));
    return this.#setting.open();
  }

  close(): void {
    this.#setting?.close();
    this.#timer?.cancel();
    for (const client of this.held) client.destroy();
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
    if (this.mode !== before) this.wakeAll();
  }

  /** Each connection tries its command again. */
  wakeAll(): void {
    for (const client of this.held) client.wake();
    this.held.clear();
  }
}
