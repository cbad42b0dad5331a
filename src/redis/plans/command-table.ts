/**
 * The commands of a server: their specifications, lookup by name, and counters. Each server makes a table of its own, so
 * two servers in one process count separately. `Run` is the type of the handlers, which the table does not call.
 */
import { assert } from "../../base/assert.ts";
import type { Role } from "../../config/index.ts";
import type { ServerParameters } from "../../config/parameters.ts";
import { type Arguments, hashName } from "../resp/stored-arguments.ts";
import { Durations } from "./durations.ts";
import { indexesOf, type KeyPlaces } from "./key-places.ts";
import { type CommandRule, type Reach, ruleOf } from "./command-rule.ts";

export type CommandFlag =
  | "write"
  | "readonly"
  | "denyoom"
  | "admin"
  | "noscript"
  | "loading"
  | "stale"
  | "skip_slowlog"
  | "fast"
  | "no_auth"
  | "no_multi"
  | "allow_busy"
  | "pubsub"
  | "blocking"
  | "skip_monitor"
  | "no_mandatory_keys"
  | "movablekeys";

type DataGroup = "string" | "hash" | "list" | "set" | "sorted-set" | "stream" | "bitmap" | "hyperloglog" | "geo";

export interface CommandSpec<Run = unknown> {
  /** Lower case; a subcommand's is "client|setname". */
  readonly name: string;
  /** The number of arguments, the name included, as in Redis. -N means at least N. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: readonly KeyPlaces[];
  readonly group: DataGroup | "connection" | "generic" | "server" | "cluster" | "transactions" | "pubsub" | "scripting";
  /** ACL categories beyond those that follow from flags and group. */
  readonly categories: readonly string[];
  /** Hints for proxies and cluster clients, as COMMAND INFO gives them. */
  readonly tips: readonly string[];
  readonly since: string;
  readonly summary: string;
  /** The command is planned only when all earlier commands of its connection are answered. */
  readonly isOrdered: boolean;
  /** The lowest role that may run the command. Null: it follows from the flags. */
  readonly role: Role | null;
  /** For access rules. Null: only the keys in its arguments. */
  readonly reach: Reach | null;
  /** Null: the command does nothing itself, and only groups its subcommands. */
  readonly handler: Run | null;
  readonly subcommands: readonly CommandSpec<Run>[];
}

/** A command of one server. */
export class Command<Run = unknown> {
  readonly spec: CommandSpec<Run>;
  /** The name, without that of the parent command. */
  readonly word: string;
  readonly runsDuringRecovery: boolean;
  readonly needsUser: boolean;
  /** The lowest role that may run the command. */
  readonly role: Role;
  readonly rule: CommandRule;
  readonly subcommands: CommandIndex<Run> | null;
  calls = 0;
  /** Refused before it ran. */
  rejected = 0;
  /** Answered with an error. */
  failed = 0;
  totalUs = 0;
  /** Null: none was recorded. */
  durations: Durations | null = null;

  constructor(spec: CommandSpec<Run>) {
    const { flags, subcommands } = spec;
    this.spec = spec;
    this.rule = ruleOf(spec);
    this.word = spec.name.slice(spec.name.indexOf("|") + 1);
    this.runsDuringRecovery = flags.includes("loading");
    this.needsUser = !flags.includes("no_auth");
    this.role = spec.role ?? (flags.includes("admin") ? "admin" : flags.includes("write") ? "write" : "read");
    this.subcommands = subcommands.length > 0 ? new CommandIndex(subcommands) : null;
  }

  resetCounts(): void {
    this.calls = 0;
    this.rejected = 0;
    this.failed = 0;
    this.totalUs = 0;
    this.durations = null;
  }

  addDuration(durationUs: number, parameters: ServerParameters): void {
    this.totalUs += durationUs;
    if (parameters["latency-tracking"]) (this.durations ??= new Durations()).record(durationUs);
  }

  /** True if the command accepts `argc` arguments, its name included. */
  takes(argc: number): boolean {
    const { arity } = this.spec;
    return arity >= 0 ? argc === arity : argc >= -arity;
  }

  /** Positions of the keys, where the command begins at argument `start`. */
  keyIndexes(args: Arguments, start = 0): number[] {
    return this.spec.keys.flatMap((places) => indexesOf(places, args, start));
  }
}

/** Commands by the hash of the last part of their name: a lookup creates no string. */
class CommandIndex<Run> {
  readonly all: readonly Command<Run>[];
  readonly #byHash = new Map<number, Command<Run>>();

  constructor(specs: readonly CommandSpec<Run>[]) {
    this.all = specs.map((spec) => new Command(spec));
    for (const command of this.all) {
      const hash = hashName(command.word);
      assert(!this.#byHash.has(hash), "names of commands have different hashes");
      this.#byHash.set(hash, command);
    }
  }

  find(args: Arguments, index: number): Command<Run> | null {
    const command = this.#byHash.get(args.nameHash(index));
    return command !== undefined && args.is(index, command.word) ? command : null;
  }

  byName(name: string): Command<Run> | null {
    const command = this.#byHash.get(hashName(name));
    return command !== undefined && command.word === name ? command : null;
  }
}

export class CommandTable<Run = unknown> {
  readonly #index: CommandIndex<Run>;

  constructor(specs: readonly CommandSpec<Run>[]) {
    this.#index = new CommandIndex(specs);
  }

  get all(): readonly Command<Run>[] {
    return this.#index.all;
  }

  get withSubcommands(): readonly Command<Run>[] {
    return this.all.flatMap((command) => [command, ...(command.subcommands?.all ?? [])]);
  }

  /** The command that argument `index` names, or null. */
  find(args: Arguments, index: number): Command<Run> | null {
    return this.#index.find(args, index);
  }

  /** The command that begins at argument `start`, or its subcommand if it has some and one is named. Null: unknown. */
  resolve(args: Arguments, start = 0): Command<Run> | null {
    const command = this.#index.find(args, start);
    if (command === null || command.subcommands === null || args.argc < start + 2) return command;
    return command.subcommands.find(args, start + 1);
  }

  /** By a name such as "get" or "client|id", in lower case. */
  byName(name: string): Command<Run> | null {
    const bar = name.indexOf("|");
    if (bar < 0) return this.#index.byName(name);
    return this.#index.byName(name.slice(0, bar))?.subcommands?.byName(name.slice(bar + 1)) ?? null;
  }
}
