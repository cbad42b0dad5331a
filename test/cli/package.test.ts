// Goal: another project can install the packed package without a compiler and without install scripts. Method: `npm
// pack`, unpacked to the place where npm would install it. Needs `npm run build`.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, it } from "vitest";
import "../support/built.mjs";
import { directoryOfFile } from "../support/temporary-directory.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const COMPILES = process.env.PLOGDB_LONG !== undefined;

const project = directoryOfFile();
const installed = join(project, "node_modules", "plogdb");

function run(command: string, words: readonly string[], cwd: string): string {
  const { status, stdout, stderr } = spawnSync(command, words, { cwd, encoding: "utf8" });
  expect(status, stderr).toBe(0);
  return stdout;
}

function runScript(name: string, text: string): string {
  writeFileSync(join(project, name), text);
  return run(process.execPath, [name], project);
}

beforeAll(() => {
  mkdirSync(installed, { recursive: true });
  run("npm", ["pack", "--ignore-scripts", "--offline", "--pack-destination", project], ROOT);
  const packed = readdirSync(project).find((name) => name.endsWith(".tgz")) ?? "";
  run("tar", ["-xzf", join(project, packed), "--strip-components=1", "-C", installed], project);
  symlinkSync(join(ROOT, "node_modules"), join(installed, "node_modules"));
}, 600_000);

describe("the packed package", () => {
  it("contains the sources of the engine, and none of the simulator, tests and benchmarks", () => {
    const folders = readdirSync(join(ROOT, "native"), { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && !/^(build.*|sim|bench|test)$/.test(entry.name))
      .map((entry) => entry.name);
    expect(readdirSync(join(installed, "native")).sort()).toEqual(["addon.gypi", ...folders].sort());
    for (const folder of folders) {
      expect(readdirSync(join(installed, "native", folder))).toEqual(readdirSync(join(ROOT, "native", folder)));
    }
    expect(readdirSync(join(installed, "scripts"))).toEqual(["README.md", "build-addon.mjs"]);
  });

  it("contains every page and picture to which its pages link", () => {
    const pages = readdirSync(installed)
      .filter((name) => name !== "node_modules")
      .flatMap((name) => run("find", [name, "-name", "*.md"], installed).split("\n").slice(0, -1));
    const links = pages.flatMap((page) => {
      const text = readFileSync(join(installed, page), "utf8").replaceAll(/```.*?```|`[^`\n]*`/gs, "");
      const targets = [...text.matchAll(/(?:\]\(|\b(?:src|href)="|^\[.+\]: )(?!\w+:)([^\s#)"]+)/gm)];
      return targets.map(([, target = ""]) => ({ page, target: join(dirname(page), target) }));
    });
    expect(links).toContainEqual({ page: "README.md", target: "docs/operate/machines.md" });
    const missing = links.filter(({ target }) => !existsSync(join(installed, target)));
    expect(missing, 'add them to "files" in package.json').toEqual([]);
  });

  it("contains no source maps, and no code that loads the simulator's addon", () => {
    const files = readdirSync(join(installed, "dist"), { recursive: true, encoding: "utf8" });
    expect(files).toContain("cli/main.js");
    expect(files.filter((file) => file.endsWith(".map"))).toEqual([]);
    const code = files.filter((file) => file.endsWith(".js"));
    const isSimulator = (file: string) => readFileSync(join(installed, "dist", file), "utf8").includes("plogdb_sim");
    expect(code.filter(isSimulator)).toEqual([]);
  });

  it("provides the store to another project, with import and require", () => {
    const use = `openStore({ path: "data", size: "8MiB" }).then(async (store) => {
      await store.put("greeting", "hello");
      console.log(Buffer.from(await store.get("greeting")).toString());
      await store.close();
    });`;
    expect(runScript("use.mjs", `import { openStore } from "plogdb/storage";\n${use}`)).toBe("hello\n");
    expect(runScript("use.cjs", `const { openStore } = require("plogdb/storage");\n${use}`)).toBe("hello\n");
  });

  it("has no install script", () => {
    const { scripts, gypfile } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
      scripts: Record<string, string>;
      gypfile: boolean;
    };
    expect(Object.keys(scripts).filter((name) => /^(pre|post)?install$/.test(name))).toEqual([]);
    // Package managers compile a package with a binding.gyp. npm does not if this field forbids it.
    expect(existsSync(join(installed, "binding.gyp"))).toBe(false);
    expect(gypfile).toBe(false);
  });

  it("names the command that compiles the engine if no binary in the package fits", () => {
    const use = `import { openStore } from "plogdb/storage";
      await openStore({ path: "other", size: "8MiB" }).then((store) => store.close(), (error) => console.log(error.message));`;
    renameSync(join(installed, "prebuilds"), join(installed, "elsewhere"));
    try {
      const command = /`node (\S+)`/.exec(runScript("none.mjs", use))?.[1] ?? "";
      expect(command).toBe(join(installed, "scripts/build-addon.mjs"));
      if (!COMPILES) return;
      run(process.execPath, [command], project);
      expect(runScript("compiled.mjs", use)).toBe("");
    } finally {
      renameSync(join(installed, "elsewhere"), join(installed, "prebuilds"));
    }
  }, 600_000);

  it("provides simulator, nodes and command to another project", { tags: "slow" }, () => {
    const simulation = `import { simulate } from "plogdb/sim";
      const { result } = await simulate({}, async ({ nodes }) => {
        await nodes[0].set("greeting", "hello");
        return nodes[1].get("greeting");
      });
      console.log(Buffer.from(result).toString());`;
    expect(runScript("simulation.mjs", simulation)).toBe("hello\n");
    const library = 'import { openNode, openServer } from "plogdb"; console.log(typeof openNode, typeof openServer);';
    expect(runScript("library.mjs", library)).toBe("function function\n");
    const command = join(installed, "dist/cli/main.js");
    const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
    expect(run(command, ["--version"], project)).toContain(version);
  });
});
