// Goal: no load of the benchmarks counts an error as work. Method: each runs against a server that refuses its commands.
import { expect, it } from "vitest";
import { Clients } from "../../bench/hdd/clients.mjs";
import { runJob } from "../../bench/lib/load-job.mjs";
import { RespConnection } from "../../bench/lib/resp-connection.mjs";
import { startTestServer, userEntry } from "../server/harness.ts";

async function refusingServer(): Promise<{ protocol: string; ports: number[] }> {
  const { server } = await startTestServer({ users: [await userEntry("nobody", "read")] });
  return { protocol: "resp", ports: [server.client.port] };
}

it.each([
  ["load.mjs", { requests: [[["SET", "a", "1"]]] }],
  ["application-load.mjs", { shape: "web" }],
])("%s counts refused requests as errors only", async (file, more) => {
  const job = { ...(await refusingServer()), clients: 2, warmupMs: 0, measureMs: 50, ...more };
  const { writes, errors } = await runJob<{ writes: number; errors: number }>(file, job);
  expect(writes).toBe(0);
  expect(errors).toBeGreaterThan(0);
});

it("the clients of bench:hdd have no rate if all requests fail", async () => {
  const system = await refusingServer();
  const clients = new Clients(system, () => system.ports, { callers: 2, phaseSeconds: 0.05, keys: 9, valueBytes: 8 });
  const { perSecond, failed } = await clients.atHighestRate();
  expect(perSecond).toBe(0);
  expect(failed).toBeGreaterThan(0);
});

it("a transaction has failed if one of its commands has", async () => {
  const connection = new RespConnection("12345678");
  await connection.open((await startTestServer()).server.client.port);
  const increments = (value: string): Promise<boolean> =>
    new Promise(connection.senderOf([["MULTI"], ["SET", "a", value], ["GET", "a"], ["INCR", "a"], ["EXEC"]]));
  expect([await increments("-5"), await increments("text")]).toEqual([true, false]);
  connection.close();
});
