/** The programs of a round as one call of the executor, and its effects outside of the keys, which follow the commit (C9). */
import { packedBytesOf } from "../../buffers/kept-buffers.ts";
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Call, Meter, Overwrites, RunThread, Wait } from "../../executor/call.ts";
import type { ScriptTrace } from "../../redis/calls/script-call.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { wordsFrom } from "../../redis/plans/arguments.ts";
import { sendToMonitors } from "../state/monitors.ts";
import type { Unpack } from "../../executor/hosts/guests.ts";
import { needsNoRun, overwritesOf } from "./overwrites.ts";
import { packCall, type PackedCall, unpackCall } from "./packed-call.ts";
import type { Part, ProgramPlan } from "./plan.ts";
import type { ServerContext } from "../state/server-context.ts";
import { CommandRunner } from "../../redis/calls/command-runner.ts";
import { type PortableCall, type PortablePart, type ProgramResult, runPrograms } from "../../redis/calls/program.ts";
import { timeLimit } from "../../redis/calls/time-limit.ts";

/** Below the usual bound of admission, so that one call on many keys does not make all other clients wait. */
export const MAX_OPERATIONS = 128;

const RUNNERS = new WeakMap<ServerContext, CommandRunner>();

/** A runner has a buffer, which all calls of a server share. */
function runnerOf(context: ServerContext): CommandRunner {
  let runner = RUNNERS.get(context);
  if (runner === undefined) RUNNERS.set(context, (runner = new CommandRunner(() => context.limits)));
  return runner;
}

type Results = readonly ProgramResult[];

export class ProgramCall implements Call<Results> {
  readonly keys: readonly Key[];
  readonly hasDistinctKeys: boolean;
  readonly access: "read" | "write";
  readonly bytes: number;
  readonly wait: Wait<Results> | undefined;
  readonly thread: RunThread;
  readonly needsThread: boolean;
  /**
   * Scripts and blocking commands can wait for long without loading the node. So admission counts their loads and
   * commits, and not the commands themselves.
   */
  readonly meter: Meter | undefined;
  /** Its share of the admitted operations, unless `meter` counts them. */
  readonly operations: number;
  readonly overwrites: Call<Results>["overwrites"];
  onChanged: Call["onChanged"];
  readonly resp3: boolean;
  note: string | null | undefined;
  readonly #plans: readonly ProgramPlan[];
  readonly #context: ServerContext;

  /** A blocking program comes alone. */
  constructor(plans: readonly ProgramPlan[], resp3: boolean, context: ServerContext) {
    const timeoutMs = plans[0]?.timeoutMs ?? null;
    this.keys = plans.length === 1 ? (plans[0]?.keys ?? []) : keysOfAll(plans);
    this.hasDistinctKeys = plans.length > 1;
    this.access = plans.some(({ access }) => access === "write") ? "write" : "read";
    this.bytes = plans.reduce((sum, { bytes }) => sum + bytes, 0);
    this.wait = timeoutMs === null ? undefined : { timeoutMs, until: (results) => this.#isFinal(results) };
    this.thread = context.scriptRuns;
    this.needsThread = plans.some(({ parts }) => parts.some((part) => "script" in part));
    this.meter = this.needsThread || timeoutMs !== null ? context.admission : undefined;
    this.operations = this.meter === undefined ? Math.min(this.keys.length, MAX_OPERATIONS) : 0;
    this.overwrites = this.access === "write" && plans.every(needsNoRun) ? () => this.#asOverwrites() : undefined;
    this.resp3 = resp3;
    this.note = timeoutMs === null ? undefined : null;
    this.#plans = plans;
    this.#context = context;
  }

  run(keyspace: Keyspace): Results {
    const runner = runnerOf(this.#context);
    const checkTime = this.#plans.some(({ parts }) => parts.length > 1) ? timeLimit(performance.now()) : null;
    return runPrograms(this.#plans, keyspace, this.#context, (part) => {
      checkTime?.();
      assert("plan" in part || "error" in part, "scripts run in their thread");
      return "plan" in part ? runner.run(part.plan, keyspace, this, part.purpose) : part;
    });
  }

  #asOverwrites(): Overwrites<Results> {
    const runner = runnerOf(this.#context);
    return overwritesOf(this.#plans, this.#context.limits.maxOutputBytes / 4, (plan, value) =>
      plan.kind === "read" ? runner.replyToGet(plan, value, this) : runner.replyToOverwrites(plan, this),
    );
  }

  portable(): PortableCall {
    const programs = this.#plans.map(({ parts, watches, versioned, access, counted }) => {
      return { parts: parts.map(portablePart), watches, versioned, access, counted };
    });
    return { programs, resp3: this.resp3, note: this.note };
  }

  pack(form: "brief" | "whole"): PackedCall {
    return packCall(this.portable(), form === "brief" ? this.#context.scripts.cache : null);
  }

  /**
   * Called once, also if the client has gone. `between` follows the effects of each program but the last, with its index. The
   * replies may leave when `done` is called.
   */
  onConfirmed(results: Results, hasStaleLooks: boolean, between: (at: number) => void, done: () => void): void {
    const { counters } = this.#context;
    const sent = this.#context.node?.publisher.streams.sent;
    for (let at = 0; at < results.length; at++) {
      const { traces, hits, replies } = results[at] as ProgramResult;
      const plan = this.#plans[at];
      if (at > 0) between(at - 1);
      if (hasStaleLooks && plan?.access === "read") continue;
      for (const trace of traces) applyTrace(trace, this.#context);
      if (plan === undefined || replies === null) continue;
      counters.readHits += hits;
      counters.readMisses += plan.counted.length - hits;
      plan.onExecuted?.();
    }
    // A connection that publishes faster than the other nodes take its messages must slow down.
    const streams = this.#context.node?.publisher.streams;
    const end = streams === undefined || streams.sent === sent ? done : (): void => streams.whenRoom(done);
    if (this.needsThread) this.#shareScripts(results, end);
    else end();
  }

  /** Only scripts that compile reach the other nodes. SCRIPT LOAD waits for that. */
  #shareScripts(results: Results, done: () => void): void {
    const { scripts, sharedScripts } = this.#context;
    const shas: string[] = [];
    let isAwaited = false;
    for (const { traces } of results) {
      for (const { sha, end } of traces) {
        const script = scripts.cache.find(sha);
        if (script?.isShared !== false) continue;
        script.isShared = true;
        shas.push(sha);
        isAwaited ||= end === "compiled";
      }
    }
    if (shas.length > 0) sharedScripts.share(shas, isAwaited ? done : () => undefined);
    if (!isAwaited) done();
  }

  #isFinal(results: Results): boolean {
    const blocked = results[0]?.blocked ?? null;
    if (blocked !== null) this.note = blocked.note;
    return blocked === null;
  }
}

