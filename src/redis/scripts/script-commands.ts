/** Runs the commands of one script on the keys of its run. Nothing is sent to the node. */
import type { Now } from "../../replica/service.ts";
import { LimitError } from "../../values/errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { PAGE_MISS } from "../../values/structures/tree.ts";
import { type CommandReply, showsVersion } from "../calls/program.ts";
import { CommandRunner, keysOf, dataCommandTable } from "../calls/command-runner.ts";
import type { ScriptCall } from "../calls/script-call.ts";
import { databaseAt } from "../plans/arguments.ts";
import type { Command } from "../plans/command-table.ts";
import type { ServerLimits } from "../limits.ts";
import type { DataHandler } from "../plans/data-plan.ts";
import { type Arguments, TextArguments } from "../resp/stored-arguments.ts";
import type { WorkerSettings } from "./protocol.ts";
import type { Budget } from "./lua/budget.ts";
import { TraceRecorder } from "./script-trace.ts";
import { ReceiverCounts } from "../../base/receiver-counts.ts";
import { MISSING_COMMANDS } from "../commands/missing-commands.ts";
import type { Key } from "../../base/key.ts";
import { Selection } from "../../backup/restore/selection.ts";
import { HELD, mayUse } from "../access/held-keys.ts";
import { Rights } from "../access/rights.ts";
import type { CommandRule } from "../plans/command-rule.ts";
import { ScriptPurposes } from "../calls/purposes.ts";

const UNKNOWN = "ERR Unknown Redis command called from script";
const WRONG_ARITY = "ERR Wrong number of args calling Redis command from script";
const RESTORING = `LOADING ${HELD}`;
const NOT_ALLOWED = "ERR This Redis command is not allowed from script";

/** The commands without a key that scripts can call, with their numbers of arguments. */
const WITHOUT_KEY = new Map(
  Object.entries({ time: [1], ping: [1, 2], echo: [2], select: [2], publish: [3], spublish: [3] }),
);

/** A script ends after this many commands in a row have missed only pages that were missed before. */
const MAX_FRUITLESS_MISSES = 64;

/** Like the commands that Redis calls fast, these take little time on small values, whatever their arguments are. */
const SHORT_COMMANDS: ReadonlySet<string> = new Set([
  ...["set", "setex", "psetex", "del", "hgetall", "hkeys", "hvals", "smembers", "lrange", "lindex", "ltrim", "lrem"],
  ...["zrange", "zrevrange", "zrangebyscore", "zrevrangebyscore", "zremrangebyscore", "zremrangebyrank"],
]);
const OVER_BUDGET = new LimitError("the run is too long for the event loop");

/** What all scripts of a thread share. */
export class ScriptEnvironment {
  readonly rules: ReadonlyMap<string, CommandRule>;
  readonly runner = new CommandRunner(() => this.limits);
  readonly noscript: ReadonlySet<string>;
  /** Only scripts on the event loop have one (C44). */
  readonly budget: Budget | null;
  receivers = new ReceiverCounts();
  limits: ServerLimits;
  /** Of the present run. */
  now: Now = { wallMs: 0, refusal: null };
  misses = 0;
  stopsAtMiss = false;
  readonly commands = dataCommandTable();

  constructor({ limits, rules, noscript }: WorkerSettings, budget: Budget | null) {
    this.budget = budget;
    this.noscript = new Set(noscript);
    this.rules = new Map(rules.map((rule) => [rule.name, rule]));
    this.limits = limits;
  }

  /** Throws if the budget does not allow the command. Null stands for a script, or a command without a key. */
  spendOn(command: Command<DataHandler> | null): void {
    if (this.budget === null) return;
    const isShort = command === null || command.spec.flags.includes("fast") || SHORT_COMMANDS.has(command.spec.name);
    if (!this.budget.allows(isShort)) throw OVER_BUDGET;
  }
}

export class ScriptCommands {
  readonly trace: TraceRecorder;
  readonly purposes = new ScriptPurposes();
  /** Why the script must end. If it catches the error of that command, its next command throws this. */
  stop: { readonly error: unknown } | null = null;
  readonly #environment: ScriptEnvironment;
  readonly #keyspace: Keyspace;
  #writeRefusal: string | null;
  readonly #rights: Rights | null;
  readonly #held: Selection | null;
  #database: number;
  #fruitless = 0;
  /** The error of the last refused command, if Redis would have run it. */
  #failure: string | null = null;
  #publishedBytes = 0;

  constructor(environment: ScriptEnvironment, keyspace: Keyspace, call: ScriptCall, writeRefusal: string | null) {
    this.trace = new TraceRecorder(call);
    this.#environment = environment;
    this.#keyspace = keyspace;
    this.#writeRefusal = writeRefusal;
    this.#rights = call.rights === null ? null : Rights.from(call.rights);
    this.#held = call.held === undefined ? null : Selection.of(call.held);
    this.#database = call.database;
  }

