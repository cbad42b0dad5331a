/** Runs the plans of data commands on a `Keyspace`, so that a command means the same wherever it runs. */
import type { Key } from "../../base/key.js";
import type { Now } from "../../replica/service.js";
import { WrongKind } from "../../values/errors.js";
import type { Keyspace } from "../../values/keyspace.js";
import type { Command } from "../plans/command-table.js";
import type { Handler, Plan, ServerFacts, ServerState } from "../../server/calls/plan.js";
import { renderSteps, stepsOf } from "../plans/plan-steps.js";
import type { Client } from "../../server/state/client.js";
import type { ServerLimits } from "../limits.js";
import { ReplyWriter, replyTooLarge } from "../resp/reply-writer.js";
import type { Arguments } from "../resp/stored-arguments.js";
import type { Blocked, CommandReply } from "./program.js";

export interface RunOptions {
  readonly resp3: boolean;
  /** See CallPlan. Undefined: the command must not block. */
  readonly note?: string | null | undefined;
}

const NO_USERS = { areConfigured: false, has: () => false };
const NOT_ON_KEYS = "ERR Command not allowed inside a transaction";

export function keysOf(plan: Plan): readonly Key[] {
  return "keys" in plan ? plan.keys : "key" in plan ? [plan.key] : [];
}

export class CommandRunner {
  readonly #out = new ReplyWriter();
  readonly #limits: () => ServerLimits;

  constructor(limits: () => ServerLimits) {
    this.#limits = limits;
  }

  /** Plans one of DATA_COMMANDS without a connection. The caller has checked the number of arguments. */
  plan({ spec }: Command<Handler>, args: Arguments, database: number, now: Now): Plan {
    // Of client and server, these handlers and their renderers use only the database, the limits and the clock.
    const facts = { limits: this.#limits(), users: NO_USERS, cluster: null, now: () => now } as unknown as ServerFacts;
    return spec.handler?.(args, { database } as Client, facts) ?? { kind: "error", text: NOT_ON_KEYS };
  }

  /** Throws what ends a whole call: a missing page, or a limit. */
  run(plan: Plan, keyspace: Keyspace, options: RunOptions & { readonly note?: undefined }): CommandReply;
  run(plan: Plan, keyspace: Keyspace, options: RunOptions): CommandReply | Blocked;
  run(plan: Plan, keyspace: Keyspace, { resp3, note }: RunOptions): CommandReply | Blocked {
    const out = this.#out;
    out.resp3 = resp3;
    out.maxBytes = this.#limits().maxOutputBytes;
    keyspace.endCommand();
    try {
      if (plan.kind !== "call") this.#runSteps(plan, keyspace);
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

  #runSteps(plan: Plan, keyspace: Keyspace): void {
    const out = this.#out;
    const keys = keysOf(plan);
    const server = { limits: this.#limits(), now: () => ({ wallMs: keyspace.nowMs, refusal: null }) } as ServerState;
    const answers = stepsOf(plan).map((step, at) => keyspace.apply(keys[at] as Key, step));
    if (plan.kind === "error") out.error(plan.text);
    else if (plan.kind === "reply") plan.render(out, server as Parameters<typeof plan.render>[1]);
    else if (!renderSteps(out, plan, answers, 0, {} as Client, server)) out.error(NOT_ON_KEYS);
  }
}