/** Lets the calls of other servers run here. Their own servers have checked the rights, and see to all other effects. */
export function guestCalls(context: ServerContext): Unpack {
  return (body, { keys, access, bytes }) => {
    const call = unpackCall(body as PackedCall, context.scripts.cache); // a wrong form throws, here or in the run
    if (call === null) return "incomplete";
    const { programs } = call;
    const run = (keyspace: Keyspace): Results => {
      const runner = runnerOf(context);
      const checkTime = programs.some(({ parts }) => parts.length > 1) ? timeLimit(performance.now()) : null;
      const now = { wallMs: keyspace.nowMs, refusal: context.now().refusal };
      return runPrograms(programs, keyspace, context, (part) => {
        checkTime?.();
        assert(!("script" in part), "scripts run in their thread");
        return "error" in part ? part : runner.runWords(part, now, keyspace, call);
      });
    };
    const needsThread = programs.some(({ parts }) => parts.some((part) => "script" in part));
    return { keys, access, bytes, thread: context.scripts, needsThread, run, portable: () => call };
  };
}

function keysOfAll(plans: readonly ProgramPlan[]): readonly Key[] {
  const all = new Set<Key>();
  for (const { keys } of plans) for (const key of keys) all.add(key);
  return [...all];
}

function portablePart(part: Part): PortablePart {
  assert(!("missing" in part), "scripts are looked up before their call");
  if (!("plan" in part)) return part;
  const { plan, args, database } = part;
  const [words, visibleKeys] = [wordsFrom(args, 0), plan.kind === "call" ? plan.visibleKeys : undefined];
  return visibleKeys === undefined ? { words, database } : { words, database, visibleKeys };
}

function applyTrace(trace: ScriptTrace, server: ServerContext): void {
  const { scripts, node } = server;
  if (trace.end === "invalid") scripts.cache.delete(trace.sha);
  for (const [name, calls, rejected, failed] of trace.commands) {
    const command = server.commands.byName(name);
    if (command === null) continue;
    command.calls += calls;
    command.rejected += rejected;
    command.failed += failed;
  }
  for (const [code, count] of Object.entries(trace.errors)) if (count > 0) server.out.countErrors(code, count);
  for (const [database, text] of trace.shown) sendToMonitors(server, database, "lua", text);
  for (const line of trace.lines) scripts.onLine(line);
  for (const [command, channel, message] of trace.messages) {
    node?.publisher.publish(
      channel,
      packedBytesOf(message, "latin1"),
      () => undefined,
      command === "spublish" ? "shard" : "channel",
    );
  }
}
