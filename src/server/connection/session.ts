/** What the commands of a connection see and change: user, database, name and transaction. It knows no socket. */
import type { Key } from "../../base/key.ts";
import type { CommandOrderName } from "../../config/server-config.ts";
import { orderOf } from "../../redis/access/rules.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Audience } from "../../services/notifications/subscriptions.ts";
import { Transaction } from "../commands/transactions.ts";
import type { RedisMode, ReplyMode, Watch } from "../state/client.ts";
import type { ServerContext } from "../state/server-context.ts";
import type { Tracker } from "../state/tracker.ts";
import type { User } from "../state/users.ts";
import { WrittenKeys } from "../state/written-keys.ts";

export class Session {
  readonly entrance = "redis";
  readonly isPeer = false;
  readonly id: number;
  readonly audience: Audience;
  readonly mode: RedisMode;
  readonly connectedTick: number;
  readonly writtenKeys: WrittenKeys;
  resp3 = false;
  replyMode: ReplyMode = "on";
  chosenOrder: CommandOrderName | null = null;
  name = "";
  libName = "";
  libVersion = "";
  lastCommand = "NULL";
  database = 0;
  user: User | null;
  watch: Watch | null = null;
  transaction: Transaction | null = null;
  command: Command | null = null;
  knowsCluster: boolean;
  routedTick: number;
  tracker: Tracker | null = null;
  readonly #serverOrder: CommandOrderName;
  readonly #context: ServerContext;

  constructor(id: number, audience: Audience, port: number | undefined, context: ServerContext) {
    const { mode = "cluster", standalonePort } = context.config;
    const usual = port !== undefined && port === standalonePort ? "standalone" : mode;
    this.id = id;
    this.audience = audience;
    this.mode = audience === "cluster" || audience === "sentinel" ? audience : usual;
    this.knowsCluster = audience === "cluster";
    this.connectedTick = this.routedTick = context.clock.tick();
    this.writtenKeys = new WrittenKeys(this.connectedTick);
    this.user = context.users.initial;
    this.#serverOrder = context.settings.parameters["command-order"];
    this.#context = context;
  }

  get ageMs(): number {
    return this.#context.clock.tick() - this.connectedTick;
  }

  get queued(): Transaction["queued"] {
    return this.transaction?.queued ?? [];
  }

  get queuedCommands(): number | null {
    return this.transaction?.queued.length ?? null;
  }

  get order(): CommandOrderName {
    return this.chosenOrder ?? orderOf(this.user?.rules) ?? this.#serverOrder;
  }

  get visibleKeys(): readonly string[] | undefined {
    return this.user === null ? [] : this.user.rights.visibleKeys(this.database);
  }

  mayRead(key: Key): boolean {
    return this.user?.rights.mayRead(key) === true;
  }

  beginTransaction(): void {
    this.transaction = new Transaction(this.database);
  }

  endTransaction(): void {
    this.transaction?.release(this.#context);
    this.transaction = null;
    this.watch = null;
  }
}
