// Goal: the program on the first page works, and grows as the manual says. Method: their texts, with free ports.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../../scripts/steps.mjs";
import "../support/built.mjs";
import { freePorts } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { endWithUs } from "../support/reaper.mjs";

function programOf(file: string, after: string, data: string): string {
  const text = readFileSync(join(root, file), "utf8");
  return /```js\n(.*?)```/s.exec(text.slice(text.indexOf(after)))?.[1]?.replace("demo-data", data) ?? "";
}

const wordsFor = (program: string): string[] => ["--input-type=module", "--eval", program];
const run = (program: string): string =>
  execFileSync(process.execPath, wordsFor(program), { cwd: root, encoding: "utf8", stdio: "pipe" });

it("the README's program prints what it has written, and grows to three nodes", { tags: "essential" }, async () => {
  const [ports, folder] = [await freePorts(4), temporaryDirectory()];
  const first = programOf("README.md", "", join(folder, "n1")).replaceAll("7501", String(ports[0]));
  expect(run(first)).toBe("hello, visitor 1\n");
  const listed = first.replace("nodes: {", `nodes: { n2: "127.0.0.1:${ports[2]}", n3: "127.0.0.1:${ports[3]}",`);
  expect(() => run(listed)).toThrow(/"join".*addNodes.*From one node to three/);

  const start = (name: string) => {
    const program = programOf("docs/use/library.md", "### From one node to three", join(folder, name))
      .replaceAll(/10\.0\.0\.(\d):7501/g, (_, number) => `127.0.0.1:${ports[Number(number)]}`)
      .replace("await node.ready", 'console.log("open"); await node.ready');
    const child = spawn(process.execPath, [...wordsFor(program), "program", name], { cwd: root });
    endWithUs(child);
    const closed = once(child, "close");
    const kill = async (): Promise<void> => {
      child.kill("SIGKILL");
      await closed;
    };
    onTestFinished(kill);
    let text = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (text += String(chunk)));
    return { kill, prints: (line: string) => expect.poll(() => text).toContain(`${line}\n`) };
  };
  const nodes = [];
  for (const name of ["n2", "n1", "n3"]) {
    nodes.push(start(name));
    await nodes.at(-1)?.prints("open");
  }
  for (const node of nodes) await node.prints("hello");
  for (const node of nodes) await node.kill();
  for (const node of [start("n2"), start("n3")]) await node.prints("hello");
  await start("n1").prints("hello");
});
