// Goal: INFO, MONITOR and CLIENT see each command, also within transactions and scripts. Method: a server over a
// service in memory.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Durations } from "../../../src/redis/plans/durations.ts";
import { startTestServer } from "../harness.ts";
import { bulk, OK } from "../sessions.ts";

/** Sends commands one at a time, and returns the last reply as JSON. */
async function lastReply(...commands: readonly string[]): Promise<string> {
  const { client } = await startTestServer();
  let last = "";
  for (const command of commands) last = JSON.stringify(await client.ask(...command.split(" ")));
  return last;
}

describe("INFO", () => {
  it("counts an error in a transaction for its command, not for EXEC", async () => {
    const info = await lastReply("MULTI", "SET a x", "INCR a", "EXEC", "INFO all");
    expect(info).toMatch(/cmdstat_incr:calls=1,[^\\]*failed_calls=1/);
    expect(info).toMatch(/cmdstat_exec:calls=1,[^\\]*failed_calls=0/);
    expect(info).toContain("total_error_replies:1\\");
  });

  it("counts scripts, their commands, and each of their errors once", async () => {
    const scripts = ["redis.pcall('incr','a')", "redis.call('incr','a')", "return(redis.pcall('incr'))"];
    const info = await lastReply("SET a x", ...scripts.map((text) => `EVAL ${text} 0`), "EVALSHA f 0", "INFO all");
    expect(info).toMatch(/cmdstat_incr:calls=2,[^\\]*rejected_calls=1,failed_calls=2/);
    expect(info).toMatch(/cmdstat_eval:calls=3,[^\\]*failed_calls=2/);
    expect(info).toMatch(/number_of_cached_scripts:3.*errorstat_ERR:count=3.*errorstat_NOSCRIPT:count=1/);
  });

  it("has the chosen percentiles of the commands that ran while they were tracked", async () => {
    const track = "CONFIG SET latency-tracking";
    const info = await lastReply(
      `${track} no`,
      "SET a 1",
      `${track} yes`,
      `${track}-info-percentiles 90.0`,
      "GET a",
      "INFO latencystats",
    );
    expect(info).toMatch(/latency_percentiles_usec_get:p90=[1-9]\d*\.000\\/);
    expect(info).not.toContain("usec_set");
  });

  it("overstates a percentile by at most a sixteenth", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(), { minLength: 1 }), fc.nat(100), (all, percent) => {
        const durations = new Durations();
        for (const one of all) durations.record(one);
        const exact = all.toSorted((a, b) => a - b).find((_, at) => (at + 1) * 100 >= percent * all.length) ?? 0;
        expect(durations.percentileUs(percent)).toBeGreaterThanOrEqual(exact);
        expect(durations.percentileUs(percent)).toBeLessThanOrEqual((exact * 17) / 16);
      }),
    );
  });
});

describe("MONITOR", () => {
  it("shows the commands of transactions and scripts, but no password", async () => {
    const { client, connect } = await startTestServer();
    await client.ask("MONITOR");
    connect().send(["multi"], ["auth", "secret"], ["incr", "a"], ["exec"], ["eval", "redis.call('get', 'a')", "0"]);
    const lines = JSON.stringify(await client.receiveMany(5)).replaceAll('\\"', "");
    expect(lines).toMatch(/\] multi.*\] incr a.*\] exec.*\] eval .*\[0 lua\] get a/);
  });
});

describe("a connection", () => {
  it("names the running command", async () => {
    expect(await lastReply("PING", "CLIENT INFO")).toContain(" cmd=client|info ");
  });

  it("shows its changes to the later commands of a transaction", async () => {
    expect(await lastReply("MULTI", "CLIENT SETNAME me", "CLIENT GETNAME", "EXEC")).toBe(
      JSON.stringify([OK, bulk("me")]),
    );
    expect(await lastReply("MULTI", "HELLO 3", "HELLO", "EXEC", "CLIENT INFO")).toContain(" resp=3 ");
  });

  it.each(["OFF", "SKIP"])(
    "gets confirmations of subscriptions and of REPLY ON after CLIENT REPLY %s",
    async (mode) => {
      const { client } = await startTestServer();
      const silence = ["CLIENT", "REPLY", mode];
      client.send(silence, ["CLIENT", "REPLY", "ON"], silence, ["PING"], silence, ["SUBSCRIBE", "c"]);
      expect(await client.receiveMany(2)).toEqual([OK, [bulk("subscribe"), bulk("c"), 1]]);
    },
  );
});
