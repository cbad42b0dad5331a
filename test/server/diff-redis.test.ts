// Goal: the differential test can fail. Method: its runner against two plogdb servers over services in memory, first
// equal, then one with a fault. The runner must find the fault, and the shortened episode must still show it.
import { describe, expect, it, vi } from "vitest";
import { episode } from "../../scripts/diff-redis/generator.mjs";
import { differenceOf } from "../../scripts/diff-redis/listener.mjs";
import { compareMessages, messageEpisode } from "../../scripts/diff-redis/messages.mjs";
import { runEpisode, shrink } from "../../scripts/diff-redis/runner.mjs";
import { OUT_OF_SPACE } from "../../src/paxos/outcome.ts";
import { Connection } from "../../src/server/connection/connection.ts";
import { startTestServer } from "./harness.ts";
import { plainRead } from "../support/read-outcome.ts";

async function twoServers() {
  const [tampered, honest] = [await startTestServer(), await startTestServer()];
  return { ports: { ours: tampered.server.client.port, redis: honest.server.client.port }, tampered };
}

const text = (...words: readonly string[]) => ({
  args: words.map((word) => (word === "KEY" ? { key: "k" } : Buffer.from(word))),
});

describe("the differential test", () => {
  it("generates the same episodes from the same seed", () => {
    expect(episode(7, 3, 2)).toEqual(episode(7, 3, 2));
    expect(episode(7, 3, 2)).not.toEqual(episode(8, 3, 2));
  });

  it("finds no difference between two equal servers", async () => {
    const { ports } = await twoServers();
    for (let number = 0; number < 12; number++) {
      expect(await runEpisode(episode(5, number, 2 + (number % 2)), ports), `seed 5, episode ${number}`).toBeNull();
    }
  });

  it("finds a message that is missing", async () => {
    const { ports } = await twoServers();
    const commands = [["PUBLISH", "messages:0:a", "x"]];
    const one = { ...messageEpisode(1, 0, 3), steps: [{ reads: [], commands }] };
    expect(await compareMessages(one, { ...ports, ours: [ports.ours], gapsAt: () => 0 })).toBeNull();
    vi.spyOn(Connection.prototype, "deliver").mockImplementationOnce(() => undefined);
    expect((await compareMessages(one, { ...ports, ours: [ports.ours], gapsAt: () => 0 }))?.where).toBe("step 0, near");
    vi.restoreAllMocks();
  });

  it.each([
    ["the same invalidation", ["a"], ["b"], false, undefined],
    ["a further one", ["a", "b"], [], false, 'invalidates "b" without a gap'],
    ["a further one after a gap", ["a", "b"], [], true, undefined],
    ["a missing one after a gap", ["b"], ["a"], true, "no invalidation"],
    ["none for a key that has left the cache", [], [], false, undefined],
    ["a missing broadcast after a gap", [], null, true, "no invalidation"],
    ["a broadcast for all keys", [null], null, false, "invalidates null without a gap"],
    ["a broadcast for all keys after a gap", [null], null, true, undefined],
  ])("judges %s", (_, invalidated, cached, hasGap, expected) => {
    const ours = { text: "", invalidated: new Set<unknown>(invalidated), cached: cached && new Set(cached), hasGap };
    expect(differenceOf(ours, { ...ours, invalidated: new Set(["a"]) })?.ours).toBe(expected);
  });

  it("finds a different reply, and reduces the episode to the necessary commands", async () => {
    const { ports, tampered } = await twoServers();
    tampered.service.forceRead = (key) =>
      key.endsWith("k")
        ? plainRead({ status: "ok", found: true, value: Buffer.from("?"), version: 1, expiryMs: 0, position: 1 })
        : undefined;
    const filler = Array.from({ length: 20 }, (_, i) => text("ECHO", String(i)));
    const whole = {
      number: 0,
      resp: 2,
      items: [...filler, text("SET", "KEY", "v"), ...filler, text("GET", "KEY"), ...filler],
    };
    const { items, difference } = await shrink(whole, ports);
    expect(items).toEqual([text("GET", "KEY")]);
    expect(difference?.args[0]?.toString()).toBe("GET");
    expect(difference?.ours.toString()).toBe("$1\r\n?\r\n");
  });

  it("compares the replies within EXEC, and accepts a difference of clocks there", async () => {
    const { ports, tampered } = await twoServers();
    const items = [
      text("MULTI"),
      text("SET", "KEY", "v", "EX", "1000"),
      text("TTL", "KEY"),
      text("GET", "KEY"),
      text("EXEC"),
    ];
    const intended = new Map<string, number>();
    expect(await runEpisode({ number: 0, resp: 3, items }, ports, intended)).toBeNull();
    tampered.service.forceWrite = () => OUT_OF_SPACE;
    expect((await runEpisode({ number: 0, resp: 3, items }, ports))?.args[0]?.toString()).toBe("EXEC");
  });

  it("repeats an episode without a definite outcome, a bounded number of times", async () => {
    const { ports, tampered } = await twoServers();
    let lost = 2;
    tampered.service.forceWrite = () => (lost-- > 0 ? { status: "unknown", message: "lost" } : undefined);
    const intended = new Map<string, number>();
    const one = { number: 0, resp: 2, items: [text("SET", "KEY", "v")] };
    expect(await runEpisode(one, ports, intended)).toBeNull();
    expect(intended.get("undecided")).toBe(2);
    lost = 1000;
    expect((await runEpisode(one, ports))?.ours.toString()).toBe("-UNKNOWN lost\r\n");
  });
});
