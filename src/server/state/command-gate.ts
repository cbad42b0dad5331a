/**
 * Decides whether the state of the server lets a valid command run now, for all entrances. It keeps the Redis connections that
 * wait. A command whose client leaves while it waits never runs. The other entrances refuse where these wait (access/request-client.ts).
 *
 * | reason        | action | while                                                           |
 * |---------------|--------|-----------------------------------------------------------------|
 * | starting      | wait   | the node starts, for the time of one request of each connection |
 * | handover      | wait   | Sentinel clients are sent to another node                       |
 * | stopping      | wait   | the node stops, and the client might not await the reply        |
 * | asking        | wait   | the node asks whether the user has changed, or a restore begun  |
 * | unconfirmed   | refuse | it has got no answer                                            |
 * | users unknown | refuse | the stored users might forbid the command                       |
 * | recovering    | refuse | the node reads its disk                                         |
 * | no groups     | refuse | a node that has joined lacks the cluster map                    |
 * | cut off       | refuse | no group tells the node whether a restore has begun             |
 * | restoring     | refuse | clients are kept out for a restore                              |
 * | paused        | wait   | CLIENT PAUSE applies                                            |
 */
import type { Clock } from "../../base/clock.ts";
import type { ServerConfig } from "../../config/index.ts";
import type { KeyService } from "../../replica/service.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { AnyClientFacts, Client, ClientFacts } from "./client.ts";
import type { KnownMap } from "../../node/index.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { RestoreHold } from "./restore-hold.ts";
import type { ClientPause, QueuedCommands } from "./client-pause.ts";
import type { Users } from "./users.ts";

const START_CHECK_MS = 10;
/** A shared connection always has a command under way. After this time of a handover, its new ones wait nevertheless. */
const SHARED_MS = 50;

export type WaitReason = "starting" | "handover" | "stopping" | "asking" | "paused";
export type RefusalReason = "unconfirmed" | "users unknown" | "recovering" | "no groups" | "cut off" | "restoring";
/** The reasons that hold at each entrance. */
export type Obstacle = RefusalReason | "asking" | "paused";
export type Verdict =
  | { readonly action: "run" }
  | { readonly action: "wait"; readonly reason: WaitReason }
  | { readonly action: "refuse"; readonly reason: RefusalReason };

const RUN: Verdict = { action: "run" };

type Asker = Pick<AnyClientFacts, "entrance" | "user" | "name">;

interface Caller extends Client {
  readonly transaction: QueuedCommands | null;
}

interface Server {
  readonly layout: KnownMap;
  readonly restoreHold: RestoreHold;
  readonly clock: Clock;
  readonly config: ServerConfig;
  readonly service: KeyService | null;
  readonly pause: ClientPause;
  readonly users: Users;
}

export class CommandGate {
  readonly #waiting = new Set<Client>();
  readonly #server: Server;
  #isStarting = false;
  #isStopping = false;
  /** When the present handover began. 0: there is none. */
  #handoverTick = 0;
  /** When the first command of a connection began to wait for the start. */
  readonly #sinceTicks = new WeakMap<ClientFacts, number>();

  constructor(server: Server) {
    this.#server = server;
  }

  /** The connections whose next command waits here. */
  get waiting(): ReadonlySet<Client> {
    return this.#waiting;
  }

  /** `isSettled`: the connection has no command under way. After "wait", the gate wakes it to ask again. */
  judge(client: Caller, command: Command, args: Arguments, isSettled: boolean): Verdict {
    const delay =
      this.#isStarting || this.#isStopping || this.#handoverTick > 0 ? this.#delay(client, command, isSettled) : null;
    if (delay !== null) return this.#wait(client, delay);
    // A transaction can select another database.
    const database = client.queuedCommands === null ? client.database : null;
    const reason = this.obstacle(client, command, args, database, client.transaction);
    if (reason === null) return RUN;
    return reason === "asking" || reason === "paused" ? this.#wait(client, reason) : { action: "refuse", reason };
  }

