// Goal: the code follows the architecture: valid imports, and no banned features. Method: read the
// project's files. Every error names the place and the fix.
import { describe, expect, it } from "vitest";
import { LIBRARY_ENTRIES } from "../../scripts/bundles.mjs";
import { importsOf, lineOf, type ProjectFile, projectFiles, withoutCommentsAndStrings } from "./project.ts";

const files = projectFiles();
const sources = files.filter((file) => file.path.startsWith("src/") && file.path.endsWith(".ts"));

/** Modules without promises, clocks and random sources. */
const BELOW_SERVICES = [
  "base",
  "values",
  "paxos",
  "codec",
  "storage",
  "net",
  "map",
  "mesh",
  "replica",
  "router",
  "executor",
  "node",
  "sim",
];
/** The modules of tsconfig.pure.json, which do not use Node either. */
const PURE = ["base", "values", "paxos", "codec"];

/** Exceptions from the bans, with their reasons. */
const ALLOWED: readonly { readonly ban: string; readonly files: RegExp; readonly why: string }[] = [
  { ban: "Date", files: /^src\/node\/system-clock\.ts$/, why: "the one place that reads the wall clock" },
  { ban: "a timer", files: /^src\/node\/system-clock\.ts$/, why: "ticks are made here" },
  {
    ban: "a timer",
    files: /^src\/storage\/native\/(volume|mark)-watch\.ts$/,
    why: "watches real files, never simulated ones",
  },
  {
    ban: "a timer",
    files: /^src\/net\/tcp-sockets\.ts$/,
    why: "the idle time of a real socket, never a simulated one",
  },
  { ban: "a timer", files: /^src\/storage\/real-timers\.ts$/, why: "the source of all real timers" },
  { ban: "a promise", files: /^src\/storage\/real-timers\.ts$/, why: "made for the layers above" },
  { ban: "a promise", files: /^src\/storage\/file-sync\.ts$/, why: "made for the layers above" },
  { ban: "a promise", files: /^src\/node\/promises\.ts$/, why: "made for the layers above" },
  { ban: "a random source", files: /^src\/node\/system-clock\.ts$/, why: "seeds the node's own random" },
];

const BANS: readonly { readonly name: string; readonly pattern: RegExp; readonly fix: string }[] = [
  { name: "Date", pattern: /\bDate\b/, fix: "take time from the Clock that came in through the constructor" },
  {
    name: "a random source",
    pattern: /\bMath\.random\b|\brandomBytes\b/,
    fix: "take base/random's Random as an argument",
  },
  {
    name: "a promise",
    pattern: /\bPromise\b|\basync\b|\bawait\b/,
    fix: "call back through a sink; promises begin in services",
  },
  {
    name: "a timer",
    pattern: /\bsetTimeout\b|\bsetInterval\b/,
    fix: "count ticks; timers belong to node/system-clock.ts",
  },
];

function moduleOf(path: string): string {
  return path.split("/")[1] ?? "";
}

describe("imports", () => {
  it("lead to a file that exists", () => {
    const findings = files.flatMap((file) =>
      importsOf(file, files)
        .filter((target) => target.path === "")
        .map((target) => `${file.path}:${target.line}: ${target.text} names no file`),
    );
    expect(findings).toEqual([]);
  });

  it("of Node stay out of the pure modules", () => {
    const findings = sources
      .filter((file) => PURE.includes(moduleOf(file.path)))
      .flatMap((file) =>
        [...file.text.matchAll(/from "([^."][^"]*)"/g)].map(
          (match) =>
            `${file.path}:${lineOf(file, match.index)}: imports ${match[1] ?? ""}; this module is pure: pass bytes and numbers in`,
        ),
      );
    expect(findings).toEqual([]);
  });

  it("reach every file of src from an entry point", () => {
    const entries = new Set([
      ...LIBRARY_ENTRIES.map((name) => `src/${name}.ts`),
      "src/storage/index.ts",
      "src/cli/main.ts",
    ]);
    // Started as a thread, by its address.
    entries.add("src/redis/scripts/worker.ts");
    const imported = new Set(files.flatMap((file) => importsOf(file, files).map((target) => target.path)));
    const lonely = sources.filter((file) => !entries.has(file.path) && !imported.has(file.path));
    expect(lonely.map((file) => `${file.path}: nobody imports it; use it or remove it`)).toEqual([]);
  });
});

describe("below the services", () => {
  it("only the files named here use clocks, random numbers, promises or timers", () => {
    const findings: string[] = [];
    for (const file of sources.filter((one) => BELOW_SERVICES.includes(moduleOf(one.path)))) {
      const code = withoutCommentsAndStrings(file.text);
      for (const ban of BANS) {
        if (ALLOWED.some((rule) => rule.ban === ban.name && rule.files.test(file.path))) continue;
        const at = code.search(ban.pattern);
        if (at >= 0) findings.push(`${file.path}:${lineOf(file, at)}: uses ${ban.name}; ${ban.fix}`);
      }
    }
    expect(findings).toEqual([]);
  });
});

