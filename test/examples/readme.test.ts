// Goal: the program on the first page works. Method: its text, run with a free port and a temporary directory.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../scripts/steps.mjs";
import "../support/built.mjs";
import { freePort } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.js";

it("the README's program prints what it has written", async () => {
  const [, text = ""] = /```js\n(.*?)```/s.exec(readFileSync(join(root, "README.md"), "utf8")) ?? [];
  const program = text.replace("7501", String(await freePort())).replace("demo-data", temporaryDirectory());
  const words = ["--input-type=module", "--eval", program];
  expect(execFileSync(process.execPath, words, { cwd: root, encoding: "utf8" })).toBe("hello\n");
});