  /** `database` is null if it is not certain. */
  obstacle(
    client: Asker,
    command: Command,
    args: Arguments,
    database: number | null,
    transaction: QueuedCommands | null,
  ): Obstacle | null {
    const { users, pause } = this.#server;
    const doubt = command.needsUser ? users.doubtAbout(client.user) : null;
    if (doubt !== null) return doubt === "asking" ? doubt : "unconfirmed";
    if (!users.mayRunYet(client.user, command)) return "users unknown";
    // A call of the library meets the start and the hold of a restore later, where its exact keys are known.
    const refusal = client.entrance === "library" ? null : this.#refusal(client, command, args, database);
    return refusal ?? (pause.delays(command, args, transaction) ? "paused" : null);
  }

  /** True if `obstacle` is null for each call of this client of the library. */
  isOpenTo({ user }: Asker): boolean {
    const { users, pause } = this.#server;
    return pause.mode === null && users.doubtAbout(user) === null && users.knowsRulesOf(user);
  }

  #wait(client: Client, reason: WaitReason): Verdict {
    this.#waiting.add(client);
    return { action: "wait", reason };
  }

  #refusal(client: Asker, command: Command, args: Arguments, database: number | null): Obstacle | null {
    const { service, layout, restoreHold } = this.#server;
    if (command.runsDuringRecovery) return null;
    if (service === null) return "recovering";
    if (layout.groups.length === 0) return "no groups";
    const doubt = restoreHold.doubtAbout(command, client.name);
    if (doubt !== null) return doubt;
    return restoreHold.refuses(command, args, client.name, database) ? "restoring" : null;
  }

  /** True if the connection has waited. */
  forget(client: Client): boolean {
    return this.#waiting.delete(client);
  }

  /** Each connection tries its command again. */
  wakeAll(): void {
    for (const client of this.#waiting) client.wake();
    this.#waiting.clear();
  }

  close(): void {
    for (const client of this.#waiting) client.destroy();
  }

  /** Until the node serves or `endStart` is called, each connection waits for the time of one request before it is refused. */
  beginStart(): void {
    this.#isStarting = true;
    this.#checkStart();
  }

  endStart(): void {
    this.#isStarting = false;
    this.wakeAll();
  }

  #checkStart(): void {
    if (!this.#isStarting) return;
    const { clock, service } = this.#server;
    if (service?.isJoined === true) this.endStart();
    else {
      this.wakeAll();
      clock.after(START_CHECK_MS, () => this.#checkStart());
    }
  }

  #delay(client: ClientFacts, command: Command, isSettled: boolean): WaitReason | null {
    const { spec } = command;
    const runsDuringRecovery = command.runsDuringRecovery && this.#server.users.mayRunYet(client.user, command);
    if (client.user === null) return null;
    // PING is how tools ask whether the start is over.
    if (spec.name === "ping" || (runsDuringRecovery && spec.name !== "select" && spec.name !== "publish")) return null;
    const { clock, config, service } = this.#server;
    // The node reports that it is ready before the next check notices that.
    if (!this.#isStarting || service?.isJoined === true) return this.#delayOfRequest(client, isSettled);
    const sinceTick = this.#sinceTicks.getOrInsertComputed(client, () => clock.tick());
    return clock.tick() < sinceTick + config.timeouts.requestMs ? "starting" : null;
  }

  /** A pipeline or transaction that has begun runs to its end, because clients repeat only whole ones. */
  #delayOfRequest(client: ClientFacts, isSettled: boolean): WaitReason | null {
    if (client.isInPipeline || client.queuedCommands !== null || client.watch !== null) return null;
    // Such a client never shares a connection, so this is the rest of a pipeline.
    if (!isSettled && dropsCommands(client)) return null;
    if (this.#isStopping && dropsCommands(client)) return "stopping";
    if (this.#handoverTick === 0) return null;
    return isSettled || this.#server.clock.tick() >= this.#handoverTick + SHARED_MS ? "handover" : null;
  }

  beginHandover(): void {
    this.#handoverTick = this.#server.clock.tick();
  }

  endHandover(): void {
    this.#handoverTick = 0;
    this.wakeAll();
  }

  beginStop(): void {
    this.#isStopping = true;
  }
}

/** go-redis closes all its connections whenever one of its callers learns of another master, and repeats their commands. */
export function dropsCommands({ libName, knowsCluster }: ClientFacts): boolean {
  return libName.startsWith("go-redis") && !knowsCluster;
}
