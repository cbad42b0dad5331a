/** Runs batches of programs with scripts: in their thread, which has a cache of pages of its own, or on the event loop. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { Guesses } from "../../executor/guesses.ts";
import { type RunResult, runCalls } from "../../executor/run.ts";
import { LimitError } from "../../values/errors.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { decodePage, type Page, PageCache, PageNames } from "../../values/structures/tree.ts";
import { type PortableCall, type ProgramResult, runPrograms, thrownText } from "../calls/program.ts";
import {
  HAS_MISSED,
  type Run,
  RUN_INDEX,
  USED_KEYS,
  type RunsMessage,
  type Thrown,
  type WorkerSettings,
} from "./protocol.ts";
import { ScriptEnvironment } from "./script-commands.ts";
import { ScriptMachine } from "./script-machine.ts";
import type { Budget } from "./lua/budget.ts";
import type { ReceiverCounts } from "../../base/receiver-counts.ts";
import { TextArguments } from "../resp/stored-arguments.ts";
import type { Clock } from "../../base/clock.ts";
import { type Packed, Packer, Unpacker } from "./packing.ts";
import { timeLimit } from "../calls/time-limit.ts";

const CACHE_BYTES = 32 * 1024 * 1024;
/** After this time no further run of a message begins. So each run has nearly the whole time limit. */
const MESSAGE_MS = 5;
/** After this time a run takes no further call, so that many short scripts do not reach the limit of one. */
const BATCH_MS = 200;

export type ProgramRun = Run<PortableCall>;

export class ScriptRuns {
  readonly #settings: WorkerSettings;
  readonly #environment: ScriptEnvironment;
  readonly #machine: ScriptMachine;
  readonly #cache = new PageCache(CACHE_BYTES);
  readonly #guesses = new Guesses();
  readonly #packer = new Packer();
  readonly #unpacker = new Unpacker();
  readonly #names: PageNames;
  readonly #clock: Pick<Clock, "tick">;

  constructor(settings: WorkerSettings, clock = { tick: () => performance.now() }, budget: Budget | null = null) {
    this.#clock = clock;
    this.#settings = settings;
    this.#environment = new ScriptEnvironment(settings, budget);
    this.#machine = new ScriptMachine(settings, this.#environment);
    this.#names = new PageNames(settings.pageSeed);
  }

  answer(message: Packed): Packed {
    return this.#packer.pack(this.runFirst(this.#unpacker.unpack(message) as RunsMessage<PortableCall>));
  }

  /** The results of the first runs, at least of one. */
  runFirst({ runs, receivers }: RunsMessage<PortableCall>): readonly RunResult[] {
    if (receivers !== undefined) this.#environment.receivers.follow(receivers);
    const { progress } = this.#settings;
    const untilMs = this.#clock.tick() + MESSAGE_MS;
    const results: RunResult[] = [];
    for (const run of runs) {
      Atomics.store(progress, RUN_INDEX, results.length);
      Atomics.store(progress, HAS_MISSED, 0);
      results.push(this.run(run));
      if (this.#clock.tick() > untilMs) break;
    }
    return results;
  }

  /** `receivers`: the node's own table, in place of a copy. */
  run({ input, limits, pages, programs, clockRefusal }: ProgramRun, receivers?: ReceiverCounts): RunResult {
    const environment = this.#environment;
    if (receivers !== undefined) environment.receivers = receivers;
    const maxValueBytes = Math.min(input.maxValueBytes, this.#settings.limits.maxValueBytes);
    if (environment.limits.maxValueBytes !== maxValueBytes)
      environment.limits = { ...environment.limits, maxValueBytes };
    environment.now = { wallMs: input.nowMs, refusal: clockRefusal };
    environment.stopsAtMiss = input.stopsAtMiss;
    const parts = {
      pages: { get: (name: Key) => this.#page(name, pages) },
      names: this.#names,
      limits,
      guesses: this.#guesses,
      onMiss: this.#onMiss,
      onKeys: this.#onKeys,
    };
    const untilMs = this.#clock.tick() + BATCH_MS;
    const result = runCalls(input, parts, programs.length, (at, keyspace) => {
      const results = this.#runCall(programs[at], keyspace);
      if (this.#clock.tick() > untilMs) keyspace.hold(Number.POSITIVE_INFINITY);
      return results;
    });
    if (environment.budget === null)
      for (const { name, bytes } of result.pages) this.#cache.set(name, decodePage(bytes));
    const sent = portable(result);
    this.#guesses.learn(input.states, sent);
    return sent;
  }

  readonly #onKeys = (count: number): void => {
    this.#settings.progress[USED_KEYS] = count;
  };

  readonly #onMiss = (): void => {
    this.#environment.misses++;
    Atomics.store(this.#settings.progress, HAS_MISSED, 1);
  };

  #page(name: Key, sent: ProgramRun["pages"]): Page | undefined {
    const cached = this.#cache.get(name);
    const bytes = cached === undefined ? sent.get(name) : undefined;
    if (bytes === undefined) return cached;
    const page = decodePage(bytes);
    this.#cache.set(name, page);
    return page;
  }

  #runCall(call: PortableCall | undefined, keyspace: Keyspace): readonly ProgramResult[] {
    assert(call !== undefined, "a run has programs for each call");
    const environment = this.#environment;
    const { runner, limits, now } = environment;
    const hasScript = call.programs.some(({ parts }) => parts.some((part) => "script" in part));
    const checkTime = hasScript ? null : timeLimit(performance.now());
    return runPrograms(call.programs, keyspace, { limits, clock: this.#clock }, (part, traces) => {
      checkTime?.();
      if ("error" in part) return part;
      if (environment.budget !== null)
        environment.spendOn("words" in part ? environment.commands.resolve(new TextArguments(part.words)) : null);
      if ("script" in part) return this.#machine.run(part.script, keyspace, traces);
      return runner.runWords(part, now, keyspace, call);
    });
  }
}

function portable(result: RunResult): RunResult {
  if (!result.calls.some(({ isThrown }) => isThrown)) return result;
  return {
    ...result,
    calls: result.calls.map((call) => (call.isThrown ? { ...call, value: thrownOf(call.value) } : call)),
  };
}

function thrownOf(error: unknown): Thrown {
  return error instanceof LimitError ? { limit: error.message } : { reply: thrownText(error) };
}
