/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH. MULTI queues commands; EXEC plans all of them and turns the plans into one
 * operation, so every command means the same inside a transaction and outside. All keys must be one key, because only
 * one key's log can change atomically.
 */
import type { Key } from "../../base/key.js";
import { type Condition, MAX_STEPS, type Step, type WriteOutcome } from "../../values/operation.js";
import { readStepAnswers, type StepAnswer } from "../../values/steps.js";
import type { Client } from "../connection/client.js";
import type { ReplyWriter } from "../resp/reply-writer.js";
import { type Arguments, StoredArguments } from "../resp/stored-arguments.js";
import type { ServerContext } from "../server-context.js";
import { keyAt, keysFrom, selectedDatabase } from "./arguments.js";
import { coversCluster } from "./cluster-scan.js";
import { entries, flags, keysAt, ORDERED } from "./command-entry.js";
import type { Command } from "./command-table.js";
import { showMonitors } from "./diagnostics.js";
import { answerNow, change, type ErrorPlan, error, type Handler, type Plan, read, reply } from "./plan.js";
import { renderSteps, stepsOf } from "./plan-steps.js";
import { refusal, writeFailure, writeRefused } from "./replies.js";

/** The error if a transaction, or its WATCH, names a second key. */
const CROSSKEY = error(
  "CROSSKEY a transaction can change one key only, and this is another one. Nothing is applied. " +
    "Send the commands without MULTI (a pipeline takes as few round trips), or use MSET, MGET or DEL",
);
const NOT_ALLOWED = error("ERR Command not allowed inside a transaction");
const BROKEN = error("EXECABORT Transaction discarded because of previous errors.");
/** Many clients show only the error of EXEC, so it repeats the reason. */
const BROKEN_BY_CROSSKEY = error(`EXECABORT Transaction discarded because of: ${CROSSKEY.text}`);
const QUEUED = reply((out) => out.simple("QUEUED"));
const NOT_EXECUTED = reply((out) => out.nullArray());

/** Memory of a queued argument besides its bytes. */
const ARGUMENT_BYTES = 64;

interface Queued {
  readonly command: Command<Handler>;
  readonly args: Arguments;
  /** The database of the command. An earlier SELECT of the transaction can have changed it. */
  readonly database: number;
}

/** The commands that a connection has queued since MULTI. */
export class Transaction {
  readonly queued: Queued[] = [];
  key: Key | null = null;
  /** A command could not be queued, so EXEC refuses the transaction. */
  isBroken = false;
  /** The command that could not be queued named a second key. */
  isCrossKey = false;
  /** The database for the next queued command. */
  #database: number;
  /** Memory of the queued commands; part of the server's total. */
  #bytes = 0;
  /** Upper bound for the number of steps in the operation that EXEC makes of the queued commands. */
  #steps = 0;

  constructor(database: number) {
    this.#database = database;
  }

  /** Queues a copy of the command; returns the error when it cannot be queued. */
  add(command: Command<Handler>, args: Arguments, watched: Key | null, context: ServerContext): ErrorPlan | null {
    const database = this.#database;
    const keys = command.keyIndexes(args).map((index) => keyAt(args, index, { database }));
    const key = this.key ?? watched ?? keys[0] ?? null;
    if (keys.some((other) => other !== key)) return CROSSKEY;
    const bytes = bytesOf(args);
    const steps = Math.max(1, keys.length);
    const limit = this.#exceededLimit(bytes, steps, context);
    if (limit !== null) return error(`ERR too much is queued in this transaction (${limit})`);
    if (keys.length > 0) this.key = key;
    this.#bytes += bytes;
    this.#steps += steps;
    context.queuedBytes += bytes;
    this.queued.push({ command, args: StoredArguments.copyOf(args), database });
    const selected = command.spec.name === "select" ? selectedDatabase(args, context) : null;
    if (typeof selected === "number") this.#database = selected;
    return null;
  }

