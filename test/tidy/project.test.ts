// Goal: the checks of test/tidy can fail. Method: their functions, with small texts that contain each kind of error.
import { describe, expect, it } from "vitest";
import { importsOf, lineOf, type ProjectFile, projectFiles, withoutCommentsAndStrings } from "./project.ts";

function fileOf(path: string, text: string): ProjectFile {
  return { path, text, lines: text.split("\n").length };
}

describe("imports of a file", () => {
  const known = [fileOf("src/paxos/entry.ts", ""), fileOf("src/base/key.ts", "")];

  it.each([
    'import { Entry } from "../paxos/entry.ts";',
    'import type { Entry } from "../paxos/entry.ts";',
    'import "../paxos/entry.ts";',
    'export { Entry } from "../paxos/entry.ts";',
    'export * from "../paxos/entry.ts";',
    'import {\n  type A,\n  B,\n} from "../paxos/entry.ts";',
    ["const entry = await import", '("../paxos/entry.ts");'].join(""), // in two parts, so that it is not an import of this file
  ])("are found in: %s", (text) => {
    expect(importsOf(fileOf("src/base/bad.ts", text), known).map((one) => one.path)).toEqual(["src/paxos/entry.ts"]);
  });

  it("are found in one text, with their lines", () => {
    const text =
      'import { a } from "./key.ts";\nimport { b } from "node:fs";\nimport { c } from "../paxos/entry.ts";\n';
    const found = importsOf(fileOf("src/base/bad.ts", text), known);
    expect(found.map((one) => [one.path, one.line])).toEqual([
      ["src/base/key.ts", 1],
      ["src/paxos/entry.ts", 3],
    ]);
  });

  it("of missing files have no path", () => {
    expect(importsOf(fileOf("src/base/bad.ts", 'import { x } from "./gone.ts";'), known)).toMatchObject([{ path: "" }]);
  });
});

describe("code without comments and strings", () => {
  it("keeps all positions, and drops the text of comments and strings", () => {
    const text = '// await nothing\nconst a = "async"; /* Date\n Promise */ await b();\n';
    const code = withoutCommentsAndStrings(text);
    expect(code).toHaveLength(text.length);
    expect(code).not.toMatch(/async|Date|Promise|nothing/);
    expect(lineOf(fileOf("x", text), code.search(/\bawait\b/))).toBe(3);
  });

  it("is right with slashes in strings and quotes in comments", () => {
    expect(withoutCommentsAndStrings('const u = "http://x"; Date;')).toContain("Date");
    expect(withoutCommentsAndStrings("// don't\nDate;")).toContain("Date");
  });
});

describe("the project's files", () => {
  it("include this file, and no dependencies", () => {
    const paths = projectFiles().map((file) => file.path);
    expect(paths).toContain("test/tidy/project.test.ts");
    expect(paths.filter((path) => /^(node_modules|dist|build)\//.test(path))).toEqual([]);
  });
});
