// The watch of a prefix, on virtual time. The profile "ranges" of `npm run sim` adds several groups, moves and flushes.
import { expect, it, onTestFinished, vi } from "vitest";
import { type KeyState, type PlogNode, type Simulation, simulate, type Watch } from "../../src/api/simulation.ts";
import { userKey } from "../../src/base/key.ts";
import { PrefixWatch } from "../../src/services/keys/prefix-watch.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";
import { fill } from "./real-nodes.ts";

function linesOf(watch: Watch<KeyState<string, string>>): string[] {
  const lines: string[] = [];
  void (async () => {
    for await (const { key, value } of watch) lines.push(`${key}=${value}`);
  })().catch((error: unknown) => lines.push(String(error)));
  return lines;
}

function partsOf({ nodes }: Simulation) {
  return { writer: nodes[0] as PlogNode, view: (nodes[1] as PlogNode).view({ prefix: "k", encoding: "text" }) };
}

it.each([false, true])("yields what it has missed while its node was down (initial: %s)", async (initial) => {
  await simulate({ faults: [] }, async (sim) => {
    const { writer, view } = partsOf(sim);
    await fill(writer, "k", 4);
    await sim.sleep(100); // the other nodes learn of writes a little later
    const watch = view.watch({ initial });
    const lines = linesOf(watch);
    await watch.ready;
    expect(lines.splice(0)).toEqual(initial ? ["0=k0", "1=k1", "2=k2", "3=k3"] : []);
    sim.kill(1);
    await Promise.all([writer.delete("k0"), writer.set("k1", "new"), writer.set("k9", "new"), writer.delete("k2")]);
    await writer.hash("k2").set("f", "v");
    sim.start(1);
    await sim.sleep(2000);
    // A restarted replica learns its last entries again, and reports them. The watch drops only what it has yielded.
    const news = lines.filter((line) => initial || line !== "3=k3");
    expect([...new Set(news)].sort()).toEqual(["0=null", "1=new", "2=null", "9=new"]);
  });
});

const SHOWING: Readonly<Record<string, (node: PlogNode, key: string) => Promise<unknown>>> = {
  get: (node, key) => node.get(key),
  has: (node, key) => node.has(key),
  getMany: (node, key) => node.getMany([key]),
  keys: (node, key) => node.keys({ prefix: key }).toArray(),
  range: (node, key) => node.range({ prefix: key }).toArray(),
  transaction: (node, key) => node.transaction((tx) => tx.get(key)),
  set: (node, key) => node.set(key, "own"),
  batch: (node, key) => node.batch([{ type: "put", key, value: "own" }]),
};

it("yields the deletion of a key that came and went in a gap, if a call of its node has shown the key", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const { writer, view } = partsOf(sim);
    const watch = view.watch({});
    await watch.ready;
    const reports = vi.spyOn(PrefixWatch.prototype, "onChange").mockReturnValue();
    onTestFinished(() => reports.mockRestore());
    for (const [call, show] of Object.entries<(typeof SHOWING)[string]>({
      ...SHOWING,
      none: () => Promise.resolve(),
    })) {
      await writer.set(`k${call}`, "v");
      await show(sim.nodes[1] as PlogNode, `k${call}`);
      await writer.delete(`k${call}`);
    }
    await writer.hash("khash").set("f", "v");
    await sim.nodes[1]?.keys().toArray();
    const lines = linesOf(watch);
    sim.kill(1);
    sim.start(1);
    await sim.sleep(2000);
    expect(lines.sort()).toEqual(
      Object.keys(SHOWING)
        .map((call) => `${call}=null`)
        .sort(),
    );
  });
});

it("keeps a listing rejecting after its first rejection", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const { writer } = partsOf(sim);
    await writer.set("k", "v");
    for (const node of [1, 2]) sim.kill(node);
    for (const listing of [writer.keys(), writer.range(), writer.hash("h").scan()]) {
      for (const again of [() => listing.toArray(), () => listing.toArray(), () => listing.next()])
        await expect(again()).rejects.toMatchObject({ retryable: true });
    }
  });
});

it("overlaps its reads between distant sites", async () => {
  await simulate({ faults: [], networkUs: [5000, 5000] }, async (sim) => {
    const { writer, view } = partsOf(sim);
    const lines = linesOf(view.watch());
    await fill(writer, "k", 400);
    await sim.sleep(100);
    expect(new Set(lines).size).toBe(400);
  });
});

