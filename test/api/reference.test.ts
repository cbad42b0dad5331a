// Goal: every public call has an example, and every example works. Method: TypeDoc finds calls and examples, and
// run-examples.mjs runs them against the compiled package.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { type ProjectReflection, type Reflection, ReflectionKind } from "typedoc";
import { describe, expect, it } from "vitest";
import { readReference } from "../../scripts/reference.mjs";
import "../support/built.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { blocksOf } from "../support/manual.ts";

const RUNNER = fileURLToPath(new URL("run-examples.mjs", import.meta.url));
const CALLS = [ReflectionKind.Function, ReflectionKind.Method, ReflectionKind.Constructor, ReflectionKind.Accessor];
/** The package calls these, and its users do not. */
const NOT_CALLED = /Error\.constructor$|\.StoreSink\./;

let reference: Promise<ProjectReflection> | undefined;
const project = (): Promise<ProjectReflection> => (reference ??= readReference().then((read) => read.project));

function examplesOf({ comment }: Reflection): string[] {
  return (comment?.getTags("@example") ?? []).map(({ content }) =>
    content
      .map(({ text }) => text)
      .join("")
      .replace(/^```.*$/gm, ""),
  );
}

/** Returns the examples that fail, each with its error. */
function failuresOf(examples: readonly string[]): unknown {
  const options = { cwd: temporaryDirectory(), input: JSON.stringify(examples), timeout: 240_000 };
  const { status, stderr, output } = spawnSync(process.execPath, [RUNNER], {
    ...options,
    stdio: ["pipe", "ignore", "pipe", "pipe"],
  });
  expect(status, String(stderr)).toBe(0);
  return JSON.parse(String(output[3]));
}

describe("the API reference", { tags: "slow", timeout: 300_000 }, () => {
  it("has an example for each public call, which uses that call", async () => {
    const calls = Object.values((await project()).reflections).filter(
      (call) => call.kindOf(CALLS) && !NOT_CALLED.test(call.getFullName()),
    );
    expect(calls.length).toBeGreaterThan(100);
    const bare = calls.filter((call) => {
      const isUsed = (code: string): boolean => /^\[|^constructor$/.test(call.name) || code.includes(call.name);
      const signatures = call.isDeclaration() ? call.getAllSignatures() : [];
      return !signatures.every((one) => [call, one].flatMap(examplesOf).some(isUsed));
    });
    expect(bare.map((call) => call.getFullName())).toEqual([]);
  });

  it("has examples that work", async () => {
    const examples = new Set(Object.values((await project()).reflections).flatMap(examplesOf));
    expect(examples.size).toBeGreaterThan(100);
    expect(failuresOf([...examples])).toEqual([]);
  });

  it("would not pass with a wrong result, call or option", () => {
    const wrong = ['store.has("k"); // => true', 'await node.put("k", "v");', 'await store.put("k", "v", { ttl: 1 });'];
    expect(failuresOf([...wrong, 'store.has("k"); // => false'])).toMatchObject(wrong.map((code) => ({ code })));
  });
});

it("the programs for a key-value server in the manual work, also the lock", () => {
  const programs = blocksOf("docs/use/kv-server.md").map(({ text }) => text);
  expect(programs.join()).toContain("node.lock(");
  expect(failuresOf(programs)).toEqual([]);
});
