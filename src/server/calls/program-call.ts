/** A program as a call of the executor, and its effects outside of the keys, which follow the commit (C9). */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import type { Call, Meter, RunThread, Wait } from "../../executor/call.js";
import type { ScriptTrace } from "../../redis/calls/script-call.js";
import { LimitError } from "../../values/errors.js";
import type { Keyspace } from "../../values/keyspace.js";
import { wordsFrom } from "../../redis/plans/arguments.js";
import { sendToMonitors } from "../state/monitors.js";
import type { Part, ProgramPlan } from "./plan.js";
import type { ServerContext } from "../state/server-context.js";
import { CommandRunner } from "../../redis/calls/command-runner.js";
import { type PortablePart, type Program, type ProgramResult, runProgram } from "../../redis/calls/program.js";

/** Below the usual bound of admission, so that one call on many keys does not make all other clients wait. */
const MAX_OPERATIONS = 128;

const SLOW_MS = 50;
/** A transaction runs on the node's event loop. The limits of its single commands do not bound their sum. */
const MAX_TRANSACTION_MS = 3000;

/** Returns a check that throws at the limit. It counts processor time, so that a busy machine does not end a short run. */
function timeLimit(sinceMs: number): () => void {
  let before: NodeJS.CpuUsage | undefined;
  let checkMs = sinceMs + SLOW_MS;
  return () => {
    if (performance.now() < checkMs) return;
    checkMs = performance.now() + SLOW_MS;
    const { user, system } = process.cpuUsage((before ??= process.cpuUsage()));
    if (Math.min((user + system) / 1000, performance.now() - sinceMs) > MAX_TRANSACTION_MS) {
      throw new LimitError(`a transaction may compute for at most ${MAX_TRANSACTION_MS} ms`);
    }
  };
}

const RUNNERS = new WeakMap<ServerContext, CommandRunner>();

/** A runner has a buffer, which all calls of a server share. */
function runnerOf(context: ServerContext): CommandRunner {
  let runner = RUNNERS.get(context);
  if (runner === undefined) RUNNERS.set(context, (runner = new CommandRunner(() => context.limits)));
  return runner;
}

export interface CallOptions {
  readonly resp3: boolean;
  readonly isOrdered: boolean;
  readonly sequence: Key | undefined;
}

export class ProgramCall implements Call<ProgramResult>, Program<Part> {
  readonly keys: readonly Key[];
  readonly access: "read" | "write";
  readonly isOrdered: boolean;
  readonly sequence: Key | undefined;
  readonly bytes: number;
  readonly wait: Wait<ProgramResult> | undefined;
  readonly thread: RunThread;
  readonly needsThread: boolean;
  /**
   * Scripts and blocking commands can wait for long without loading the node. So admission counts their loads and
   * commits, and not the commands themselves.
   */
  readonly meter: Meter | undefined;
  /** Its share of the admitted operations, unless `meter` counts them. */
  readonly operations: number;
  readonly parts: readonly Part[];
  readonly watches: ProgramPlan["watches"];
  readonly versioned: readonly Key[];
  readonly resp3: boolean;
  note: string | null | undefined;
  readonly #context: ServerContext;
  /** Keys that the last run of a reading command found; null: they were not counted. */
  #hits: number | null = null;

  constructor(plan: ProgramPlan, options: CallOptions, context: ServerContext) {
    const { timeoutMs } = plan;
    this.keys = plan.keys;
    this.access = plan.access;
    this.isOrdered = options.isOrdered;
    this.sequence = options.sequence;
    this.bytes = plan.bytes;
    this.wait = timeoutMs === null ? undefined : { timeoutMs, until: (result) => this.#isFinal(result) };
    this.thread = context.scripts;
    this.needsThread = plan.parts.some((part) => "script" in part);
    this.meter = this.needsThread || timeoutMs !== null ? context.admission : undefined;
    this.operations = this.meter === undefined ? Math.min(plan.keys.length, MAX_OPERATIONS) : 0;
    this.parts = plan.parts;
    this.watches = plan.watches;
    this.versioned = plan.versioned;
    this.resp3 = options.resp3;
    this.note = timeoutMs === null ? undefined : null;
    this.#context = context;
  }

  run(keyspace: Keyspace): ProgramResult {
    const { limits } = this.#context;
    const runner = runnerOf(this.#context);
    const sinceMs = performance.now();
    const checkTime = this.parts.length > 1 ? timeLimit(sinceMs) : null;
    try {
      const result = runProgram(this, keyspace, limits.maxOutputBytes, (part) => {
        checkTime?.();
        assert(!("script" in part), "scripts run in their thread");
        return "plan" in part ? runner.run(part.plan, keyspace, this) : part;
      });
      if (this.access === "read") this.#hits = this.keys.filter((key) => keyspace.kindOf(key) !== null).length;
      return result;
    } finally {
      // A slow call ends its batch, so that the node does other work before the next one.
      if (performance.now() - sinceMs > SLOW_MS) keyspace.hold(Number.POSITIVE_INFINITY);
    }
  }

  portable(): Program<PortablePart> {
    const { watches, versioned, resp3, note } = this;
    const parts = this.parts.map((part) =>
      "plan" in part ? { words: wordsFrom(part.args, 0), database: part.database } : part,
    );
    return { parts, watches, versioned, resp3, note };
  }

  /** Called once, also if the client has gone. */
  onConfirmed({ traces }: ProgramResult): void {
    const { counters } = this.#context;
    if (this.#hits !== null) {
      counters.readHits += this.#hits;
      counters.readMisses += this.keys.length - this.#hits;
    }
    for (const trace of traces) applyTrace(trace, this.#context);
  }

  #isFinal({ blocked }: ProgramResult): boolean {
    if (blocked !== null) this.note = blocked.note;
    return blocked === null;
  }
}

function applyTrace(trace: ScriptTrace, server: ServerContext): void {
  const { scripts, node } = server;
  if (trace.end === "invalid") scripts.cache.delete(trace.sha);
  else if (trace.end === "ran") scripts.cache.noteRun(trace.sha, trace);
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
      Buffer.from(message, "latin1"),
      () => undefined,
      command === "spublish" ? "shard" : "channel",
    );
  }
}