it.each([false, true])("says that it must begin anew if it could not keep the versions (initial: %s)", (initial) => {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const content = { kind: "string", value: Uint8Array.of(1), expiryMs: 0 } as const;
  const entries = ["a", "b"].map((name) => ({ key: userKey(name), version: 1, content }));
  const [memory, failures] = [{ freeBytes: 100 }, [] as string[]];
  const watch = new PrefixWatch(
    {
      ...{ clock, memory, onBegun: () => undefined, onReady: () => undefined },
      list: (_query, done) => clock.defer(() => done({ entries, rest: null })),
      read: (keys, done) =>
        clock.defer(() => done(keys.map(() => ({ status: "ok", isStrong: true, content, stamp: 1, position: 1 })))),
      onFailed: ({ message }) => failures.push(message),
    },
    userKey(""),
    { initial },
  );
  watch.take(() => undefined);
  time.runUntil(1e6);
  expect([failures, memory]).toEqual([[], { freeBytes: 100 }]);
  watch.onGap();
  time.runUntil(2e6);
  expect(failures.join()).toContain("begin a new watch");
});

interface PlainOptions {
  readonly isOvertaken?: boolean;
  readonly freeBytes?: number;
  readonly more?: number;
  /** Runs before the first listing. */
  readonly before?: (watch: PrefixWatch) => unknown;
}

/** A watch without `initial` that has noted the key "a". */
function plainWatch({ isOvertaken = false, freeBytes = Infinity, more = 0, before }: PlainOptions) {
  const time = new VirtualTime();
  const clock = new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 });
  const content = { kind: "string", value: Uint8Array.of(1), expiryMs: 0 } as const;
  const entries = [{ key: userKey("a"), version: 1, content }];
  for (let at = 0; at < more; at++) entries.push({ key: userKey(`b${1e7 + at}`), version: 1, content });
  const events: string[] = [];
  const contentOfA = () => (entries[0]?.key === userKey("a") ? content : null);
  const watch = new PrefixWatch(
    {
      ...{ clock, memory: { freeBytes }, onBegun: () => undefined, onReady: () => undefined },
      isOvertaken: () => isOvertaken,
      list: (_query, done) => clock.defer(() => done({ entries, rest: null })),
      read: (_keys, done) =>
        clock.defer(() => done([{ status: "ok", isStrong: true, content: contentOfA(), stamp: 1, position: 1 }])),
      onFailed: ({ code }) => events.push(code),
    },
    userKey(""),
    { initial: false },
  );
  watch.take((states) => events.push(...states.map(({ version }) => `version ${version}`)));
  before?.(watch);
  time.runUntil(1e6);
  return { time, watch, entries, events };
}

it.each([false, true])("trusts a noted version unless a listing came first (overtaken: %s)", (isOvertaken) => {
  const { time, watch, events } = plainWatch({ isOvertaken });
  expect(events).toEqual([]);
  watch.onGap();
  time.runUntil(2e6);
  expect(events).toEqual(isOvertaken ? ["version 1"] : []);
});

it.each([
  ["a version, after a listing came first", true, 1],
  ["no version", false, Infinity],
])("yields a key that a call has shown with %s, but only after a gap", (_, isOvertaken, version) => {
  const show = (watch: PrefixWatch): void => watch.onShown(userKey("a"), version);
  const { time, watch, events } = plainWatch({ isOvertaken, before: show });
  expect(events).toEqual([]);
  watch.onGap();
  time.runUntil(2e6);
  expect(events).toEqual(["version 1"]);
  expect(plainWatch({ isOvertaken, before: (early) => [show(early), early.onGap()] }).events).toEqual(["version 1"]);
});

it("catches up with more than a million keys if it has the memory", { tags: "slow" }, () => {
  const { time, watch, entries, events } = plainWatch({ more: 1_000_001 });
  entries.shift();
  watch.onGap();
  time.runUntil(2e6);
  expect(events).toEqual(["version 0"]);
});

it.each([0, 1000])("takes a burst of deletions for a gap if it has the versions (%i bytes)", (freeBytes) => {
  const { time, watch, entries, events } = plainWatch({ freeBytes });
  entries.pop();
  for (let at = 0; at <= 100_000; at++) watch.onChange(userKey(String(at)), 0);
  time.runUntil(2e6);
  expect(events).toEqual([freeBytes === 0 ? "BUSY" : "version 0"]);
});

it("rejects an aborted wait for a change with the reason, or with INVALID for a bare signal", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const [{ writer }, abort, reason] = [partsOf(sim), new AbortController(), new Error("enough")];
    const waits = Promise.allSettled(
      [abort.signal, { signal: abort.signal }].map((one) => writer.waitForChange("k", 0, one)),
    );
    abort.abort(reason);
    expect(await waits).toMatchObject([{ reason: { code: "INVALID", cause: reason } }, { reason }]);
  });
});
