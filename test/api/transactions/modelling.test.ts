// The examples of the page on data modelling run as one program, and give the results that they show.
import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { root } from "../../../scripts/steps.mjs";
import "../../support/built.mjs";
import { blocksOf } from "../../support/manual.ts";

it("has recipes that work", { tags: "slow" }, () => {
  const page = blocksOf("docs/use/modelling.md")
    .map(({ text }) => text)
    .join("\n");
  const checked = page.replace(/^(.*); \/\/ => (.*)$/gm, 'deepStrictEqual($1, $2); console.log("checked");');
  const input = `import { deepStrictEqual } from "node:assert";\n${checked}`;
  const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module"], {
    cwd: root,
    input,
    encoding: "utf8",
  });
  expect([stderr, stdout]).toEqual(["", "checked\n".repeat(page.split("// =>").length - 1)]);
});
