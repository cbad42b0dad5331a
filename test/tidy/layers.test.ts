// Goal: imports run one way among the folders of src, as ARCHITECTURE.md draws them. Method: read the imports.
import { dirname } from "node:path";
import { describe, expect, it } from "vitest";
import { COMMANDS } from "../../src/server/commands/commands.ts";
import { importsOf, lineOf, projectFiles, projectPaths } from "./project.ts";

/**
 * The parts of a folder, from the bottom. A part imports only parts of earlier rows. "*" stands for the files that lie
 * directly in the folder.
 */
const ORDERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  "src/": [
    ["base"],
    ["values"],
    ["paxos"],
    ["codec", "buffers"],
    ["storage", "net"],
    ["map"],
    ["mesh"],
    ["replica"],
    ["router"],
    ["executor"],
    ["node"],
    ["sim", "config", "backup"],
    ["callers"],
    ["kv", "services", "redis"],
    ["server", "api", "tools"],
    ["cli", "*"],
  ],
  "src/replica/": [
    ["common"],
    ["peers"],
    ["gate"],
    ["fast", "joint"],
    ["loop"],
    ["parts.ts"],
    ["repair", "group-names.ts"],
    ["flush"],
    ["expiry", "collection", "moves"],
    ["stats"],
    ["*"],
  ],
  "src/executor/": [["limits.ts"], ["tuning.ts"], ["transactions"], ["pages", "flushes"], ["*"], ["logs"]],
  "src/node/": [["*"]],
  "src/api/": [
    ["errors.ts"],
    ["calls"],
    ["locks", "logs"],
    ["view.ts"],
    ["database.ts"],
    ["node"],
    ["client"],
    ["sessions"],
    ["*"],
  ],
  "src/services/": [["common"], ["keys", "notifications", "monitoring"], ["backup", "orders"], ["*"]],
  "src/redis/": [["resp"], ["rdb"], ["limits.ts"], ["plans"], ["commands"], ["access"], ["calls"], ["scripts"]],
  "src/server/": [["state"], ["monitoring", "calls"], ["commands"], ["connection"], ["http", "warm-up"], ["*"]],
  "src/tools/": [["common"], ["disk", "load", "transfer"], ["replace"]],
  "src/tools/transfer/": [["backup"], ["redis"]],
};

/** These subfolders count as files of their parent, because they and those files use each other. */
const WITH_PARENT = /^src\/(executor\/(hosts|lists|tasks)|api\/level)\//;

/** Lower folders that a folder must not know either. */
const HIDDEN: Readonly<Record<string, readonly string[]>> = {
  executor: ["net", "map", "mesh", "router"],
  kv: ["net", "map", "mesh", "replica", "router", "executor", "node", "sim"],
  services: ["sim"],
  redis: ["map", "mesh", "router", "node", "sim"],
  server: ["sim"],
  api: ["redis"],
  tools: ["sim"],
  cli: ["sim"],
};

function placeOf(path: string, folder: string): { readonly part: string; readonly row: number } {
  const rows = ORDERS[folder] ?? [];
  const [name = "", ...deeper] = path.slice(folder.length).split("/");
  const isOwnPart = deeper.length > 0 && (folder === "src/" || !WITH_PARENT.test(path));
  const part = isOwnPart || rows.flat().includes(name) ? name : "*";
  return { part, row: rows.findIndex((row) => row.includes(part)) };
}

/** Why the file `from` must not import the file `to`, or null. */
function objection(from: string, to: string): string | null {
  for (const folder of Object.keys(ORDERS).filter((one) => from.startsWith(one) && to.startsWith(one))) {
    const [user, used] = [placeOf(from, folder), placeOf(to, folder)];
    const unknown = [user, used].find(({ row }) => row < 0);
    if (unknown !== undefined) return `give ${folder}${unknown.part} a place in layers.test.ts and in ARCHITECTURE.md`;
    if (user.part !== used.part && (used.row >= user.row || HIDDEN[user.part]?.includes(used.part) === true)) {
      return `${folder}${user.part} must not import ${to}; pass it in, or move what both need to a lower folder`;
    }
  }
  return null;
}

const files = projectFiles();
const sourcesIn = (folder: string) => files.filter(({ path }) => path.startsWith(folder) && path.endsWith(".ts"));

describe("imports", () => {
  it("run one way among the folders", () => {
    const imports = sourcesIn("src/").flatMap((file) => importsOf(file, files).map((to) => ({ from: file.path, to })));
    expect(imports.length).toBeGreaterThan(1000);
    const findings = imports.flatMap(({ from, to }) => {
      const text = objection(from, to.path);
      return text === null ? [] : [`${from}:${to.line}: ${text}`];
    });
    expect(findings).toEqual([]);
  });

  it.each([
    ["values", "paxos", "must not import"],
    ["net", "storage", "must not import"],
    ["executor", "mesh", "must not import"],
    ["replica/gate", "replica/loop", "must not import"],
    ["replica/stats", "replica", "must not import"],
    ["api", "server/state", "must not import"],
    ["api", "redis/resp", "must not import"],
    ["redis/commands", "services/keys", "must not import"],
    ["redis/plans", "redis/commands", "must not import"],
    ["server/commands", "server/connection", "must not import"],
    ["services/keys", "redis/resp", "must not import"],
    ["api/calls", "api/node", "must not import"],
    ["executor/transactions", "executor/hosts", "must not import"],
    ["kv", "node", "must not import"],
    ["tools/disk", "cli", "must not import"],
    ["node", "node/new", "give src/node/new a place"],
  ])("from %s to %s are reported", (from, to, text) => {
    expect(objection(`src/${from}/a.ts`, `src/${to}/b.ts`)).toContain(text);
  });
});

it("src/paxos names no Redis command", () => {
  const names = new Set(COMMANDS.map(({ name }) => name.toUpperCase()));
  expect(names).toContain("INCR");
  const findings = sourcesIn("src/paxos/").flatMap((file) =>
    [...file.text.matchAll(/\b(?:[A-Z]{3,}|Redis)\b/g)]
      .filter(([word]) => word === "Redis" || names.has(word))
      .map(
        ({ 0: word, index }) => `${file.path}:${lineOf(file, index)}: ${word}: what a command means belongs in values/`,
      ),
  );
  expect(findings).toEqual([]);
});

it.each([
  ["src/node/", "it only opens and connects the layers below it"],
  ["src/cli/", "programs belong in src/tools"],
])("%s stays small: %s", (folder) => {
  expect(sourcesIn(folder).reduce((sum, { lines }) => sum + lines, 0)).toBeLessThan(3000);
});

it("no folder has more than 30 files", () => {
  const counts = new Map<string, number>();
  const paths = projectPaths().filter((path) => !path.endsWith(".tar.gz")); // each release adds its volumes
  for (const folder of paths.map((path) => dirname(path))) counts.set(folder, (counts.get(folder) ?? 0) + 1);
  expect(counts.size).toBeGreaterThan(100);
  const crowded = [...counts].filter(([, count]) => count > 30);
  expect(crowded.map(([folder, count]) => `${folder} has ${count} files: give one of its jobs a folder`)).toEqual([]);
});
