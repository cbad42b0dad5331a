/** Runs the plans of data commands on a `Keyspace`, so that a command means the same wherever it runs. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Now } from "../../replica/service.ts";
import { NO_BYTES } from "../../executor/draft.ts";
import type { Content } from "../../values/content.ts";
import { NO_EXPIRY } from "../../values/operation.ts";
import { WrongKind } from "../../values/errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { StepAnswer } from "../../values/steps.ts";
import { DATA_COMMANDS } from "../commands/data-commands.ts";
import { wrongArity } from "../plans/arguments.ts";
import { type Command, CommandTable } from "../plans/command-table.ts";
import type {
  DatabaseOwner,
  DataHandler,
  DataPlan,
  ReadPlan,
  StepPlan,
  WriteManyPlan,
  WritePlan,
} from "../plans/data-plan.ts";
import { renderSteps, stepsOf } from "../plans/plan-steps.ts";
import type { ServerLimits } from "../limits.ts";
import { ReplyWriter, replyTooLarge } from "../resp/reply-writer.ts";
import { type Arguments, TextArguments } from "../resp/stored-arguments.ts";
import { type Blocked, CallStopped, type CommandReply } from "./program.ts";
import { stringTooLarge } from "../plans/replies.ts";
import { LIST_CALLS } from "../commands/key-lists.ts";
import { applyStep } from "../../executor/paged-calls.ts";
import { readEach } from "../../values/structures/elements.ts";
import { PURPOSE, type Purpose } from "../../values/purpose.ts";
import { purposeOfCommand } from "./purposes.ts";

export interface RunOptions {
  readonly resp3: boolean;
  /** See CallPlan. Undefined: the command must not block. */
  readonly note?: string | null | undefined;
}

const WRITTEN: StepAnswer = { kind: "write", refusal: null, result: null, version: 0 };
const ONE_WRITTEN = [WRITTEN];

function withoutTime(): never {
  assert(false, "the reply of a SET or GET does not depend on the time");
}

let dataCommands: CommandTable<DataHandler> | undefined;

/** The commands on data, for callers without a server. */
export function dataCommandTable(): CommandTable<DataHandler> {
  return (dataCommands ??= new CommandTable([...DATA_COMMANDS, ...LIST_CALLS]));
}

export function keysOf(plan: DataPlan | { readonly keys: readonly Key[] }): readonly Key[] {
  return "keys" in plan ? plan.keys : "key" in plan ? [plan.key] : [];
}

export class CommandRunner {
  readonly #out = new ReplyWriter();
  readonly #limits: () => ServerLimits;

  constructor(limits: () => ServerLimits) {
    this.#limits = limits;
  }

  /** Plans one of DATA_COMMANDS without a connection. The caller has checked the number of arguments. */
  plan({ spec }: Command<DataHandler>, args: Arguments, client: DatabaseOwner, now: Now): DataPlan {
    return spec.handler?.(args, client, { limits: this.#limits(), now: () => now }) ?? wrongArity(spec.name);
  }

  /** Plans a part of a program again and runs it, in another thread or at another node. */
  runWords(
    part: DatabaseOwner & { readonly words: readonly string[] },
    now: Now,
    keyspace: Keyspace,
    options: RunOptions,
  ): CommandReply | Blocked {
    const args = new TextArguments(part.words);
    const command = dataCommandTable().resolve(args);
    assert(command !== null, "only data commands become parts of programs");
    return this.run(this.plan(command, args, part, now), keyspace, options, purposeOfCommand(command));
  }

  /** Throws what ends a whole call: a missing page, a limit, or another failure. */
  run(
    plan: DataPlan,
    keyspace: Keyspace,
    options: RunOptions & { readonly note?: undefined },
    purpose?: Purpose,
  ): CommandReply;
  run(plan: DataPlan, keyspace: Keyspace, options: RunOptions, purpose?: Purpose): CommandReply | Blocked;
  run(
    plan: DataPlan,
    keyspace: Keyspace,
    { resp3, note }: RunOptions,
    purpose: Purpose = PURPOSE.adds,
  ): CommandReply | Blocked {
    const out = this.#out;
    out.resp3 = resp3;
    out.maxBytes = this.#limits().maxOutputBytes;
    keyspace.endCommand();
    keyspace.statePurpose?.(purpose);
    if (plan.kind === "error" && plan.isFailure === true) throw new CallStopped(plan.text);
    try {
      if (plan.kind === "error") out.error(plan.text);
      else if (plan.kind === "reply") plan.render(out, { commands: dataCommandTable() });
      else if (plan.kind !== "call") this.#runSteps(plan, keyspace);
      else {
        const next = plan.run(keyspace, out, note ?? null);
        if (plan.blocking !== null && typeof next === "string") {
          if (note !== undefined) return { note: next };
          (plan.blocking.atOnce ?? plan.blocking.onTimeout)(out);
        }
      }
      if (out.length > out.maxBytes) throw replyTooLarge(out.maxBytes);
      const text = out.takeText();
      return text.startsWith("-") ? { error: text.slice(1, -2) } : text;
    } catch (error) {
      out.discard();
      if (error instanceof WrongKind) return { error: `WRONGTYPE ${error.message}` };
      throw error;
    }
  }

  /** The reply of plain SETs. It depends on no state, so they need not run for it. */
  replyToOverwrites(plan: WritePlan | WriteManyPlan, { resp3 }: RunOptions): CommandReply {
    const out = this.#out;
    out.resp3 = resp3;
    const answers = plan.kind === "write" ? ONE_WRITTEN : plan.keys.map(() => WRITTEN);
    renderSteps(out, plan, answers, 0, { limits: this.#limits(), now: withoutTime });
    return out.takeText();
  }

  /** The reply of a GET that has found this string. */
  replyToGet(plan: ReadPlan, content: Content | null, { resp3 }: RunOptions): CommandReply {
    const out = this.#out;
    out.resp3 = resp3;
    const { value = NO_BYTES, expiryMs = NO_EXPIRY } = content ?? {};
    const live = { exists: content !== null, kind: "string", value, version: 0, expiryMs } as const;
    renderSteps(out, plan, [{ kind: "read", live }], 0, { limits: this.#limits(), now: withoutTime });
    return out.takeText();
  }

  #runSteps(plan: StepPlan, keyspace: Keyspace): void {
    const keys = keysOf(plan);
    const facts = { limits: this.#limits(), now: () => ({ wallMs: keyspace.nowMs, refusal: null }) };
    const wanted = "wanted" in plan ? plan.wanted : undefined;
    let [at, bytes] = [0, 0];
    const answers = readEach(stepsOf(plan), (step) => {
      const answer = applyStep(keyspace, keys[at++] as Key, step, wanted, facts.limits.maxOutputBytes);
      if (wanted === "all" && answer.kind === "read") bytes += answer.live.value.length;
      if (bytes > facts.limits.maxOutputBytes) throw replyTooLarge(facts.limits.maxOutputBytes);
      return answer;
    });
    if (answers.some((answer) => answer.kind === "write" && answer.refusal === "too-large"))
      throw new CallStopped(stringTooLarge(facts.limits.maxValueBytes));
    renderSteps(this.#out, plan, answers, 0, facts);
  }
}
