// Goal: every command creates the directory that it is given, or ends with an error.
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { makeDirectory } from "../../src/storage/make-directory.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

it("creates a directory and those above it for the owner only, and leaves an existing one", () => {
  const path = join(temporaryDirectory(), "a", "b");
  makeDirectory(path);
  makeDirectory(path);
  expect(statSync(path).mode & 0o777).toBe(0o700);
});

it("fails below a file, and where the system allows no directories", () => {
  const file = join(temporaryDirectory(), "file");
  writeFileSync(file, "");
  expect(() => makeDirectory(join(file, "a"))).toThrow(/ENOTDIR|EEXIST/);
  expect(() => makeDirectory("/proc/plogdb/a")).toThrow("ENOENT");
});
