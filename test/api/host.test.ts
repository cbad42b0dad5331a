// Goal: the library works in a program that blocks its thread, fakes timers, or makes very many calls at once.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { keyvAdapter } from "../../src/api/keyv.ts";
import { PlogLevel } from "../../src/api/level.ts";
import { Backlog } from "../../src/api/node/backlog.ts";
import { PlogError } from "../../src/base/plog-error.ts";
import { EmbeddedClock } from "../../src/node/embedded-clock.ts";
import { EventLoopStall } from "../../src/replica/loop/event-loop-stall.ts";
import { Admission } from "../../src/services/common/admission.ts";
import { Entrance } from "../../src/services/monitoring/entrance.ts";
import { CLOCK } from "../services/faked-clock.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { openCluster } from "./real-nodes.ts";

function fakeTimers(options?: Parameters<typeof vi.useFakeTimers>[0]): void {
  vi.useFakeTimers(options);
  onTestFinished(() => void vi.useRealTimers());
}

describe("a blocked event loop", () => {
  it("fails no call from before or after it, while values expire on time", { tags: "slow" }, async () => {
    const { first: node } = await openCluster(3, { requestMs: 3000 });
    await node.set("short", "1", { ttlMs: 2000 });
    const calls = () => [
      ...Array.from({ length: 300 }, () => node.increment("count")),
      node.get("absent"),
      node.list("list").push("a"),
      node.logs.append("log", "a"),
      node.transaction((tx) => Promise.all([tx.increment("a"), tx.increment("b")])),
    ];
    const before = calls();
    await new Promise(setImmediate);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500);
    const [short] = await Promise.all([node.get("short"), ...before, ...calls()]);
    expect([short, await node.increment("count", 0), await node.increment("b", 0)]).toEqual([null, 600n, 2n]);
  });

  it("pauses the ticks, but not the age of requests from other nodes (P12)", () => {
    fakeTimers({ now: 0 });
    const clock = new EmbeddedClock(CLOCK, 3000);
    const stall = new EventLoopStall(0, clock.pausedTicks);
    vi.setSystemTime(60_000);
    expect([clock.tick(), stall.at(clock.tick())]).toEqual([150, 60_000]);
    vi.advanceTimersByTime(1100);
    expect(clock.tick()).toBe(1150);
  });
});

it("nodes and stores work under fake timers", async () => {
  const { first: node } = await openCluster(1);
  const timers = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate"] as const;
  fakeTimers({ toFake: [...timers, "queueMicrotask", "Date", "performance", "hrtime"] });
  const level = new PlogLevel(temporaryDirectory(), { size: "64MiB", cache: 0 });
  await level.batch([{ type: "put", key: "a", value: "1" }]);
  expect(await level.values().all()).toEqual(["1"]);
  await keyvAdapter(level.store).set("b", "2", 1000);
  expect(await keyvAdapter(level.store).get("b")).toBe("2");
  expect(await node.logs.append("log", "a")).toBe(1);
  expect(await node.list("empty").shift({ timeoutMs: 5 })).toBeNull();
  expect(await node.backup(temporaryDirectory())).toMatchObject({ keys: 1 });
  await Promise.all([level.close(), node.close()]);
});

it("a read ends within the default time limit after a faked Date has jumped past its expiry", async () => {
  const { first: node } = await openCluster(1, { requestMs: 3000 });
  await node.set("session", "ann", { ttlMs: 3_600_000 });
  fakeTimers({ toFake: ["Date"], now: Date.now() + 7_200_000 });
  expect(await node.get("session")).toBeNull();
});

describe("a burst of calls", () => {
  it("keeps its order, and ends before the node closes", async () => {
    const { first: node } = await openCluster(1);
    const sums = Promise.all(Array.from({ length: 17_000 }, () => node.increment("count")));
    await node.close();
    expect((await sums).findIndex((sum, at) => sum !== BigInt(at + 1))).toBe(-1);
  });

  async function endsOf(count: number, run: () => string): Promise<string[]> {
    fakeTimers({ now: 0 });
    // It sheds each client that has waited for a time limit.
    const admission = new Admission({ most: 1, requestMs: 100, overloadMs: 0, clock: CLOCK });
    const entrance = new Entrance(admission, CLOCK, null);
    const queue = new Backlog(entrance, 1000, 3 << 20);
    const ends = Array.from({ length: count }, () =>
      queue
        .pass({ access: "write", keys: [], bytes: 1e6 }, () =>
          new Promise((resolve) => setTimeout(resolve, 1000)).then(run),
        )
        .catch((error: unknown) => (error instanceof PlogError ? `${error.code} ${error.outcome}` : String(error)))
        .then((end) => `${end} at ${Date.now()}`),
    );
    await vi.runAllTimersAsync();
    const texts = await Promise.all(ends);
    expect(entrance.failures.busy).toBe(texts.filter((text) => text.startsWith("BUSY")).length);
    return texts;
  }

  it("waits beyond the time limit while calls succeed, up to the limit of memory", async () => {
    expect((await endsOf(5, () => "ok")).slice(-2)).toEqual(["ok at 4000", "BUSY not-applied at 0"]);
  });

  it("counts the calls that the node refuses as busy", async () => {
    const ends = await endsOf(1, () => {
      throw new PlogError("BUSY", "no turn", "not-applied");
    });
    expect(ends).toEqual(["BUSY not-applied at 1000"]);
  });

  it("is refused after one time limit if no call succeeds", async () => {
    const ends = await endsOf(3, () => {
      throw new PlogError("UNKNOWN", "no answer", "unknown");
    });
    expect(ends).toEqual(["UNKNOWN unknown at 1000", "BUSY not-applied at 1000", "BUSY not-applied at 1000"]);
  });
});
