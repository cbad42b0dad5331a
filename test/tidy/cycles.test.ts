// Goal: src has no import cycles, not even of types, so it can be read from the lowest module upwards. Method:
// depth-first search over the imports.
import { describe, expect, it } from "vitest";
import { importsOf, projectFiles } from "./project.ts";

type Graph = ReadonlyMap<string, readonly string[]>;

/** One cycle for each file that is imported again, as a list of files that begins and ends with it. */
function cyclesOf(imports: Graph): readonly (readonly string[])[] {
  const cycles: (readonly string[])[] = [];
  const finished = new Set<string>();
  const path: string[] = [];
  const visit = (file: string): void => {
    const start = path.indexOf(file);
    if (start >= 0) cycles.push([...path.slice(start), file]);
    if (start >= 0 || finished.has(file)) return;
    path.push(file);
    for (const target of imports.get(file) ?? []) visit(target);
    path.pop();
    finished.add(file);
  };
  for (const file of imports.keys()) visit(file);
  return cycles;
}

describe("imports of src", () => {
  it("contain no cycle", () => {
    const files = projectFiles();
    const sources = files.filter(({ path }) => path.startsWith("src/") && path.endsWith(".ts"));
    expect(sources.length).toBeGreaterThan(100);
    const graph = new Map(sources.map((file) => [file.path, importsOf(file, files).map(({ path }) => path)]));
    const fix = "move what both need to a file that imports neither";
    const cycles = cyclesOf(graph);
    expect(cycles.map((cycle) => `${cycle.join(" -> ")}: ${fix}`)).toEqual([]);
  });

  it("are reported with the whole cycle", () => {
    const graph: Graph = new Map([
      ["top", ["a", "leaf"]],
      ["a", ["b", "leaf"]],
      ["b", ["c"]],
      ["c", ["a", "leaf"]],
      ["leaf", []],
    ]);
    expect(cyclesOf(graph)).toEqual([["a", "b", "c", "a"]]);
  });
});
