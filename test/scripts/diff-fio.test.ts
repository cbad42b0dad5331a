// Goal: `diff:fio` cannot pass without having compared. Method: false programs in the place of plogdb.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, type TestContext } from "vitest";
import { root } from "../../scripts/steps.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

function judge(source: string, { skip }: TestContext): object {
  const program = join(temporaryDirectory(), "false.mjs");
  writeFileSync(program, source);
  const words = ["scripts/diff-fio.mjs", "--json", "--seed=1", "--seeds=2", "--jobs=1", `--program=${program}`];
  const { status, stdout } = spawnSync(process.execPath, words, { cwd: root, encoding: "utf8" });
  skip(status === 3, "it needs strace and fio 3.33");
  return { status, ...JSON.parse(stdout) };
}

it("diff:fio fails a program that refuses every job", { tags: "slow" }, (context) => {
  expect(judge("process.exit(2);", context)).toMatchObject({ status: 1, compared: 0 });
});

it("diff:fio fails a program that only prints excuses", { tags: "slow" }, (context) => {
  const excuses = '"s0", "s1", "s2" exitall ends each group, in spite of create_on_open';
  expect(judge(`console.log('${excuses}');`, context)).toMatchObject({ status: 1, silent: [1, 2] });
});
