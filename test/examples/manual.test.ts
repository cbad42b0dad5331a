// Goal: every program of the manual runs as it is printed, in as many processes as its text says. Method: only addresses
// and the names of nodes are changed. The fragments of a page run in their order, in the first program of the library.
import { execFile } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { root } from "../../scripts/steps.mjs";
import "../support/built.mjs";
import { blocksOf } from "../support/manual.ts";
import { freePorts } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { projectPaths } from "../tidy/project.ts";

/** Their programs need servers, and run in the tests of these pages. */
const TESTED_ELSEWHERE = [
  "docs/use/ioredis.md",
  "docs/use/node-redis.md",
  "docs/use/guide.md",
  "docs/use/modelling.md",
  "docs/operate/deploy.md",
];
const BLOCKS = projectPaths()
  .filter((page) => /^docs.*\.md$/.test(page) && !TESTED_ELSEWHERE.includes(page))
  .flatMap((page) => blocksOf(page).flatMap(({ language, text }) => (language === "js" ? text : [])));
const FIRST = BLOCKS.find((text) => text.includes('n3: "10.0.0.3')) ?? "";
const JOINING = BLOCKS.find((text) => text.includes("// On the new machine")) ?? "";
const CLIENT = BLOCKS.find((text) => text.includes("await connect(")) ?? "";
// readme.test.ts runs the program that takes the name of its node as an argument.
const OTHERS = BLOCKS.filter((text) => ![FIRST, JOINING, CLIENT].includes(text) && !text.includes("process.argv[2]"));
const OPENING = FIRST.slice(0, FIRST.indexOf("await node.set"));
const NAMES = ["n1", "n2", "n3"];

const at = (name: string, program: string): string => program.replaceAll(/(node: "|data\/)n1/g, `$1${name}`);

/** Makes a project that has installed the package. Returns a function that runs a program there, and gives its output. */
async function project(): Promise<(program: string) => Promise<string>> {
  const [cwd, addresses] = [temporaryDirectory(), (await freePorts(5)).map((port) => `127.0.0.1:${port}`)];
  const [client, peer] = addresses;
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(root, join(cwd, "node_modules/plogdb"));
  const config = { cluster: "demo", node: "n1", data: ["n1"], listen: client, peer, nodes: { n1: { peer, client } } };
  writeFileSync(join(cwd, "n1.yaml"), JSON.stringify(config));
  let count = 0;
  return async (program) => {
    const file = join(cwd, `${++count}.mjs`);
    writeFileSync(
      file,
      program.replaceAll(/10\.0\.0\.(\d):7101/g, (_, number: string) => addresses[Number(number)] ?? ""),
    );
    const running = promisify(execFile)(process.execPath, [file], { cwd });
    onTestFinished(async () => {
      running.child.kill("SIGKILL");
      await Promise.allSettled([running]);
    });
    const { stdout, stderr } = await running;
    expect(stderr).toBe("");
    return stdout;
  };
}

describe("the manual", { tags: "slow" }, () => {
  it("has a first program that ends on all three machines", async () => {
    const run = await project();
    expect(FIRST).toContain("node.close()");
    await Promise.all(NAMES.map((name) => run(at(name, FIRST))));
  });

  it("has further programs that end without a warning", async () => {
    const programs = OTHERS.filter((text) => text.includes("import "));
    expect(programs.length).toBeGreaterThan(7);
    for (const program of programs) await (await project())(program);
  });

  it("has a client that writes to that cluster", async () => {
    const run = await project();
    // n1 runs the client once it is ready. The others end only if they fail.
    const check = 'console.log(await node.increment("documents", 0)); await node.close();';
    const programs = [OPENING + CLIENT + check, at("n2", OPENING), at("n3", OPENING)];
    expect(await Promise.race(programs.map(run))).toBe("1n\n");
  });

  it("has fragments that work in that cluster, up to a fourth machine", async () => {
    const run = await project();
    const [onNewMachine = "", atAnyNode] = JOINING.split(/^(?=\/\/ At any node)/m);
    const fragments = OTHERS.filter((text) => !text.includes("import ")).map((text) => `{\n${text}}`);
    const steps = [
      'await node.set("ann", "100");',
      ...fragments,
      "while ((await node.status()).spares.length === 0) await setTimeout(50);",
      atAnyNode,
      'console.log((await node.status()).members.length, await node.increment("bob", 0)); await node.close();',
    ];
    // The others end only if they fail.
    const others = [at("n2", OPENING), at("n3", OPENING), `import { openNode } from "plogdb";\n${onNewMachine}`];
    const printed = await Promise.race([OPENING + steps.join("\n"), ...others].map(run));
    expect(printed).toBe("17\nsnapshot 2 7\nentry 3 +10\n4 30n\n");
  });
});
