/**
 * A task is a job that is too long for a run (C41). A run orders it by name and with plain data, because the run may take
 * place in another thread. Its result depends on nothing but its order.
 */
import { assert } from "../../base/assert.ts";
import type { PageOrigin } from "../structures/page.ts";
import type { TreeImage } from "../structures/tree-image.ts";
import { Tree } from "../structures/tree.ts";
import { type Steps, Work, type WorkHost } from "./work.ts";

export interface Task<Input, Result> {
  readonly name: string;
  readonly steps: (work: Work, input: Input) => Steps<Result>;
}

export interface TaskOrder {
  readonly name: string;
  readonly input: unknown;
  readonly sources: readonly TreeImage[];
  /** Of its new pages. Null: it only reads. */
  readonly origin: PageOrigin | null;
}

export interface DoneTask {
  readonly order: TaskOrder;
  readonly result: unknown;
  readonly written: Work["written"];
}

const TASKS = new Map<string, Task<never, unknown>>();

export function defineTask<Input, Result>(name: string, steps: Task<Input, Result>["steps"]): Task<Input, Result> {
  assert(!TASKS.has(name), "tasks have different names");
  TASKS.set(name, { name, steps });
  return { name, steps };
}

export function* stepsOfTask(order: TaskOrder, host: WorkHost): Steps<DoneTask> {
  const task = TASKS.get(order.name);
  assert(task !== undefined, "all threads of a process define the same tasks");
  const work = new Work(
    host,
    order.sources.map((image) => Tree.ofImage(image, host)),
  );
  // `Keyspace.perform` has checked the type of the input.
  const result = yield* task.steps(work, order.input as never);
  return { order, result, written: work.written };
}
