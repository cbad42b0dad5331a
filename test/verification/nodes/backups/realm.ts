/**
 * Runs the product's backup, which uses promises, within a seed. Its modules are loaded once more, unchanged, into a
 * second JavaScript realm. That realm has its own queue of microtasks, which runs only when this file says so.
 *
 * Each piece of work belongs to a simulated process. It gets the timers of that process, stops and dies with it, and writes
 * its files to memory. All other modules are the ordinary ones. If one of them makes the backup wait for a promise of the
 * main realm, the backup never ends, and the run fails.
 */
import * as crypto from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { compileFunction, createContext, runInContext, Script } from "node:vm";
import { transformSync } from "rolldown/utils";
import { assert } from "../../../../src/base/assert.ts";
import type { TimerHandle } from "../../../../src/base/clock.ts";
import type { Random } from "../../../../src/base/random.ts";
import type { NodeProcess } from "../../../../src/sim/nodes.ts";
import type { VirtualTime } from "../../../../src/sim/virtual-time.ts";
import { MemoryFiles, type Promising } from "./memory-files.ts";

/** The modules with promises, timers or files. */
const INSIDE =
  /^(backup\/|services\/backup\/|(api\/node\/backup|node\/promises|services\/common\/(run-admitted|shared-setting))\.ts$)/;

export interface Owner {
  readonly process: NodeProcess;
  readonly time: VirtualTime;
  readonly random: Random;
}

type Exports = Record<string, unknown>;
type Adopt = <In, Out>(run: (value: In) => Out) => (value: In) => Out;
type Settle = (value: unknown) => void;
type Executor = (resolve: Settle, reject: Settle) => void;

const SOURCES = fileURLToPath(new URL("../../../../src", import.meta.url));

/** Removes the types of a module, and turns its imports and exports into the body of a function. */
export function asFunctionBody(path: string): string {
  const { code } = transformSync(path, readFileSync(path, "utf8"));
  const names: string[] = [];
  const body = code
    .replaceAll(/^import (\{[^}]*\}) from ("[^"]+");/gm, (_, list: string, from: string) => {
      return `const ${list.replaceAll(" as ", ": ")} = require(${from});`;
    })
    .replaceAll(/^import ("[^"]+");/gm, "require($1);")
    .replaceAll(/^export ((?:async )?(?:function\*?|const|class) (\w+))/gm, (_, declaration: string, name: string) => {
      names.push(name);
      return declaration;
    });
  return `"use strict"; ${body}\nreturn { ${names.join(", ")} };`;
}

class Realm {
  readonly #context = createContext({}, { microtaskMode: "afterEvaluate" });
  readonly #nothing = new Script("");
  /** Wraps a function in one of the realm. A microtask joins the queue of the realm to which its function belongs. */
  readonly #adopted = this.#evaluate("(run) => (value) => run(value)") as Adopt;
  readonly files = new MemoryFiles(this.#evaluate("async (make) => make()") as Promising);
  readonly #modules = new Map<string, Exports>();
  /** Instances of these cross between the realms. */
  readonly #globals = {
    ...{ Buffer, Uint8Array, ArrayBuffer, Map, Set, Error, TypeError, RangeError, process },
    ...{ Promise: this.#ownedPromise(), Date: this.#virtualDate() },
  };
  readonly #replacements: Readonly<Record<string, object>> = {
    "node:fs": this.files.sync,
    "node:fs/promises": this.files.promises,
    "node:crypto": {
      ...crypto,
      randomBytes: (length: number) => this.#randomBytes(length),
      randomUUID: () => this.#randomBytes(18).toString("hex"),
    },
    "storage/file-sync.ts": { syncFile: (handle: { sync(): Promise<void> }) => handle.sync() },
    "storage/make-directory.ts": { makeDirectory: () => undefined },
    "storage/real-timers.ts": this.#timers(),
  };
  #running: Owner | null = null;