  #exceededLimit(bytes: number, steps: number, { limits, queuedBytes }: ServerContext): string | null {
    const { maxValueBytes, maxPartialBytes } = limits;
    if (this.#steps + steps > MAX_STEPS) return `the limit is ${MAX_STEPS} commands or keys`;
    if (this.#bytes + bytes > maxValueBytes) return `storage.maxValue is ${maxValueBytes} bytes`;
    return queuedBytes + bytes > maxPartialBytes ? `all transactions together may have ${maxPartialBytes} bytes` : null;
  }

  /** Subtracts its memory from the server's total. */
  release(context: ServerContext): void {
    context.queuedBytes -= this.#bytes;
    this.#bytes = 0;
  }
}

function bytesOf(args: Arguments): number {
  let bytes = 0;
  for (let index = 0; index < args.argc; index++) bytes += args.bytesOf(index) + ARGUMENT_BYTES;
  return bytes;
}

export interface TransactionOwner extends Client {
  readonly transaction: Transaction | null;
}

const IN_TRANSACTION: ReadonlySet<string> = new Set(["discard", "multi", "watch", "quit", "reset"]);

/** True if the command runs at once between MULTI and EXEC, instead of being queued. */
export function runsInTransaction({ spec }: Command): boolean {
  return IN_TRANSACTION.has(spec.name);
}

export function queue(
  client: TransactionOwner,
  transaction: Transaction,
  command: Command<Handler>,
  args: Arguments,
  context: ServerContext,
): Plan {
  const { flags, name } = command.spec;
  const isAllowed = !flags.includes("no_multi") && !(name === "dbsize" && coversCluster(client, context));
  const refused = isAllowed ? transaction.add(command, args, client.watch?.key ?? null, context) : NOT_ALLOWED;
  if (refused === null) return QUEUED;
  transaction.isBroken = true;
  transaction.isCrossKey ||= refused === CROSSKEY;
  return refused;
}

/**
 * Ends the transaction and plans its commands. They are planned now and not when they were queued, because a relative
 * deadline counts from EXEC.
 */
export function planExec(client: TransactionOwner, transaction: Transaction, context: ServerContext): Plan {
  const { watch, database } = client;
  client.endTransaction();
  if (transaction.isBroken) return transaction.isCrossKey ? BROKEN_BY_CROSSKEY : BROKEN;
  if (watch?.version === null) return NOT_EXECUTED;
  const plans = transaction.queued.map((queued) => {
    const { command, args } = queued;
    command.calls++;
    client.database = queued.database;
    if (context.monitors.size > 0) showMonitors(client, args, command, context);
    return command.spec.handler?.(args, client, context) ?? NOT_ALLOWED;
  });
  client.database = database; // a queued SELECT takes effect with the others
  const execution = new Execution(transaction.queued, plans, client, context);
  const { steps } = execution;
  const key = transaction.key ?? watch?.key ?? null;
  if (key === null || (watch === null && steps.length === 0)) {
    return change((out) => execution.renderAll(out, [], 0));
  }
  const condition: Condition = watch === null ? { kind: "none" } : { kind: "version", version: watch.version };
  return {
    kind: "write",
    key,
    operation: { kind: "steps", condition, steps, maxBytes: 2 * context.limits.maxValueBytes },
    render: (out, outcome) => execution.render(out, outcome),
    isBarrier: plans.some(({ kind }) => kind === "change"),
  };
}

/** Converts the plans of one EXEC to the steps of one operation, and the outcome of that operation to replies. */
class Execution {
  readonly steps: readonly Step[];
  readonly #queued: readonly Queued[];
  readonly #plans: readonly Plan[];
  readonly #client: Client;
  readonly #context: ServerContext;

  constructor(queued: readonly Queued[], plans: readonly Plan[], client: Client, context: ServerContext) {
    this.steps = plans.flatMap(stepsOf);
    this.#queued = queued;
    this.#plans = plans;
    this.#client = client;
    this.#context = context;
  }

