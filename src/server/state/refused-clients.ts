/** Counts and logs the clients that fail at TLS or at their login. A flood of them must not fill the log. */
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.js";
import type { Users } from "./users.js";

const QUIET_MS = 10_000;

type Counter = "failedLogins" | "failedHandshakes";

interface Server {
  readonly clock: Clock;
  readonly counters: Record<Counter, number>;
  readonly users: Users;
}

export class RefusedClients {
  readonly #server: Server;
  readonly #dueMs: Record<Counter, number> = { failedLogins: 0, failedHandshakes: 0 };
  log: Logger | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  /** An unknown name is not shown, because it can be a password in the wrong place. */
  onLogin(name: string, client: string | undefined): void {
    this.#note(
      "failedLogins",
      client,
      `a login as ${this.#server.users.has(name) ? name : "an unknown user"} has failed`,
    );
  }

  onHandshake(error: NodeJS.ErrnoException, client: string | undefined): void {
    const text = `a TLS handshake with a client failed: ${error.code ?? error.message}`;
    // Health checks connect and leave, which is worth no warning.
    if (error.code === "ECONNRESET") this.log?.debug({ client, total: ++this.#server.counters.failedHandshakes }, text);
    else this.#note("failedHandshakes", client, `${text}; this port needs TLS 1.3`);
  }

  #note(counter: Counter, client: string | undefined, text: string): void {
    const [total, nowMs] = [++this.#server.counters[counter], this.#server.clock.microseconds() / 1000];
    const isDue = nowMs >= this.#dueMs[counter];
    if (isDue) this.#dueMs[counter] = nowMs + QUIET_MS;
    this.log?.[isDue ? "warn" : "debug"]({ client, total }, text);
  }
}
