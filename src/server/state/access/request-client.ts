/**
 * A connection of HTTP or of the library, as the list of clients and the gate see it. Its requests are no Redis commands, so each
 * is judged as the commands that do the same.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import type { Denial } from "../../../redis/access/rights.ts";
import type { Command } from "../../../redis/plans/command-table.ts";
import { TextArguments } from "../../../redis/resp/stored-arguments.ts";
import { CUT_OFF } from "../../../replica/loop/requests.ts";
import type { ClientLine } from "../../../services/hosted-node.ts";
import type { AnyClient } from "../client.ts";
import type { Obstacle } from "../command-gate.ts";
import { showRequest } from "../monitors.ts";
import type { ServerContext } from "../server-context.ts";
import type { Login, User } from "../users.ts";
import { type AccessRefusal, NOT_CONFIRMED, RECOVERING, RESTORING } from "./logins.ts";

const REFUSALS: Readonly<Record<Obstacle, AccessRefusal>> = {
  asking: NOT_CONFIRMED,
  unconfirmed: NOT_CONFIRMED,
  "users unknown": RECOVERING,
  recovering: RECOVERING,
  "no groups": { code: "LOADING", message: "the node has not got the map of its cluster yet; try again later" },
  "cut off": { code: "NOQUORUM", message: CUT_OFF.message },
  restoring: RESTORING,
  paused: { code: "BUSY", message: "an operator has paused the clients (CLIENT PAUSE); try again later" },
};
const DISMISSED: AccessRefusal = { code: "FAILED", message: "the node closes this connection; log in again" };

export class RequestClient implements AnyClient {
  readonly entrance: "http" | "library";
  readonly id: number;
  readonly name = "";
  readonly libName: string;
  readonly libVersion = "";
  readonly database = 0;
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly connectedTick: number;
  isPeer = false;
  /** The latest one. Each request of HTTP has its own. */
  login: Login | null = null;
  isDismissed = false;
  readonly #server: ServerContext;
  readonly #line: ClientLine;
  #lastRequest: string | null = null;
  #requestTick: number;

  constructor(entrance: RequestClient["entrance"], line: ClientLine, server: ServerContext) {
    this.entrance = entrance;
    this.id = server.clients.newId();
    this.libName = entrance === "http" ? "http" : "plogdb";
    this.remoteAddress = line.remoteAddress;
    this.localAddress = line.localAddress;
    this.connectedTick = this.#requestTick = server.clock.tick();
    this.#server = server;
    this.#line = line;
  }

  get user(): User | null {
    return this.login?.user ?? null;
  }

  get lastCommand(): string {
    return this.#lastRequest === null ? "NULL" : `${this.libName}.${this.#lastRequest}`;
  }

  get ageMs(): number {
    return this.#server.clock.tick() - this.connectedTick;
  }

  get idleMs(): number {
    return this.#server.clock.tick() - this.#requestTick;
  }

  noteUse(request: string): void {
    this.#lastRequest = request;
    this.#requestTick = this.#server.clock.tick();
  }

  /** Counts a request that has passed the gate, and shows it to the monitors. */
  count(name: string, keys: () => readonly Key[]): void {
    const server = this.#server;
    this.noteUse(name);
    server.counters.commands++;
    if (server.monitors.size > 0) showRequest(this, keys(), server);
  }

  /** Why this Redis command may not run now under the login, or null. The login is null only for a peer. */
  refusal(login: Login | null, words: readonly string[], database = 0): AccessRefusal | null {
    const { users, gate } = this.#server;
    if (login !== null && !users.isValid(login) && !this.isDismissed)
      return { code: "WRONGPASS", message: "the user was removed or replaced" };
    if (this.isDismissed) return DISMISSED;
    const [command, args] = this.#resolve(words);
    const user = login?.user ?? null;
    const areRulesCertain = users.doubtAbout(user) === null && users.mayRunYet(user, command);
    const denied = areRulesCertain ? this.#denied(user, user?.rights.denial(command.rule, args, database)) : null;
    if (denied !== null) return denied;
    const obstacle = gate.obstacle({ entrance: this.entrance, name: this.name, user }, command, args, database, null);
    return obstacle === null ? null : REFUSALS[obstacle];
  }

  /** Like `refusal`, but it asks only the rules of the user. With "prefix", the key stands for all that begin with it. */
  denial(words: readonly string[], reach: "key" | "prefix"): AccessRefusal | null {
    const [command, args] = this.#resolve(words);
    const rights = reach === "key" ? this.user?.rights : this.user?.rights.ofPrefixes;
    return this.#denied(this.user, rights?.denial(command.rule, args, 0));
  }

  #resolve(words: readonly string[]): readonly [Command, TextArguments] {
    const args = new TextArguments(words);
    const command = this.#server.commands.resolve(args);
    assert(command !== null, "a request names a command that exists");
    return [command, args];
  }

  #denied(user: User | null, denial: Denial | null = null): AccessRefusal | null {
    if (user === null || denial === null) return null;
    this.#server.refusedClients.onDenial(denial, user.name, this, this.entrance === "http" ? "http" : "toplevel");
    return { code: "NOPERM", message: user.rights.explain(denial, "brief") };
  }

  onUsersChanged(): void {
    this.#line.onRightsChanged();
  }

  onUsersDoubt(): void {
    this.#line.onRightsChanged();
  }

  dismiss(): void {
    if (this.isDismissed) return;
    this.isDismissed = true;
    this.#server.clients.delete(this);
    this.#line.dismiss();
  }

  destroy(): void {
    this.isDismissed = true;
    this.#server.clients.delete(this);
    this.#line.destroy();
  }
}
