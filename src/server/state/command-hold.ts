/**
 * Lets commands wait before they begin: while the node starts, and for a moment around an announcement. They wait where
 * those of CLIENT PAUSE do, so a command whose client leaves meanwhile never runs.
 */
import type { Clock } from "../../base/clock.js";
import type { ServerConfig } from "../../config/index.js";
import type { KeyService } from "../../replica/service.js";
import type { Command } from "../../redis/plans/command-table.js";
import type { ClientFacts } from "./client.js";
import type { ClientPause } from "./client-pause.js";
import type { Users } from "./users.js";

const START_CHECK_MS = 10;
const SETTLE_CHECK_MS = 1;
/** An announcement waits at most this long for the commands under way. */
const SETTLE_MS = 100;
/** The time in which clients follow an announcement. */
const FOLLOW_MS = 20;

interface Server {
  readonly clock: Clock;
  readonly config: ServerConfig;
  readonly service: KeyService | null;
  readonly clients: ReadonlySet<ClientFacts>;
  readonly pause: ClientPause;
  readonly users: Users;
}

export class CommandHold {
  /** False: no command waits here. */
  isActive = false;
  readonly #server: Server;
  #isStarting = false;
  #announcements = 0;
  /** When the first command of a connection began to wait for the start. */
  readonly #sinceTicks = new WeakMap<ClientFacts, number>();

  constructor(server: Server) {
    this.#server = server;
  }

  /** Until the node serves or `endStart` is called, each connection waits for the time of one request before it is refused. */
  beginStart(): void {
    this.isActive = this.#isStarting = true;
    this.#checkStart();
  }

  endStart(): void {
    this.#isStarting = false;
    this.#release();
  }

  #checkStart(): void {
    if (!this.#isStarting) return;
    const { clock, service } = this.#server;
    if (service?.isJoined === true) this.endStart();
    else {
      this.#release();
      clock.after(START_CHECK_MS, () => this.#checkStart());
    }
  }

  /** `isSettled`: the connection has no command under way. */
  holds(client: ClientFacts, command: Command, isSettled: boolean): boolean {
    const { spec } = command;
    const runsDuringRecovery = command.runsDuringRecovery && this.#server.users.mayRunYet(client.user, command);
    if (client.user === null) return false;
    // PING is how tools ask whether the start is over.
    if (spec.name === "ping" || (runsDuringRecovery && spec.name !== "select" && spec.name !== "publish")) return false;
    const { clock, config, service } = this.#server;
    // The node reports that it is ready before the next check notices that.
    if (!this.#isStarting || service?.isJoined === true)
      return this.#announcements > 0 && isSettled && client.queuedCommands === null && client.watch === null;
    const sinceTick = this.#sinceTicks.get(client) ?? clock.tick();
    this.#sinceTicks.set(client, sinceTick);
    return clock.tick() < sinceTick + config.timeouts.requestMs;
  }

  /** Calls `announce` when no command is under way. Resolves when commands begin again. */
  async around(announce: () => void): Promise<void> {
    const { clock, clients } = this.#server;
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => clock.after(ms, resolve));
    this.isActive = true;
    this.#announcements++;
    const endTick = clock.tick() + SETTLE_MS;
    while (clock.tick() < endTick && [...clients].some((client) => client.pendingReplies > 0 && !client.isBlocked))
      await sleep(SETTLE_CHECK_MS);
    announce();
    await sleep(FOLLOW_MS);
    this.#announcements--;
    this.#release();
  }

  #release(): void {
    this.isActive = this.#isStarting || this.#announcements > 0;
    this.#server.pause.wakeAll();
  }
}
