// Goal: the storage example works as its README describes, over several runs. Method: the program itself, started like
// a reader would, with its own directory.
import { execFileSync, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import "../support/built.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const PROGRAM = fileURLToPath(new URL("../../examples/storage/todo.mjs", import.meta.url));

it("the to-do list keeps its items between runs, and reports errors", () => {
  const directory = temporaryDirectory();
  const todo = (...words: string[]) => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [PROGRAM, directory, ...words], {
      encoding: "utf8",
    });
    return { status, text: stdout + stderr };
  };
  expect(todo("add", "buy", "milk")).toEqual({ status: 0, text: "1. buy milk\n" });
  expect(todo("add", "water the plants")).toEqual({ status: 0, text: "2. water the plants\n" });
  expect(todo("done", "1")).toEqual({ status: 0, text: "" });
  expect(todo("add", "rest")).toEqual({ status: 0, text: "3. rest\n" });
  expect(todo("list")).toEqual({ status: 0, text: "2. water the plants\n3. rest\n" });
  expect(todo("done", "9")).toEqual({ status: 1, text: "there is no item 9\n" });
  expect(todo("dance").status).toBe(1);
});

it("the job queue runs each job once, the oldest first", () => {
  const words = [fileURLToPath(new URL("../../examples/storage/queue.mjs", import.meta.url)), temporaryDirectory()];
  const queue = (...more: string[]): string =>
    execFileSync(process.execPath, [...words, ...more], { encoding: "utf8" });
  const jobs = Array.from({ length: 30 }, (_, i) => `job ${i}`);
  queue("add", ...jobs);
  expect(queue("list")).toBe(`${jobs.join("\n")}\n`);
  expect(queue("work")).toBe(jobs.map((job, i) => `done ${i + 1}: ${job}\n`).join(""));
  expect(queue("list")).toBe("");
});
