// Goal: unmodified redis-cli and redis-benchmark work. Method: the installed programs with a real node. If one is
// missing, its tests are skipped, and their names say so.
import { describe, expect, it } from "vitest";
import { startHttpNode } from "../server/http/http-harness.ts";
import { missing, run } from "./installed.ts";

const noCli = missing("redis-cli");
describe.skipIf(noCli !== "")(`redis-cli${noCli}`, () => {
  it.each([
    ["RESP2", "-2"],
    ["RESP3", "-3"],
  ])("speaks %s", async (_name, protocol) => {
    const { client } = (await startHttpNode()).server;
    const cli = async (...args: string[]): Promise<string> =>
      (await run("redis-cli", [protocol, "-p", String(client.port), ...args])).stdout;
    expect(await cli("SET", "greeting", "hello", "EX", "100")).toBe("OK\n");
    expect(await cli("GET", "greeting")).toBe("hello\n");
    expect(await cli("VGET", "greeting")).toBe("1\nhello\n");
    expect(await cli("DEL", "greeting")).toBe("1\n");
    expect(await cli("PLOG", "greeting")).toContain("chosen-index");
    expect(await cli("INFO", "server")).toContain("redis_version:");
    expect(await cli("NOPE")).toContain("ERR unknown command 'NOPE'");
  });

  it("reads commands from standard input and exits at its end", async () => {
    const { client } = (await startHttpNode()).server;
    const child = run("redis-cli", ["-p", String(client.port)]);
    child.child.stdin?.end("SET a 1\nINCR a\nGET a\n");
    expect((await child).stdout).toBe("OK\n2\n2\n");
  });

  it("loads with --pipe", async () => {
    const { client } = (await startHttpNode()).server;
    const child = run("redis-cli", ["-p", String(client.port), "--pipe"]);
    child.child.stdin?.end(Array.from({ length: 1000 }, (_, index) => `SET k${index} v\r\n`).join(""));
    expect((await child).stdout).toContain("errors: 0, replies: 1000");
  });
});

const noBenchmark = missing("redis-benchmark");
describe.skipIf(noBenchmark !== "")(`redis-benchmark${noBenchmark}`, () => {
  it.each([1, 16])("runs its tests at pipeline depth %i without an error", async (depth) => {
    const { client } = (await startHttpNode()).server;
    const load = ["-t", "ping,set,get,incr", "-n", "2000", "-c", "20", "-P", String(depth), "-q"];
    const { stdout, stderr } = await run("redis-benchmark", ["-p", String(client.port), ...load]);
    expect(stdout.match(/requests per second/g)).toHaveLength(5);
    expect(`${stdout}${stderr}`).not.toMatch(/error|warning/i);
  });
});
