// Goal: includes follow the order of the C++ folders, and the engine does not use Node. Method: read the includes. An
// error names the place and the fix.
import { describe, expect, it } from "vitest";
import { lineOf, type ProjectFile, projectFiles, withoutCommentsAndStrings } from "./project.ts";

const files = projectFiles().filter((file) => /^native\/.*\.(cc|h)$/.test(file.path));

/** The engine's folders from the lowest layer to the highest: a file includes its own folder and those before it. */
const ENGINE = [
  ...["include", "base", "format", "device", "space", "index", "write", "read", "background", "recovery", "store"],
];
/** Above the engine, in the same order. */
const ABOVE = ["binding", "sim", "bench", "test"];
const LAYERS = [...ENGINE, ...ABOVE];

function layerOf(path: string): string {
  return path.split("/")[1] ?? "";
}

function misplacedIncludes(file: ProjectFile, known: ReadonlySet<string>): readonly string[] {
  const own = LAYERS.indexOf(layerOf(file.path));
  if (own < 0) return [`${file.path}: no layer has this folder; add it to LAYERS in test/tidy/native.test.ts`];
  const findings: string[] = [];
  for (const match of file.text.matchAll(/^#include "([^"]+)"/gm)) {
    const target = `native/${match[1] ?? ""}`;
    const place = `${file.path}:${lineOf(file, match.index)}`;
    if (!known.has(target)) {
      findings.push(`${place}: ${target} does not exist; write the path from native/, as in "format/record.h"`);
    } else if (LAYERS.indexOf(layerOf(target)) > own) {
      const fix = "pass it in through the constructor, or move what both need to the lower folder";
      findings.push(`${place}: ${layerOf(file.path)} includes ${layerOf(target)}, a higher layer; ${fix}`);
    }
  }
  return findings;
}

describe("includes of the native code", () => {
  it("run one way, along the order of the layers", () => {
    expect(files.length).toBeGreaterThan(100);
    const known = new Set(files.map((file) => file.path));
    expect(files.flatMap((file) => misplacedIncludes(file, known))).toEqual([]);
  });

  it("are reported if they lead to a higher layer or to a missing file", () => {
    const known = new Set(["native/format/record.h", "native/write/writer.h"]);
    const at = (path: string, text: string) => misplacedIncludes({ path, text, lines: 1 }, known);
    expect(at("native/write/writer.cc", '#include "format/record.h"')).toEqual([]);
    expect(at("native/format/record.cc", '\n#include "write/writer.h"')).toEqual([
      expect.stringMatching(/^native\/format\/record\.cc:2: format includes write, a higher layer/),
    ]);
    expect(at("native/write/writer.cc", '#include "writer.h"')).toEqual([expect.stringContaining("does not exist")]);
    expect(at("native/misc/a.cc", "")).toEqual([expect.stringContaining("no layer has this folder")]);
  });
});

describe("the engine", () => {
  it("has its own threads, because the few of libuv serve the whole process (D21)", () => {
    // That file stands in for Node's own fsync, which runs on these threads too. No store waits for it.
    const own = files.filter(({ path }) => path !== "native/binding/file_sync.h");
    const borrowed = own.filter((file) => /napi_create_async_work|uv_queue_work|AsyncWorker/.test(file.text));
    expect(borrowed.map((file) => `${file.path}: start a thread of the engine's own`)).toEqual([]);
  });

  it("uses neither Node nor exceptions (D22)", () => {
    const engine = files.filter((file) => ENGINE.includes(layerOf(file.path)));
    const findings = engine.filter(
      (file) =>
        /#include <(node|uv|napi)|#include "napi/.test(file.text) ||
        /\bthrow\b|\btry \{/.test(withoutCommentsAndStrings(file.text)),
    );
    expect(findings.map((file) => `${file.path}: return a Status; native/binding translates it for Node`)).toEqual([]);
  });
});
