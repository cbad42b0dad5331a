// Goal: a program finds the engine after a bundler or a tracer has moved it. Method: the real tools, and a run elsewhere.
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodeFileTrace } from "@vercel/nft";
import { build } from "rolldown";
import { expect, it } from "vitest";
import { root } from "../../scripts/steps.mjs";
import { addonFile } from "../../src/storage/native/addon-file.ts";
import { writeConfig } from "../cli/command.ts";
import "../support/built.mjs";
import { freePort } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const run = (cwd: string, file: string): string =>
  execFileSync(process.execPath, [file], { cwd, encoding: "utf8", stdio: "pipe" });

it("a bundle takes the engine from the package, or from beside itself", { tags: "slow" }, async () => {
  const folder = temporaryDirectory();
  const [input, modules] = [join(folder, "main.mjs"), join(folder, "node_modules")];
  mkdirSync(modules);
  symlinkSync(root, join(modules, "plogdb"));
  writeFileSync(join(folder, "package.json"), '{ "name": "app" }');
  writeConfig(join(folder, "n1.yaml"), [1, 2], "");
  writeFileSync(
    input,
    `import { loadConfig, openNode } from "plogdb";
    console.log(loadConfig("n1.yaml", {}, {}).clusterId);
    openNode({ cluster: "c", node: "n1", data: "data", nodes: { n1: "127.0.0.1:${await freePort()}" }, storage: { size: "64MiB" } })
      .then((node) => node.ready.then(() => node.increment("runs")).then(console.log).then(() => node.close()));`,
  );
  const transform = { define: { "import.meta.url": "undefined" } }; // as in esbuild's CommonJS
  await build({ input, platform: "node", transform, output: { file: join(folder, "out.cjs"), format: "cjs" } });
  expect(run(folder, "out.cjs")).toContain("1n");
  rmSync(join(modules, "plogdb"));
  expect(() => run(folder, "out.cjs")).toThrow(/plogdb is bundled.*copy plogdb\/prebuilds\/linux/);
  cpSync(addonFile(), join(folder, "plogdb.node"));
  expect(run(folder, "out.cjs")).toMatch(/demo.*2n/s);
});

it("the files that Next.js's tracer finds are enough for a store", { tags: "slow" }, async () => {
  const folder = temporaryDirectory();
  const { fileList } = await nodeFileTrace([join(root, "dist/api/storage.js")], { base: root });
  for (const file of fileList) if (!file.startsWith("build/")) cpSync(join(root, file), join(folder, file));
  writeFileSync(
    join(folder, "main.mjs"),
    `import { openStore } from "plogdb/storage";
    const store = await openStore({ path: "data", size: "64MiB" });
    await store.put("a", "1");
    console.log(String(store.has("a")));
    await store.close();`,
  );
  expect(run(folder, "main.mjs")).toBe("true\n");
});

it("the files that the tracer finds are enough for a server with scripts", { tags: "slow" }, async () => {
  const [folder, port] = [temporaryDirectory(), await freePort()];
  const { fileList } = await nodeFileTrace([join(root, "dist/for-bundlers.js")], { base: root });
  for (const file of fileList) if (!file.startsWith("build/")) cpSync(join(root, file), join(folder, file));
  writeConfig(join(folder, "n1.yaml"), [port, await freePort()], "");
  writeFileSync(
    join(folder, "main.mjs"),
    `import { once } from "node:events";
    import { connect } from "node:net";
    import { loadConfig, openServer } from "plogdb";
    const server = await openServer(loadConfig("n1.yaml", {}, {}));
    const socket = connect(${port}, "127.0.0.1");
    socket.write('EVAL "local n = 0 for i = 1, 1e7 do n = n + 1 end return n" 0\\r\\n');
    console.log(String(await once(socket, "data")).trim());
    socket.destroy();
    await server.close();`,
  );
  expect(run(folder, "main.mjs")).toBe(":10000000\n");
});