it("the services take their timers from a Clock, so that simulated nodes can run them", () => {
  const real = /\b(setTimeout|setInterval|setImmediate|performance\.now)\(/;
  // replica.ts opens a real node.
  const services = sources.filter(({ path }) => moduleOf(path) === "services" && path !== "src/services/replica.ts");
  expect(services.filter(({ text }) => real.test(withoutCommentsAndStrings(text))).map(({ path }) => path)).toEqual([]);
});

it("the library takes its timers from real-timers.ts, because its users fake the global ones", () => {
  const library = new Set([...BELOW_SERVICES, "backup", "kv", "api"]);
  const findings = sources
    .filter(({ path }) => library.has(moduleOf(path)) && path !== "src/storage/real-timers.ts")
    .flatMap(({ path, text }) => {
      const imported = /import \{[^}]*\} from ".*real-timers\.ts"/.exec(text)?.[0] ?? "";
      const timers = /(?<![.\w])((set|clear)(Timeout|Interval|Immediate)|queueMicrotask|process\.nextTick)[(,]/g;
      const used = [...(withoutCommentsAndStrings(text).match(timers) ?? [])];
      return used.filter((name) => !imported.includes(name.slice(0, -1))).map((name) => `${path}: ${name}`);
    });
  expect(findings).toEqual([]);
});

describe("every file", () => {
  it("begins with a comment that says what it owns", () => {
    const bare = files.filter(isCode).filter((file) => !/^(#!.*\n)?(\/\*|\/\/|# )/.test(file.text));
    expect(
      bare.map((file) => `${file.path}: begin with a comment that says what the file owns and what it must not know`),
    ).toEqual([]);
  });

  it("has no default export, enum or namespace", () => {
    const findings = sources.flatMap((file) => {
      const code = withoutCommentsAndStrings(file.text);
      const at = code.search(
        /^\s*export default\b|^\s*(export )?(declare )?(const )?enum \w|^\s*(export )?(declare )?namespace \w/m,
      );
      return at < 0 ? [] : [`${file.path}:${lineOf(file, at)}: use a named export, a union of literals, a module`];
    });
    expect(findings).toEqual([]);
  });

  it("has no private accessor, for each use of which V8 leaves optimized code", () => {
    const findings = sources.flatMap((file) => {
      const at = file.text.search(/^ *(static )?[gs]et #/m);
      return at < 0 ? [] : [`${file.path}:${lineOf(file, at)}: write a private method`];
    });
    expect(findings).toEqual([]);
  });

  it("has no to-do comments: open work belongs in an issue", () => {
    const marks = new RegExp(["FIX" + "ME", "TO" + "DO", "XX" + "X"].map((word) => `\\b${word}\\b`).join("|"));
    expect(find(marks, "finish it, or write it into the list of what is left out")).toEqual([]);
  });

  it("names no directory of a developer's machine and no host of a registry", () => {
    const places = new RegExp(
      ["/" + "work/(main|shared)", "/" + "root/", "/" + "home/[a-z]", "registry" + "\\.npmjs"].join("|"),
    );
    expect(find(places, "use a path relative to the project, a temporary directory, or none")).toEqual([]);
  });
});

it("new code declares one variable in each statement, not `const [a, b] = [x, y]`", () => {
  // Old files still have that many. Lower the number when some go.
  const most = 494;
  const packed = sources.flatMap(({ text }) => text.match(/^ *(const|let) \[.*, .*\] = \[/gm) ?? []);
  expect(packed.length).toBeLessThanOrEqual(most);
});

function isCode(file: ProjectFile): boolean {
  return /\.(ts|mjs|cc|h|sh|gyp)$/.test(file.path) || file.path === ".ci/run";
}

function find(pattern: RegExp, fix: string): readonly string[] {
  return files
    .filter((file) => file.path !== "package-lock.json")
    .flatMap((file) => {
      const at = file.text.search(pattern);
      return at < 0
        ? []
        : [`${file.path}:${lineOf(file, at)}: ${file.text.slice(at, at + 30).split("\n")[0] ?? ""}: ${fix}`];
    });
}

it("only the RecordWriter and the owners of notes write to a replica's store (M16)", () => {
  const writes = /\b[sS]tore\.(put|drop|updateHeader)\(/;
  const writers = sources.filter((file) => file.path.startsWith("src/replica/") && writes.test(file.text));
  expect(writers.map(({ path }) => path).sort(), "use TurnLoop.records for the records of keys").toEqual([
    "src/replica/common/local-records.ts",
    "src/replica/gate/ranges.ts",
    "src/replica/loop/record-writer.ts",
    "src/replica/peers/identity-record.ts",
  ]);
});
