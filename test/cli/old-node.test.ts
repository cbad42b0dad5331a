// Goal: on a Node that is too old, the command and each entry of the library end with one sentence, and touch no file.
// Method: this Node, which reports another version, and the real old one in PLOGDB_OLD_NODE, which lacks our syntax too.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { LIBRARY_ENTRIES } from "../../scripts/bundles.mjs";
import { COMMAND, DIST } from "../support/built.mjs";
import { ServerProcess } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const OLD_NODE = process.env["PLOGDB_OLD_NODE"];
const SENTENCE = /^plogdb needs Node\.js 26 or newer, but this is Node\.js 2[0-5]\.\d+\.\d+\.\n$/;

function imitatedOldNode(): string[] {
  const imitation = join(temporaryDirectory(), "version.cjs");
  writeFileSync(imitation, 'Object.defineProperty(process.versions, "node", { value: "25.9.0" });');
  return [process.execPath, "--require", imitation];
}

async function run([node = "", ...words]: readonly string[]) {
  const cwd = temporaryDirectory();
  const child = new ServerProcess(node, words, cwd);
  return { code: await child.exited, stdout: child.stdout, stderr: child.stderr, files: readdirSync(cwd) };
}

describe.each([
  ["a Node that reports version 25", imitatedOldNode, true],
  ["a real old Node", () => [OLD_NODE ?? ""], OLD_NODE !== undefined],
])("on %s", (_, oldNode, isThere) => {
  it.runIf(isThere)("the command ends with one sentence, and makes no file", async () => {
    const ended = await run([...oldNode(), COMMAND, "cluster", "up", "--dir", "data", "--size", "64MiB"]);
    expect(ended).toEqual({ code: 2, stdout: "", stderr: expect.stringMatching(SENTENCE), files: [] });
  });

  it.runIf(isThere).each(LIBRARY_ENTRIES)("the import of %s fails with that sentence", async (entry) => {
    const file = JSON.stringify(join(DIST, `${entry}.js`));
    const ended = await run([...oldNode(), "-e", `import(${file}).catch((error) => console.log(error.message))`]);
    expect(ended).toMatchObject({ stdout: expect.stringMatching(SENTENCE), stderr: "" });
  });
});
