// Goal: the commands that find their keys themselves see the right ones. Method: three nodes over stores in memory.
import { describe, expect, it } from "vitest";
import { until } from "../../support/processes.mjs";
import { startNodes } from "../three-nodes.ts";

describe("keys that no argument names", () => {
  it("are read by SORT at its place in a pipeline", async () => {
    const client = (await startNodes()).connect(0);
    await client.must("RPUSH", "ids", "1");
    const values = Array.from({ length: 20 }, (_, at) => String(at));
    const replies = values.map(async (value) => {
      const [, sorted] = await Promise.all([
        client.must("SET", "name:1", value),
        client.must("SORT", "ids", "GET", "name:*"),
      ]);
      return sorted;
    });
    expect(await Promise.all(replies)).toEqual(values.map((value) => [value]));
  });

  it("are all drawn by RANDOMKEY, unless they are deleted or in another database", async () => {
    const client = (await startNodes()).connect(0);
    const names = Array.from({ length: 30 }, (_, at) => `key${at}`);
    for (const name of names) await client.must("SADD", name, "member");
    await client.must("DEL", ...names.slice(12));
    const drawn = new Set<unknown>();
    await until("twelve keys are drawn", async () => {
      for (let draws = 0; draws < 50; draws++) drawn.add(await client.must("RANDOMKEY"));
      return drawn.size >= 12;
    });
    expect(drawn).toEqual(new Set(names.slice(0, 12)));
    await client.must("SELECT", "1");
    expect(await client.must("RANDOMKEY")).toBeNull();
  });
});
