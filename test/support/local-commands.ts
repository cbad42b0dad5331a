// Runs data commands on keys in memory, with the executor's runs but without a node. Each command begins with no page at
// hand, so it is repeated after its misses as on a node with a cold cache.
import type { Key } from "../../src/base/key.js";
import { runCalls } from "../../src/executor/run.js";
import type { KeyEvent } from "../../src/executor/workspace.js";
import { CommandRunner } from "../../src/redis/calls/command-runner.js";
import { wrongArity } from "../../src/redis/plans/arguments.js";
import { CommandTable } from "../../src/redis/plans/command-table.js";
import { DATA_COMMANDS } from "../../src/redis/commands/data-commands.js";
import { limitsFrom } from "../../src/redis/limits.js";
import { TextArguments } from "../../src/redis/resp/stored-arguments.js";
import type { KeyState } from "../../src/values/content.js";
import { LimitError } from "../../src/values/errors.js";
import type { Keyspace } from "../../src/values/keyspace.js";
import { decodePage, type Page, PageNames, type TreeLimits, treeLimits } from "../../src/values/structures/tree.js";
import { testConfig } from "../server/harness.js";
import type { RespValue } from "./reply.js";
import { decodeReply, plainValue } from "./resp.mjs";

const TABLE = new CommandTable(DATA_COMMANDS);

export class LocalCommands {
  nowMs = 1_700_000_000_000;
  resp3 = false;
  /** Of the latest call: how often it ran, how many pages it read, and its events. */
  runs = 0;
  pagesRead = 0;
  events: readonly KeyEvent[] = [];
  readonly states = new Map<Key, KeyState>();
  readonly #limits = limitsFrom(testConfig());
  readonly #runner = new CommandRunner(() => this.#limits);
  readonly #tree: TreeLimits;
  readonly #pages = new Map<Key, Page>();
  readonly #names = new PageNames("local-commands");
  #seed = 0;

  constructor(tree: Partial<TreeLimits> = {}) {
    this.#tree = { ...treeLimits(this.#limits.maxValueBytes), ...tree };
  }

  run(...words: readonly (string | number)[]): RespValue {
    return plainValue(decodeReply(Buffer.from(this.raw(words), "latin1")));
  }

  /** The encoded reply. Nothing blocks, as in a transaction. */
  raw(words: readonly (string | number)[]): string {
    const args = new TextArguments(words.map(String));
    const first = TABLE.find(args, 0);
    const command = first?.subcommands?.find(args, 1) ?? first;
    if (command === null) throw new Error(`no data command: ${args.latin1(0)}`);
    if (!command.takes(args.argc)) return `-${wrongArity(command.spec.name).text}\r\n`;
    const plan = this.#runner.plan(command, args, { database: 0 }, { wallMs: this.nowMs, refusal: null });
    try {
      const reply = this.call((keyspace) => this.#runner.run(plan, keyspace, { resp3: this.resp3 }));
      return typeof reply === "string" ? reply : `-${reply.error}\r\n`;
    } catch (error) {
      if (error instanceof LimitError) return `-ERR ${error.message}; nothing was changed\r\n`;
      throw error;
    }
  }

  call<Result>(run: (keyspace: Keyspace) => Result): Result {
    const { states, nowMs } = this;
    const { maxValueBytes } = this.#limits;
    const input = { states, nowMs, maxValueBytes, seed: ++this.#seed, stopsAtMiss: false, recordsEvents: true };
    const pages = new Map<Key, Page | undefined>();
    for (this.runs = 1; ; this.runs++) {
      const result = runCalls(input, { pages, names: this.#names, limits: this.#tree }, 1, (_, keys) => run(keys));
      for (const key of result.missedKeys) states.set(key, { content: null, stamp: 0, position: 0 });
      for (const name of result.missedPages.keys()) pages.set(name, this.#stored(name));
      if (result.isVoid) continue;
      for (const { name, bytes } of result.pages) this.#pages.set(name, decodePage(bytes));
      for (const { name } of result.garbage) this.#pages.delete(name);
      for (const [key, { next }] of result.changes) {
        const stamp = (states.get(key)?.stamp ?? 0) + 1;
        states.set(key, { content: next, stamp, position: stamp });
      }
      this.pagesRead = pages.size;
      this.events = result.events;
      if (result.calls[0]?.isThrown === true) throw result.calls[0].value;
      return result.calls[0]?.value as Result;
    }
  }

  #stored(name: Key): Page {
    const page = this.#pages.get(name);
    if (page === undefined) throw new Error("a tree reaches a page that was freed");
    return page;
  }
}
