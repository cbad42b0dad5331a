/**
 * Runs the commands of a script on one key, in the thread for scripts. The handlers of the server plan the commands, and
 * the code of the proposer evaluates them on a copy of the value. Nothing is sent to the node.
 */
import { clientBytes, type Key } from "../../base/key.js";
import { evaluate } from "../../paxos/evaluate.js";
import type { Now } from "../../node/service.js";
import type { LiveValue, Step } from "../../paxos/operation.js";
import type { StepAnswer } from "../../paxos/steps.js";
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

/**
 * Thrown when the script uses a key whose value this thread does not have. The script ends at once, because Lua's pcall
 * does not catch this error.
 */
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

export class KeyCommands {
  /** The value, with the changes of the script. */
  live: LiveValue;
  /** A command has read or changed the value. */
  isUsed = false;
  readonly #key: Key;
  readonly #now: Now;
  /** Contains only the clock. The renderers of these commands use nothing else of the server. */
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
    { database, writeRefusal }: ScriptCall,
  ) {
    this.#client = { database } as Client;
    this.#writeRefusal = writeRefusal;
    this.#environment = environment;
    this.#key = key;
    this.live = live;
    this.#now = now;
    const clock = { now: () => now };
    this.#server = clock as ServerState;
    this.#facts = { ...environment.facts, ...clock };
    this.#version = live.version + 1;
  }

  /** Runs a command and writes its reply. */
  run(words: readonly Buffer[], out: ReplyWriter): void {
    const args = new StoredArguments(words);
    const command = this.#environment.table.find(args, 0);
    if (command === null) {
      const name = args.latin1(0).toLowerCase();
      if (!this.#runWithoutKey(name, args, out)) out.error(this.#environment.names.has(name) ? NOT_ALLOWED : UNKNOWN);
    } else if (!command.takes(args.argc)) {
      out.error(WRONG_ARITY);
    } else if (this.#writeRefusal !== null && command.spec.flags.includes("write")) {
      out.error(this.#writeRefusal);
    } else {
      this.#runOnKey(command, args, out);
    }
  }

  #runWithoutKey(name: string, args: StoredArguments, out: ReplyWriter): boolean {
    if (name === "time" && args.argc === 1) {
      out.array(2);
      out.text(String(Math.floor(this.#now.wallMs / 1000)));
      out.text(String((this.#now.wallMs % 1000) * 1000));
    } else if (name === "ping" && args.argc === 1) out.simple("PONG");
    else if ((name === "ping" || name === "echo") && args.argc === 2) out.bulk(args.bytes(1));
    else if (name === "time" || name === "ping" || name === "echo") out.error(WRONG_ARITY);
    else return false;
    return true;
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
      this.#checkKeys(keys);
      const answers = stepsOf(plan).map((step) => this.#answer(step));
      if (!renderSteps(out, plan, answers, 0, this.#client, this.#server)) out.error(NOT_ALLOWED);
    }
  }

  #checkKeys(keys: readonly Key[]): void {
    for (const key of keys) if (key !== this.#key) throw new OtherKey(key);
    this.isUsed = true;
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
