// Goal: on HDDs, a commit on several groups takes the way that suits its size and the load of its node (G9).
// Method: six nodes with Redis servers and the product's defaults, on virtual time. Only a `Processor` makes computing take time.
import { expect, it } from "vitest";
import { Random } from "../../../../src/base/random.ts";
import type { NodesOptions } from "../../../../src/sim/nodes.ts";
import { engineMedium } from "../../swarm/engine-medium.ts";
import type { Words } from "../connections/server.ts";
import { msetOf, Stream } from "../joint/stream.ts";
import { Processor } from "../overload/processor.ts";
import { inShareScene, type ShareScene } from "./scene.ts";

const FLUSH_MS = 12;

function onHdds<T>(play: (scene: ShareScene) => T, options: Partial<NodesOptions> = {}): T {
  const medium = engineMedium({ extentBytes: 256 << 10, isEager: false });
  const flushes = { leastFlushUs: 1000 * FLUSH_MS, mostFlushUs: 1000 * FLUSH_MS };
  const playServed = (scene: ShareScene): T => {
    scene.serve();
    scene.run(1000); // the nodes measure their disks
    return play(scene);
  };
  return inShareScene(playServed, 6, { medium, capacityBytes: 16 << 20, ...flushes, ...options });
}

/** Of n1, such as `{ "shares, busy": 3 }`. */
function waysDuring(scene: ShareScene, work: () => void): Record<string, number> {
  const { figures } = scene.node("n1").commits;
  figures.ways.clear();
  work();
  return Object.fromEntries(figures.listWays().map(({ way, reason, count }) => [`${way}, ${reason}`, count]));
}

/** The keys alternate between the tags. "{b}" is the group of n1, and "{a}" the other one, which decides. */
function keysOf(count: number, name: string, tags = ["{a}", "{b}"]): string[] {
  return Array.from({ length: count }, (_, at) => `${tags[at % tags.length]}${name}${at}`);
}

function mset(scene: ShareScene, keys: readonly string[], value = "v".repeat(100)): void {
  expect(scene.answerOf(scene.command("n1", "MSET", ...keys.flatMap((key) => [key, value])))).toBe("OK");
}

function medianMs(scene: ShareScene, name: string, tags: string[]): number {
  const times = [1, 2, 3, 4, 5].map((at) => {
    scene.run(300);
    const beganUs = scene.time.nowUs;
    mset(scene, keysOf(2, `${name}${at}-`, tags));
    return (scene.time.nowUs - beganUs) / 1000;
  });
  return times.toSorted((a, b) => a - b)[2] ?? Number.NaN;
}

it.each([
  [["{a}", "{b}"], "staged, slow-writes"],
  [["{a}"], "shares, one-group"],
])("one caller's MSET on %j waits for one fsync", (tags, way) => {
  onHdds((scene) => {
    const oneFlushMs = medianMs(scene, "own", ["{b}"]);
    const ways = waysDuring(scene, () => expect(medianMs(scene, "any", tags)).toBeLessThan(1.5 * oneFlushMs));
    expect(ways).toEqual({ [way]: 5 });
  });
});

it("a large commit takes shares at an idle node", () => {
  onHdds((scene) => {
    expect(waysDuring(scene, () => mset(scene, keysOf(63, "few")))).toEqual({ "staged, slow-writes": 1 });
    expect(waysDuring(scene, () => mset(scene, keysOf(64, "many")))).toEqual({ "shares, large": 1 });
  });
});

it("a transaction with few writes and many reads counts as large", () => {
  onHdds((scene) => {
    const pipeline = (reads: number): Words[] => [
      ...keysOf(reads, "read").map((key) => ["GET", key]),
      ...keysOf(40, `written${reads}-`).map((key) => ["SET", key, "v"]),
    ];
    const commit = (reads: number): void => {
      scene
        .server("n1")
        .connect(() => undefined)
        .sendAtOnce([["MULTI"], ...pipeline(reads), ["EXEC"]]);
      scene.run(300);
    };
    expect(Object.keys(waysDuring(scene, () => commit(2)))).toEqual(["staged, slow-writes"]);
    expect(Object.keys(waysDuring(scene, () => commit(96)))).toEqual(["shares, large"]);
  });
});

it("with CPU time to spare, GET and SET on a shared connection keep the rate of staged commits", () => {
  const repliesWith = (jointCommits: boolean): number =>
    onHdds(
      (scene) => {
        const random = new Random(1);
        const next = (): Words =>
          random.chance(0.25) ? ["SET", `k${random.below(30_000)}`, "v"] : ["GET", `k${random.below(30_000)}`];
        let replies = 0;
        const line = scene.server("n1").connect(() => {
          replies++;
          scene.time.after(100, () => line.sendAtOnce([next()]));
        });
        line.sendAtOnce(Array.from({ length: 32 }, next));
        scene.run(1000);
        return replies;
      },
      { tuning: { commits: { jointCommits } } },
    );
  const staged = repliesWith(false);
  expect(staged, "the callers share their fsyncs").toBeGreaterThan((10 * 1000) / FLUSH_MS);
  expect(repliesWith(true)).toBeGreaterThan(0.85 * staged);
});

