/**
 * Runs the commands of a script on one key, in the thread for scripts. The handlers of the server plan the commands, and
 * the code of the proposer evaluates them on a copy of the value. Nothing is sent to the node.
 */
import { clientBytes, type Key } from "../../base/key.js";
import { evaluate } from "../../values/evaluate.js";
import type { Now } from "../../replica/service.js";
import type { LiveValue, Step } from "../../values/operation.js";
import type { StepAnswer } from "../../values/steps.js";
import { type Command, CommandTable } from "../commands/command-table.js";
import { EXPIRY_COMMANDS } from "../commands/expiry.js";
import { KEY_COMMANDS } from "../commands/keys.js";
import type { Handler, ServerFacts, ServerState } from "../commands/plan.js";
import { renderSteps, stepsOf } from "../commands/plan-steps.js";
import { STRING_COMMANDS } from "../commands/strings.js";
import type { Client } from "../connection/client.js";
import type { ReplyWriter } from "../resp/reply-writer.js";
import { StoredArguments } from "../resp/stored-arguments.js";
import type { Run, ScriptCall, WorkerSettings } from "./protocol.js";
import { TraceRecorder } from "./script-trace.js";

/** The script uses a key whose value this thread does not have. Its result and its changes are dropped. */
export class OtherKey extends Error {
  readonly key: Key;

  constructor(key: Key) {
    super("the script uses another key");
    this.key = key;
  }
}

const UNKNOWN = "ERR Unknown Redis command called from script";
const WRONG_ARITY = "ERR Wrong number of args calling Redis command from script";
const NOT_ALLOWED = "ERR This Redis command is not allowed from script";

/** The commands without a key that scripts can call, with their numbers of arguments. */
const WITHOUT_KEY = new Map(Object.entries({ time: [1], ping: [1, 2], echo: [2] }));

export class KeyCommands {
  /** The value, with the changes of the script. */
  live: LiveValue;
  /** A command has read or changed the value. */
  isUsed = false;
  /** Set by a command that therefore has no reply. If the script catches its error, the next command throws this. */
  otherKey: OtherKey | null = null;
  readonly trace: TraceRecorder;
  readonly #key: Key;
  readonly #now: Now;
  /** The renderers of these commands use only the clock and the limits. */
  readonly #server: ServerState;
  readonly #facts: ServerFacts;
  /** The version after the run: all its changes count as one. */
  readonly #version: number;
  readonly #environment: ScriptEnvironment;
  /** The error of commands that write; null: they are allowed. */
  readonly #writeRefusal: string | null;
  /** The part of a connection that these commands use. */
  readonly #client: Client;

  constructor(
    environment: ScriptEnvironment,
    { key, now }: Run,
    live: LiveValue,
    { database, writeRefusal, isMonitored }: ScriptCall,
  ) {
    this.trace = new TraceRecorder({ isMonitored });
    this.#client = { database } as Client;
    this.#writeRefusal = writeRefusal;
    this.#environment = environment;
    this.#key = key;
    this.live = live;
    this.#now = now;
    const clock = { now: () => now };
    this.#server = { ...clock, limits: environment.facts.limits } as ServerState;
    this.#facts = { ...environment.facts, ...clock };
    this.#version = live.version + 1;
  }

  /** Runs a command and writes its reply. */
  run(words: readonly Buffer[], out: ReplyWriter): void {
    if (this.otherKey !== null) throw this.otherKey;
    const args = new StoredArguments(words);
    const command = this.#environment.table.find(args, 0);
    const name = command?.spec.name ?? args.latin1(0).toLowerCase();
    const refusal = this.#refusal(command, name, args.argc);
    if (refusal !== null) {
      out.error(refusal);
      this.trace.onRejected(refusal === UNKNOWN ? null : name, refusal);
      return;
    }
    const { errors } = out;
    if (command === null) this.#runWithoutKey(name, args, out);
    else this.#runOnKey(command, args, out);
    this.trace.onCalled(name, args, out.errors > errors ? out.lastError : null);
  }

  #refusal(command: Command | null, name: string, argc: number): string | null {
    const takes = command?.takes(argc) ?? WITHOUT_KEY.get(name)?.includes(argc);
    if (takes === undefined) return this.#environment.names.has(name) ? NOT_ALLOWED : UNKNOWN;
    if (!takes) return WRONG_ARITY;
    return command?.spec.flags.includes("write") === true ? this.#writeRefusal : null;
  }

  #runWithoutKey(name: string, args: StoredArguments, out: ReplyWriter): void {
    if (name === "time") {
      out.array(2);
      out.text(String(Math.floor(this.#now.wallMs / 1000)));
      out.text(String((this.#now.wallMs % 1000) * 1000));
    } else if (args.argc === 1) out.simple("PONG");
    else out.bulk(args.bytes(1));
  }

  #runOnKey(command: Command<Handler>, args: StoredArguments, out: ReplyWriter): void {
    const plan = command.spec.handler?.(args, this.#client, this.#facts);
    if (plan === undefined) out.error(NOT_ALLOWED);
    else if (plan.kind === "error") out.error(plan.text);
    else {
      const keys = "keys" in plan ? plan.keys : "key" in plan ? [plan.key] : [];
      const { maxKeyBytes } = this.#environment.facts.limits;
      if (keys.some((key) => clientBytes(key).length > maxKeyBytes)) {
        out.error(`ERR key is too long (the limit is ${maxKeyBytes} bytes)`);
        return;
      }
      const other = keys.find((key) => key !== this.#key);
      if (other !== undefined) {
        this.otherKey = new OtherKey(other);
        return;
      }
      this.isUsed = true;
      const answers = stepsOf(plan).map((step) => this.#answer(step));
      if (!renderSteps(out, plan, answers, 0, this.#client, this.#server)) out.error(NOT_ALLOWED);
    }
  }

  #answer(step: Step): StepAnswer {
    if (step.kind === "read") return { kind: "read", live: this.live };
    const evaluation = evaluate(step, this.live, this.#now.wallMs);
    if (evaluation.applied) this.live = { ...evaluation.next, version: this.#version };
    const { exists, version } = this.live;
    const refusal = evaluation.applied ? null : evaluation.reason;
    return { kind: "write", refusal, result: evaluation.result, version: exists ? version : 0 };
  }
}

/**
 * Commands that scripts cannot call, because they return versions. The next version after a deletion is known only to
 * the proposer.
 */
const WITH_VERSION: ReadonlySet<string> = new Set(["vget", "vset"]);

/** The commands and server facts for all scripts. */
export class ScriptEnvironment {
  readonly table = new CommandTable<Handler>(
    [...KEY_COMMANDS, ...STRING_COMMANDS, ...EXPIRY_COMMANDS].filter(({ name }) => !WITH_VERSION.has(name)),
  );
  readonly names: ReadonlySet<string>;
  readonly facts: Omit<ServerFacts, "now">;

  constructor({ limits, commands }: WorkerSettings) {
    this.names = new Set(commands);
    this.facts = { limits, users: { areConfigured: false, has: () => false }, cluster: null, service: null };
  }
}