  run(words: readonly string[], options: { readonly resp3: boolean }): CommandReply {
    if (this.stop !== null) throw this.stop.error;
    const args = new TextArguments(words);
    const command = this.#environment.commands.resolve(args);
    const name = command?.spec.name ?? args.latin1(0).toLowerCase();
    const refusal = this.#refusal(command, name, args);
    if (refusal !== null) {
      const isLacking = refusal === NOT_ALLOWED ? !this.#environment.noscript.has(name) : MISSING_COMMANDS.has(name);
      this.#failure = isLacking || refusal === RESTORING ? refusal : null;
      this.trace.onRejected(refusal === UNKNOWN ? null : name, refusal);
      return { error: refusal };
    }
    const { misses } = this.#environment;
    try {
      this.#environment.spendOn(command);
      const reply = command === null ? this.#runWithoutKey(name, args) : this.#runOnKeys(command, args, options);
      this.trace.onCalled(name, args, this.#database, typeof reply === "string" ? null : reply.error);
      return reply;
    } catch (error) {
      // After a missed page the run is void. The script goes on with a null, to find more pages for the next run (C8).
      this.#fruitless = this.#environment.misses > misses ? 0 : this.#fruitless + 1;
      const goesOn = error === PAGE_MISS && !this.#environment.stopsAtMiss && this.#fruitless < MAX_FRUITLESS_MISSES;
      if (!goesOn) this.stop = { error };
      return "$-1\r\n";
    }
  }

  refuseWrites(error: string): void {
    this.#writeRefusal ??= error;
  }

  /** True if the script has ended with an error that Redis would not have had. Then its changes must not stay (C29). */
  isFailure(error: string): boolean {
    return this.#failure !== null && error.startsWith(this.#failure);
  }

  /** What the user's rules say of a command. Null: there is no such command. */
  isAllowed(words: readonly string[]): boolean | null {
    const { commands, rules } = this.#environment;
    const args = new TextArguments(words);
    const [first = "", second] = words.slice(0, 2).map((word) => word.toLowerCase());
    const isSubcommand = second !== undefined && [...rules.keys()].some((one) => one.startsWith(`${first}|`));
    const rule = commands.resolve(args)?.rule ?? rules.get(isSubcommand ? `${first}|${second}` : first);
    return rule === undefined ? null : (this.#rights?.denial(rule, args, this.#database) ?? null) === null;
  }

  #denial(rule: CommandRule | undefined, args: Arguments, planned?: readonly Key[]): string | null {
    if (this.#rights === null) return null;
    if (rule === undefined) return NOT_ALLOWED;
    const denial = this.#rights.denial(rule, args, this.#database, planned);
    if (denial === null) return null;
    this.trace.onDenied(denial);
    return denial.text ?? `ERR ACL failure in script: ${this.#rights.explain(denial, "brief")}`;
  }

  #refusal(command: Command | null, name: string, args: Arguments): string | null {
    const { argc } = args;
    const takes = command?.takes(argc) ?? WITHOUT_KEY.get(name)?.includes(argc);
    if (takes === undefined) return this.#environment.rules.has(name) ? NOT_ALLOWED : UNKNOWN;
    if (!takes) return WRONG_ARITY;
    const denied = this.#denial(command?.rule ?? this.#environment.rules.get(name), args);
    if (denied !== null) return denied;
    if (command === null) return name.endsWith("publish") ? this.#writeRefusal : null;
    const { flags } = command.spec;
    if (showsVersion(command) || flags.includes("no_multi")) return NOT_ALLOWED;
    if (this.#held !== null && mayUse(this.#held, command.rule, args, this.#database)) return RESTORING;
    return flags.includes("write") ? this.#writeRefusal : null;
  }

  #runWithoutKey(name: string, args: Arguments): CommandReply {
    const { nowMs } = this.#keyspace;
    if (name === "time") return `*2\r\n${bulk(String(Math.floor(nowMs / 1000)))}${bulk(String((nowMs % 1000) * 1000))}`;
    if (name === "select") return this.#select(args);
    if (name === "publish" || name === "spublish") return this.#publish(name, args.latin1(1), args.latin1(2));
    return args.argc === 1 ? "+PONG\r\n" : bulk(args.latin1(1));
  }

  #select(args: Arguments): CommandReply {
    const database = databaseAt(args, 1);
    if (typeof database !== "number") return { error: database.text };
    this.#database = database;
    return "+OK\r\n";
  }

  /** The message leaves after the commit, so the reply counts the subscriptions that the nodes have reported. */
  #publish(command: "publish" | "spublish", channel: string, message: string): CommandReply {
    const { maxValueBytes, maxOutputBytes } = this.#environment.limits;
    const longest = Math.max(channel.length, message.length);
    if (longest > maxValueBytes)
      throw new LimitError(`value is too long (${longest} bytes; the limit is ${maxValueBytes})`);
    this.#keyspace.hold(channel.length + message.length);
    this.#publishedBytes += channel.length + message.length;
    if (this.#publishedBytes > maxOutputBytes) {
      throw new LimitError(`the messages of the script are too large (limits.maxOutput is ${maxOutputBytes} bytes)`);
    }
    this.trace.messages.push([command, channel, message]);
    return `:${this.#environment.receivers.of(command === "publish" ? "channel" : "shard", channel)}\r\n`;
  }

  #runOnKeys(command: Command<DataHandler>, args: Arguments, options: { readonly resp3: boolean }): CommandReply {
    const { runner, now, limits } = this.#environment;
    const owner = { database: this.#database, isScript: true, visibleKeys: this.#rights?.visibleKeys(this.#database) };
    const plan = runner.plan(command, args, owner, now);
    const denied = plan.kind === "call" ? this.#denial(command.rule, args, plan.keys) : null;
    if (denied !== null) return { error: denied };
    for (const key of keysOf(plan)) {
      if (command.role === "read") this.trace.read?.add(key);
      if (key.length - 1 > limits.maxKeyBytes)
        throw new LimitError(`key is too long (the limit is ${limits.maxKeyBytes} bytes)`);
    }
    return runner.run(plan, this.#keyspace, options, this.purposes.of(command));
  }
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
