// Goal: a shell completes commands, options and words. Method: a real bash with the script for a small program.
import { spawnSync } from "node:child_process";
import { Command } from "commander";
import { expect, it } from "vitest";
import { completionScript } from "../../src/tools/common/completion.ts";

const program = new Command("plogdb");
const cluster = program.command("cluster").description("it's a cluster").option("--json", "lines");
cluster.command("drain <node> <on|off>").option("--config <file>", "file");
program.command("server").option("--config <file>", "file");

/** What bash offers for the last word. */
function offered(...words: readonly string[]): readonly string[] {
  const script = `${completionScript(program, "bash")}
    COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _plogdb; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const { stdout, stderr } = spawnSync("bash", ["-c", script, "bash", ...words], { encoding: "utf8" });
  expect(stderr).toBe("");
  return stdout.trim().split("\n");
}

it("completes commands, options and words in bash", () => {
  expect(offered("plogdb", "")).toEqual(["cluster", "server", "--help"]);
  expect(offered("plogdb", "cluster", "d")).toEqual(["drain"]);
  expect(offered("plogdb", "cluster", "drain", "n1", "o")).toEqual(["on", "off"]);
  expect(offered("plogdb", "server", "--c")).toEqual(["--config"]);
});

it("makes scripts for zsh and fish, and refuses other shells", () => {
  expect(completionScript(program, "zsh")).toContain("bashcompinit");
  expect(completionScript(program, "fish")).toContain("-f -a drain");
  expect(() => completionScript(program, "tcsh")).toThrow("use bash, zsh or fish");
});
