/** Counts and logs the clients that fail at TLS, at their login, at their rules or at reading. A flood of them must not fill the log. */
import type { Logger } from "pino";
import type { Clock } from "../../base/clock.ts";
import type { Users } from "./users.ts";
import type { Denial } from "../../redis/access/rights.ts";
import type { AccessEvent, AccessLog } from "./access-log.ts";
import type { AnyClientFacts, ClientFacts } from "./client.ts";
import { describeClient } from "./client-lines.ts";
import type { Settings } from "./settings.ts";

const QUIET_MS = 10_000;

const DENIED = {
  command: "deniedCommands",
  key: "deniedKeys",
  database: "deniedKeys",
  channel: "deniedChannels",
} as const;

type Counter = "failedLogins" | "failedHandshakes" | "outputOverruns" | "timedOut" | (typeof DENIED)[Denial["reason"]];

interface Server {
  readonly clock: Clock;
  readonly counters: Record<Counter, number>;
  readonly users: Users;
  readonly accessLog: AccessLog;
  readonly settings: Settings;
}

export class RefusedClients {
  readonly #server: Server;
  readonly #dueMs: Partial<Record<Counter, number>> = {};
  log: Logger | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  /** An unknown name is not shown, because it can be a password in the wrong place. */
  onLogin(name: string, from: AnyClientFacts): void {
    const known = this.#server.users.find(name)?.name;
    const context = from.entrance === "http" ? "http" : "toplevel";
    this.#record({ reason: "auth", context, object: "AUTH", username: known ?? "(unknown)" }, from);
    this.#note("failedLogins", from.remoteAddress, `a login as ${known ?? "an unknown user"} has failed`);
  }

  /** Names of keys can be secrets, so only ACL LOG has them. */
  onDenial({ reason, object }: Denial, username: string, from: AnyClientFacts, context: AccessEvent["context"]): void {
    this.#record({ reason, context, object, username }, from);
    const what = reason === "command" ? `the command ${object}` : `a ${reason}`;
    this.#note(DENIED[reason], from.remoteAddress, `the rules of user ${username} have refused ${what}; see ACL LOG`);
  }

  #record(event: Omit<AccessEvent, "client">, from: AnyClientFacts): void {
    const { accessLog, clock, settings } = this.#server;
    const client = describeClient(from).trimEnd();
    accessLog.add({ ...event, client }, Math.floor(clock.wallMs()), settings.parameters["acllog-max-len"]);
  }

  onOverrun({ remoteAddress }: ClientFacts, limitBytes: number): void {
    const reason = `its unread replies and messages exceed limits.maxOutput (${limitBytes} bytes)`;
    this.#note(
      "outputOverruns",
      remoteAddress,
      `a connection was closed: ${reason}; send shorter pipelines, or raise that limit`,
    );
  }

  onStalled({ remoteAddress }: ClientFacts, limitMs: number): void {
    this.#note(
      "timedOut",
      remoteAddress,
      `a connection was closed: its client has read no output for ${limitMs / 1000} s`,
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
    const isDue = nowMs >= (this.#dueMs[counter] ?? 0);
    if (isDue) this.#dueMs[counter] = nowMs + QUIET_MS;
    this.log?.[isDue ? "warn" : "debug"]({ client, total }, text);
  }
}
