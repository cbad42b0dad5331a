/**
 * Turns the arguments of a command into its plan. A command is refused if it is unknown, not permitted, malformed or
 * too large, if it belongs to another node, or if the gate refuses it. The error texts are those of Redis.
 * Between MULTI and EXEC, commands are queued.
 */
import { type ErrorPlan, error, failure } from "../../redis/plans/data-plan.ts";
import type { ClientFacts } from "../state/client.ts";
import type { ServerLimits } from "../../redis/limits.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { ServerContext } from "../state/server-context.ts";
import { onAskedForMasters } from "../state/share-watch.ts";
import { permittedPlan, refusalByRules } from "./permissions.ts";
import { cString, wrongArity } from "../../redis/plans/arguments.ts";
import { type RoutedClient, Routing } from "./routing.ts";
import type { Command, CommandTable } from "../../redis/plans/command-table.ts";
import { firstKey, lastKey } from "../../redis/plans/key-places.ts";
import { change, type Handler, LOADING, NO_GROUPS, type Plan, usersUnknown } from "../calls/plan.ts";
import { planExec } from "./exec.ts";
import { failWatch, queue, runsInTransaction, type TransactionOwner } from "./transactions.ts";
import { MISSING_COMMANDS } from "../../redis/commands/missing-commands.ts";
import { isOpenQuestion, OF_SENTINEL_PORT } from "./sentinel.ts";
import type { RefusalReason } from "../state/command-gate.ts";
import { CUT_OFF } from "../../replica/loop/requests.ts";
import { HELD } from "../state/restore-hold.ts";
import { UNCONFIRMED } from "../state/users.ts";

const SHOWN_NAME = 128;
const SHOWN_ARGUMENTS = 128;

const GATE_ERRORS: Readonly<Record<RefusalReason, (context: ServerContext) => ErrorPlan>> = {
  unconfirmed: () => failure(`NOQUORUM ${UNCONFIRMED}`),
  "users unknown": usersUnknown,
  recovering: () => LOADING,
  "no groups": () => NO_GROUPS,
  "cut off": () => failure(`${CUT_OFF.code} ${CUT_OFF.message}`),
  restoring: () => failure(`LOADING ${HELD}`),
};
const NO_AUTH = error("NOAUTH Authentication required.");
/** Some clients take any answer to CLUSTER NODES as the sign of a cluster. */
const NO_CLUSTER = error("ERR This instance has cluster support disabled");
const ONLY_SENTINEL = error("ERR unknown command: this is the port for Sentinel clients; use the port that it names");

/** All that a subscribed RESP2 connection may send. It would mistake the replies to other commands for messages. */
const WHILE_SUBSCRIBED: ReadonlySet<string> = new Set([
  ...["subscribe", "psubscribe", "unsubscribe", "punsubscribe", "ssubscribe", "sunsubscribe", "ping", "quit", "reset"],
]);

export interface Sender extends TransactionOwner, Pick<RoutedClient, "isCommandAlone"> {
  /** The command of the latest plan. Null: it was refused or queued. */
  command: Command | null;
  lastCommand: string;
  knowsCluster: boolean;
  routedTick: number;
}

/** Commands that only cluster clients send. */
const OF_CLUSTER_CLIENTS: ReadonlySet<string> = new Set([
  ...["cluster|slots", "cluster|shards", "cluster|nodes", "readonly", "readwrite", "asking"],
]);

export class Dispatcher {
  readonly #context: ServerContext;
  readonly #commands: CommandTable<Handler>;
  readonly #routing: Routing;

  constructor(context: ServerContext, commands: CommandTable<Handler>) {
    this.#context = context;
    this.#commands = commands;
    this.#routing = new Routing(context);
  }