it("a busy node changes to shares once, and back when one caller is left", { tags: "slow" }, () => {
  onHdds((scene) => {
    for (const { process } of scene.hosts) if (process !== null) new Processor(scene.time, process);
    const streams = scene.hosts.flatMap(({ id }) =>
      Array.from(
        { length: 8 },
        (_, at) => new Stream(scene, id, (count) => msetOf(...keysOf(6, `${id} ${at} ${count} `))(count)),
      ),
    );
    expect(Object.keys(waysDuring(scene, () => scene.run(1000)))).toContain("staged, slow-writes");
    expect(Object.keys(waysDuring(scene, () => scene.run(1500)))).toEqual(["shares, busy"]);
    expect(streams.flatMap(({ errors }) => errors)).toEqual([]);
    for (const stream of streams.slice(1)) stream.stop();
    scene.run(1200);
    expect(Object.keys(waysDuring(scene, () => scene.run(200)))).toEqual(["staged, slow-writes"]);
  });
});

/** One caller at each node sends MSETs of 40 keys from so many. Returns the totals of a time after the start. */
function withLargeWriters(keys: number) {
  const play = (scene: ShareScene) => {
    const random = new Random(1);
    let calls = 0;
    const next = (): Words => {
      calls++;
      return ["MSET", ...Array.from({ length: 40 }, () => [`k${random.below(keys)}`, "v"]).flat()];
    };
    const streams = scene.hosts.map(({ id }) => new Stream(scene, id, next));
    const totalOf = (name: "callsSent" | "committed"): number =>
      scene.hosts.reduce((sum, { id }) => sum + scene.node(id).commits.figures[name], 0);
    scene.run(2500);
    const before = { sent: totalOf("callsSent"), commits: totalOf("committed"), calls };
    scene.run(500);
    expect(streams.flatMap(({ errors }) => errors)).toEqual([]);
    return {
      sent: totalOf("callsSent") - before.sent,
      commits: totalOf("committed") - before.commits,
      calls: calls - before.calls,
    };
  };
  return onHdds(play, { tuning: { commits: { sharedKeys: 16 } } });
}

it("large writes that often have a common key gather at one node, and share its commits (H7)", { tags: "slow" }, () => {
  const { sent, commits, calls } = withLargeWriters(3000);
  expect(sent).toBeGreaterThan(calls / 2);
  expect(calls).toBeGreaterThan(2 * commits);
});

it("large writes on different keys stay at their nodes, apart from trials", { tags: "slow" }, () => {
  const { sent, calls } = withLargeWriters(1e9);
  expect(calls).toBeGreaterThan(30);
  expect(sent).toBeLessThan(calls / 4);
});

it.each([
  ["its own group", ["{b}"], { "joint, one-group": 1 }, false],
  ["the deciding group", ["{a}"], { "shares, one-group": 1 }, false],
  ["a share", ["{a}", "{b}"], { "shares, large": 1, "staged, declined": 1 }, true],
])("an overwrite of values that are only on disk, in %s", (_, tags, expected, isRead) => {
  onHdds(
    (scene) => {
      const keys = keysOf(64, "cold", tags);
      const diskReads = (): number => scene.hosts.reduce((sum, { id }) => sum + scene.node(id).stats().diskReads, 0);
      mset(scene, keys);
      scene.run(500);
      const before = diskReads();
      expect(waysDuring(scene, () => mset(scene, keys, "new"))).toEqual(expected);
      expect(diskReads() > before).toBe(isRead);
      expect(scene.answerOf(scene.command("n5", "MGET", ...keys))).toBe(keys.map(() => "new").join());
    },
    { cacheBytes: 1024 },
  );
});

it("an overwrite of values that are only on disk ends their expiry times, and raises their versions", () => {
  onHdds(
    (scene) => {
      const ask = (...words: Words): string => scene.answerOf(scene.command("n1", ...words));
      const keys = keysOf(2, "cold", ["{b}"]);
      const versions = (): number[] => keys.map((key) => Number(ask("VGET", key).split(",")[1]));
      for (const key of keys) ask("SET", key, "v".repeat(2000), "EX", "2");
      const before = versions();
      scene.run(500);
      const { diskReads } = scene.node("n1").stats();
      expect(waysDuring(scene, () => mset(scene, keys, "new"))).toEqual({ "joint, one-group": 1 });
      expect(scene.node("n1").stats().diskReads).toBe(diskReads);
      scene.run(2000);
      expect(keys.map((key) => ask("TTL", key))).toEqual(["-1", "-1"]);
      expect(before).not.toContain(Number.NaN);
      expect(versions()).toEqual(before.map((version) => version + 1));
    },
    { cacheBytes: 1024 },
  );
});
