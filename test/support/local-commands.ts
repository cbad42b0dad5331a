// Runs data commands on keys in memory, with the executor's runs but without a node. Each command begins with no page at
// hand, so it is repeated after its misses as on a node with a cold cache.
import type { Key } from "../../src/base/key.ts";
import { runCalls } from "../../src/executor/run.ts";
import type { KeyEvent } from "../../src/executor/workspace.ts";
import { CommandRunner } from "../../src/redis/calls/command-runner.ts";
import { wrongArity } from "../../src/redis/plans/arguments.ts";
import { CommandTable } from "../../src/redis/plans/command-table.ts";
import { DATA_COMMANDS } from "../../src/redis/commands/data-commands.ts";
import { limitsFrom } from "../../src/redis/limits.ts";
import { TextArguments } from "../../src/redis/resp/stored-arguments.ts";
import type { KeyState } from "../../src/values/content.ts";
import { LimitError } from "../../src/values/errors.ts";
import type { Keyspace } from "../../src/values/keyspace.ts";
import {
  decodePage,
  type Garbage,
  garbageOf,
  type NewPage,
  type Page,
  PageCache,
  PageNames,
  treeLimits,
  type TreeLimits,
} from "../../src/values/structures/tree.ts";
import { testConfig } from "../server/harness.ts";
import type { RespValue } from "./reply.ts";
import { decodeReply, plainValue } from "./resp.mjs";
import { type TaskOutcome, TaskRunner } from "../../src/executor/tasks/task-runner.ts";
import type { DoneTask, TaskOrder } from "../../src/values/tasks/task.ts";
import { garbageBelow } from "../../src/values/structures/page.ts";
import type { PageStore } from "../../src/executor/loads.ts";
import type { DataPlan } from "../../src/redis/plans/data-plan.ts";

const TABLE = new CommandTable(DATA_COMMANDS);

export class LocalCommands {
  nowMs = 1_700_000_000_000;
  resp3 = false;
  /** Of the latest call: how often it ran, how many pages it read and wrote, and its events. */
  runs = 0;
  pagesRead = 0;
  pagesWritten = 0;
  /** The names of all tasks so far. */
  readonly tasks: string[] = [];
  events: readonly KeyEvent[] = [];
  readonly states = new Map<Key, KeyState>();
  readonly #limits = limitsFrom(testConfig());
  readonly #runner = new CommandRunner(() => this.#limits);
  readonly #tree: TreeLimits;
  readonly #pages = new Map<Key, Uint8Array>();
  readonly #names = new PageNames("local-commands");
  #seed = 0;

  constructor(tree: Partial<TreeLimits> = {}) {
    this.#tree = { ...treeLimits(this.#limits.maxValueBytes), ...tree };
  }

  run(...words: readonly (string | number)[]): RespValue {
    return plainValue(decodeReply(Buffer.from(this.raw(words), "latin1")));
  }

  /** The encoded replies of a transaction. Nothing blocks. */
  raw(...commands: readonly (readonly (string | number)[])[]): string {
    const plans = commands.map((words) => this.#plan(words));
    try {
      const replies = this.call((keyspace) =>
        plans.map((plan) => this.#runner.run(plan, keyspace, { resp3: this.resp3 })),
      );
      return replies.map((reply) => (typeof reply === "string" ? reply : `-${reply.error}\r\n`)).join("");
    } catch (error) {
      if (error instanceof LimitError) return `-ERR ${error.message}; nothing was changed\r\n`;
      throw error;
    }
  }

  #plan(words: readonly (string | number)[]): DataPlan {
    const args = new TextArguments(words.map(String));
    const first = TABLE.find(args, 0);
    const command = first?.subcommands?.find(args, 1) ?? first;
    if (command === null) throw new Error(`no data command: ${args.latin1(0)}`);
    if (!command.takes(args.argc)) return wrongArity(command.spec.name);
    return this.#runner.plan(command, args, { database: 0 }, { wallMs: this.nowMs, refusal: null });
  }

  call<Result>(run: (keyspace: Keyspace) => Result): Result {
    const { states, nowMs } = this;
    const { maxValueBytes } = this.#limits;
    const tasks = { done: [] as DoneTask[], longElements: this.#tree.longElements, maxWork: Infinity };
    this.pagesRead = this.pagesWritten = 0;
    const input = { tasks, states, nowMs, maxValueBytes, seed: ++this.#seed, stopsAtMiss: false, recordsEvents: true };
    const pages = new Map<Key, Page | undefined>();
    for (this.runs = 1; ; this.runs++) {
      const result = runCalls(input, { pages, names: this.#names, limits: this.#tree }, 1, (_, keys) => run(keys));
      for (const key of result.missedKeys) states.set(key, { content: null, stamp: 0, position: 0 });
      for (const name of result.missedPages.keys()) pages.set(name, decodePage(this.#stored(name)));
      if (result.tasks?.missed) tasks.done.push(this.#perform(result.tasks.missed.order));
      if (result.isVoid) continue;
      this.#write(result.pages);
      this.#free(result.garbage);
      for (const [key, { next }] of result.changes) {
        const stamp = (states.get(key)?.stamp ?? 0) + 1;
        states.set(key, { content: next, stamp, position: stamp });
      }
      this.pagesRead += pages.size;
      this.events = result.events;
      if (result.calls[0]?.isThrown === true) throw result.calls[0].value;
      return result.calls[0]?.value as Result;
    }
  }

  /** The number of stored pages that no key reaches. Throws if a key lacks a page. */
  countOrphans(): number {
    const roots = [...this.states.values()].flatMap(({ content }) =>
      content === null || content.kind === "string" ? [] : garbageOf(content.value),
    );
    const reached = this.#below(roots);
    for (const name of reached) this.#stored(name);
    return this.#pages.size - reached.length;
  }

  #below(all: readonly Garbage[]): Key[] {
    return all.flatMap(({ name, isSubtree }) => [
      name,
      ...(isSubtree ? this.#below(garbageBelow(decodePage(this.#stored(name)).node)) : []),
    ]);
  }

  #write(pages: readonly NewPage[]): void {
    this.pagesWritten += pages.length;
    for (const { name, bytes } of pages) this.#pages.set(name, bytes);
  }

  #free(garbage: readonly Garbage[]): void {
    for (const name of this.#below(garbage)) this.#pages.delete(name);
  }

  #perform(order: TaskOrder): DoneTask {
    const [steps, outcomes] = [[] as (() => void)[], [] as TaskOutcome[]];
    const store: PageStore = {
      cache: new PageCache(0),
      names: this.#names,
      limits: this.#tree,
      load: (names, done) => {
        this.pagesRead += names.length;
        done(names.map((name) => this.#stored(name)));
      },
      write: (pages, done) => {
        this.#write(pages);
        done(null);
      },
      onWritten: (page) => this.#write([page]),
      free: (garbage) => this.#free(garbage),
      discard: (pages) => pages.forEach(({ name }) => this.#pages.delete(name)),
    };
    this.tasks.push(order.name);
    new TaskRunner(store, { defer: (step) => steps.push(step) }, order, (outcome) => outcomes.push(outcome));
    while (steps.length > 0) steps.pop()?.();
    const [outcome] = outcomes;
    if (typeof outcome === "object" && "order" in outcome) return outcome;
    throw typeof outcome === "object" && "error" in outcome ? outcome.error : new Error("the task has failed");
  }

  #stored(name: Key): Uint8Array {
    const page = this.#pages.get(name);
    if (page === undefined) throw new Error("a tree reaches a page that was freed");
    return page;
  }
}