  /** `name`: a path below src/, such as "backup/writer.ts". */
  load(name: string): unknown {
    const known = this.#replacements[name] ?? this.#modules.get(name);
    if (known !== undefined) return known;
    const path = join(SOURCES, name);
    const outside = createRequire(path);
    if (!INSIDE.test(name)) return outside(path);
    const require = (id: string): unknown =>
      id.startsWith(".")
        ? this.load(relative(SOURCES, join(dirname(path), id)).replaceAll(sep, "/"))
        : (this.#replacements[id] ?? outside(id));
    const given = { ...this.#globals, require };
    const options = { filename: path, parsingContext: this.#context };
    const define = compileFunction(asFunctionBody(path), Object.keys(given), options);
    const exports = (define as (...all: unknown[]) => Exports)(...Object.values(given));
    this.#modules.set(name, exports);
    return exports;
  }

  /** Call it in an event of the owner's process. */
  run<T>(owner: Owner, work: () => Promise<T>, done: (result: T) => void, fail: (error: unknown) => void): void {
    void this.enter(owner, () => work().then(this.#adopted(done)).catch(this.#adopted(fail)));
  }

  /** Like `first.then(next)`, for callers outside the realm. */
  after<T>(first: Promise<unknown>, next: () => Promise<T>): Promise<T> {
    return first.then(this.#adopted(next));
  }

  #evaluate(source: string): unknown {
    return runInContext(source, this.#context);
  }

  get #owner(): Owner {
    assert(this.#running !== null, "code of the realm runs for a process");
    return this.#running;
  }

  /** Calls code of the realm from an event of the owner's process, and then runs its microtasks. */
  enter<T>(owner: Owner, run: () => T): T {
    if (this.#running === owner) return run();
    assert(this.#running === null, "one process runs at a time");
    this.#running = owner;
    try {
      const result = run();
      this.#nothing.runInContext(this.#context);
      return result;
    } finally {
      this.#running = null;
    }
  }

  /** A promise that a callback settles continues right after the present event, if its process runs. */
  #ownedPromise(): PromiseConstructor {
    const owned = (owner: Owner, settle: Settle): Settle =>
      this.#adopted((value) => {
        if (this.#running === owner) settle(value);
        else owner.time.after(0, () => owner.process.events.enter(() => this.enter(owner, () => settle(value))));
      });
    return new Proxy(this.#evaluate("Promise") as PromiseConstructor, {
      construct: (Original, [executor]: Executor[]) => {
        const owner = this.#owner;
        return new Original((resolve, reject) => executor?.(owned(owner, resolve), owned(owner, reject)));
      },
    });
  }

  #virtualDate(): DateConstructor {
    const now = (): number => this.#owner.process.clock.wallMs();
    return new Proxy(Date, {
      construct: () => new Date(now()),
      get: (_, name) => (name === "now" ? now : (Reflect.get(Date, name) as unknown)),
    });
  }

  #randomBytes(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.#owner.random.below(256)));
  }

  #timers(): object {
    const setTimeout = (run: () => void, ms: number): TimerHandle & { refresh(): void } => {
      const owner = this.#owner;
      const begin = (): TimerHandle => owner.process.clock.after(Math.ceil(ms), () => this.enter(owner, run));
      let timer = begin();
      return {
        cancel: () => timer.cancel(),
        refresh: () => {
          timer.cancel();
          timer = begin();
        },
      };
    };
    return {
      setTimeout,
      clearTimeout: (timer?: TimerHandle) => timer?.cancel(),
      sleep: (ms: number) => new this.#globals.Promise<void>((resolve) => setTimeout(resolve, ms)),
      elapsedMs: () => this.#owner.process.clock.microseconds() / 1000,
      // The only interval shows other backups that a directory is in use, and each backup has its own here.
      setInterval: () => ({ unref: () => undefined }),
      clearInterval: () => undefined,
    };
  }
}

/** One for all runs, so that mutants can patch its classes. It keeps nothing between them but files. */
export const realm = new Realm();