  /**
   * The plan of the command in `args`. `isSettled`: all earlier commands of the connection are answered. Returns null
   * if they are not, and the command has to wait for them, or if it waits at the gate. Then nothing has changed, and the caller has to pass the
   * command again later.
   */
  plan(session: Sender, args: Arguments, isSettled: boolean): Plan | null {
    const context = this.#context;
    session.command = null;
    const command = this.#commands.resolve(args);
    if (command === null) return refuse(session, null, this.#unknown(session, args));
    session.lastCommand = command.spec.name;
    const invalid = this.#invalid(session, args, command);
    if (invalid !== null) return refuse(session, command, invalid);
    const verdict = context.gate.judge(session, command, args, isSettled);
    if (verdict.action === "wait") return null;
    const refused =
      verdict.action === "refuse" ? GATE_ERRORS[verdict.reason](context) : this.#refusedKeys(session, args, command);
    if (refused !== null) return refuse(session, command, refused);
    const { spec } = command;
    if (spec.keys.length === 0 && OF_CLUSTER_CLIENTS.has(spec.name)) {
      session.knowsCluster ||= session.audience === "any";
      onAskedForMasters(context, session);
    }
    if (spec.isOrdered && !isSettled) return null;
    const { transaction } = session;
    if (transaction !== null) {
      if (spec.name === "exec") {
        session.command = command;
        return planExec(session, transaction, context);
      }
      if (!runsInTransaction(command)) return queue(session, transaction, command, args, context);
    }
    session.command = command;
    const plan = spec.handler?.(args, session, context) ?? wrongArity(spec.name);
    return permittedPlan(plan, session, command, args, context);
  }

  #invalid(client: Sender, args: Arguments, command: Command): ErrorPlan | null {
    const { limits } = this.#context;
    const { spec } = command;
    const isOpen = isOpenQuestion(client, spec.name, this.#context);
    if (command.needsUser && client.user === null && !isOpen) return NO_AUTH;
    // The rules are not known yet, and the gate lets no such command run.
    if (!this.#context.users.mayRunYet(client.user, command)) return null;
    if (args.oversized > 0) return tooLarge(args, client, limits);
    if (client.mode === "sentinel" && !OF_SENTINEL_PORT.has(spec.name.split("|")[0] ?? "")) return ONLY_SENTINEL;
    if (!command.takes(args.argc)) return wrongArity(spec.name);
    const database = client.transaction?.database ?? client.database;
    const denied = isOpen ? null : refusalByRules(client, command, args, database, this.#context);
    if (denied !== null) return denied;
    if (spec.group === "cluster" && client.mode === "standalone") return NO_CLUSTER;
    if (!client.resp3 && client.subscriptions > 0 && !WHILE_SUBSCRIBED.has(spec.name)) {
      const allowed = "only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
      return error(`ERR Can't execute '${spec.name.replace("|", " ")}': ${allowed}`);
    }
    return null;
  }

  #refusedKeys(client: Sender, args: Arguments, command: Command): ErrorPlan | null {
    const redirection = this.#routing.refusal(command, args, client);
    if (redirection === null) return refusedKey(args, command, this.#context.limits.maxKeyBytes);
    // Only a cluster client expects it.
    return client.knowsCluster ? redirection : failure(redirection.text);
  }

  #unknown(client: ClientFacts, args: Arguments): Plan {
    // A browser sends these words when a malicious web page makes it connect to this port.
    if (args.is(0, "post") || args.is(0, "host:")) return NOT_HTTP;
    // As Redis: an unauthenticated client does not learn which commands exist.
    if (client.user === null) return NO_AUTH;
    if (args.oversized > 0) return tooLarge(args, client, this.#context.limits);
    const container = this.#commands.find(args, 0);
    if (container !== null) return unknownSubcommand(container.spec.name, args.latin1(1));
    let shown = "";
    for (let index = 1; index < args.argc && shown.length < SHOWN_ARGUMENTS; index++) {
      shown += `'${cString(args.latin1(index)).slice(0, SHOWN_ARGUMENTS - shown.length)}' `;
    }
    const name = cString(args.latin1(0)).slice(0, SHOWN_NAME);
    const text = `ERR unknown command '${name}', with args beginning with: ${shown}`;
    return MISSING_COMMANDS.has(name.toLowerCase()) ? failure(text) : error(text);
  }
}

/** A refused command breaks the transaction that it was meant for; a refused EXEC ends it. */
function refuse(session: Sender, command: Command | null, refused: Plan): Plan {
  if (command !== null) command.rejected++;
  const { transaction } = session;
  if (transaction !== null) transaction.isBroken = true;
  else if (command?.spec.name === "watch" && refused.kind === "error" && refused.isFailure === true) failWatch(session);
  if (command?.spec.name !== "exec" || refused.kind !== "error") return refused;
  session.endTransaction();
  return error(`EXECABORT Transaction discarded because of: ${refused.text.replace(/^ERR /, "")}`);
}

function tooLarge({ oversized }: Arguments, { user }: ClientFacts, limits: ServerLimits): ErrorPlan {
  const limit =
    user === null
      ? `before AUTH, arguments may have ${limits.unauthenticatedParser.maxArgumentBytes}`
      : `values may have ${limits.maxValueBytes} by storage.maxValue, commands ${limits.parser.maxCommandBytes}`;
  return failure(`ERR argument or command of ${oversized} bytes is too large (${limit})`);
}

function refusedKey(args: Arguments, { spec: { keys } }: Command, maxKeyBytes: number): ErrorPlan | null {
  for (const places of keys) {
    const first = firstKey(places, args, 0);
    const last = lastKey(places, args, first);
    for (let index = first; index <= last; index += places.step) {
      const bytes = args.bytesOf(index);
      if (bytes > maxKeyBytes) return failure(`ERR key is too long (${bytes} bytes; the limit is ${maxKeyBytes})`);
    }
  }
  return null;
}

const NOT_HTTP = change((out, client) => {
  out.error("ERR Protocol error: this is not an HTTP port");
  client.quit();
});

function unknownSubcommand(container: string, word: string): ErrorPlan {
  const shown = cString(word).slice(0, 128);
  return error(`ERR unknown subcommand '${shown}'. Try ${container.toUpperCase()} HELP.`);
}