  render(out: ReplyWriter, outcome: WriteOutcome): void {
    if (writeRefused(out, outcome)) return;
    if (outcome.status === "failed" && outcome.reason === "version") {
      out.nullArray();
      return;
    }
    if (outcome.status === "failed" && outcome.reason !== "unchanged") {
      writeFailure(out, outcome.reason, this.#context);
      return;
    }
    const isDecided = outcome.status === "ok" || outcome.status === "failed";
    const answers = readStepAnswers(isDecided ? outcome.result : null, this.steps.length);
    if (answers === null) out.error("UNKNOWN the transaction was decided, but its answers were lost");
    else this.renderAll(out, answers, outcome.status === "ok" ? outcome.position : 0);
  }

  /**
   * Replies to each command as outside of a transaction. Changes to the connection or the server take place here, in
   * the order of the commands.
   */
  renderAll(out: ReplyWriter, answers: readonly StepAnswer[], index: number): void {
    out.array(this.#plans.length);
    let next = 0;
    const { errors } = out;
    for (const [at, plan] of this.#plans.entries()) {
      const count = stepsOf(plan).length;
      out.resp3 = this.#client.resp3;
      this.#renderOne(out, plan, answers.slice(next, next + count), index);
      next += count;
      // The queued command has failed, not EXEC.
      const command = this.#queued[at]?.command;
      if (command !== undefined && out.errors > errors) command.failed++;
      out.errors = errors;
    }
  }

  #renderOne(out: ReplyWriter, plan: Plan, answers: readonly StepAnswer[], index: number): void {
    const client = this.#client;
    const context = this.#context;
    if (plan.kind === "error" || plan.kind === "reply" || plan.kind === "change") {
      const before = out.length;
      answerNow(out, plan, client, context);
      if (out.length === before) out.simple("OK"); // CLIENT REPLY OFF has no reply, but the array needs an element
    } else if (plan.kind === "ask" && plan.atOnce !== undefined) plan.atOnce(out, context);
    // AUTH, and HELLO with a password: the user cannot change in the middle of EXEC.
    else if (!renderSteps(out, plan, answers, index, client, context)) out.error(NOT_ALLOWED.text);
  }
}

const begin = change((out, client) => {
  client.beginTransaction();
  out.simple("OK");
});

const end = change((out, client) => {
  client.endTransaction();
  out.simple("OK");
});

const forgetWatch = change((out, client) => {
  client.watch = null;
  out.simple("OK");
});

const multi: Handler = (_args, client) =>
  client.queuedCommands === null ? begin : error("ERR MULTI calls can not be nested");

const discard: Handler = (_args, client) => (client.queuedCommands === null ? error("ERR DISCARD without MULTI") : end);

const watch: Handler = (args, client) => {
  if (client.queuedCommands !== null) return error("ERR WATCH inside MULTI is not allowed");
  const held = client.watch;
  const keys = keysFrom(args, 1, 1, client);
  const key = held?.key ?? keyAt(args, 1, client);
  if (keys.some((other) => other !== key)) return CROSSKEY;
  return read(key, (out, outcome, watcher) => {
    if (outcome.status === "ok") {
      // A repeated WATCH keeps the version of the first one, so that a change between the two is noticed.
      watcher.watch = held ?? { key, version: outcome.found ? outcome.version : 0 };
      out.simple("OK");
    } else {
      watcher.watch = { key, version: null };
      out.error(refusal(outcome.code, outcome.message));
    }
  });
};

const WATCHED = { ...keysAt(1, -1, 1, "RO"), ...ORDERED };

export const TRANSACTION_COMMANDS = [
  ...entries("transactions", flags("noscript", "loading", "stale", "fast", "allow_busy"), [
    ["discard", 1, "2.0.0", "Drops the transaction.", discard],
    ["multi", 1, "1.2.0", "Starts a transaction on one key.", multi, ORDERED],
    ["unwatch", 1, "2.2.0", "Stops watching.", () => forgetWatch, ORDERED],
    ["watch", -2, "2.2.0", "Makes the next EXEC fail if the key changes before it.", watch, WATCHED],
  ]),
  ...entries("transactions", flags("noscript", "loading", "stale", "skip_slowlog"), [
    ["exec", 1, "1.2.0", "Executes the queued commands as one atomic change.", () => error("ERR EXEC without MULTI")],
  ]),
];
