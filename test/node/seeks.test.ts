// Goal: no work on many keys takes a seek for each (D29 to D32, P36, P37). Method: simulated nodes, whose disks count
// their seeks. Unless a test says otherwise, the values are ten times the cache.
import { describe, expect, it } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { MemoryDisk } from "../../src/sim/store/memory-disk.ts";
import type { Operation, ReadOutcome, WriteOutcome } from "../../src/values/operation.ts";
import { bytes, text } from "../verification/model/value-model.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

const KEYS = Array.from({ length: 2400 }, (_, at) => userKey(`k${at}`));
const SMALL_CACHE = 10_000;
const FEW_SEEKS = KEYS.length / 15;
/** Far apart on the disk, so that their reads are not merged. */
const SOME = KEYS.filter((_, at) => at % 80 === 0);

function set(value: string, more: Partial<Extract<Operation, { kind: "set" }>> = {}): Operation {
  return { kind: "set", value: bytes(value), expiryMs: 0, condition: { kind: "none" }, returnOld: false, ...more };
}

/** The disks after the crash, by the arguments of the scene. All scenes have one seed, so their nodes can exchange them. */
const FILLED = new Map<string, { disks: object[]; nowUs: number }>();

class Scene extends NodesScene {
  /** `restMs`: time between the last write and the crash of all nodes. */
  constructor(cacheBytes = SMALL_CACHE, restMs = 6000) {
    super(3, { cacheBytes, tuning: { collection: { collects: false } } });
    const name = `${cacheBytes} ${restMs}`;
    const kept = FILLED.get(name);
    if (kept === undefined) {
      this.all("n1", KEYS, set("first"));
      this.run(restMs);
    }
    for (const host of this.hosts) this.kill(host);
    const disks = this.hosts.map(({ id }) => this.disk(id));
    if (kept === undefined) FILLED.set(name, { disks: structuredClone(disks), nowUs: this.time.nowUs });
    else {
      this.time.runUntil(kept.nowUs);
      for (const [at, disk] of disks.entries()) Object.assign(disk, structuredClone(kept.disks[at]));
    }
    this.startAll();
    this.untilReady();
  }

  /** The different answers. Null reads the keys. */
  all(id: string, keys: readonly Key[], operation: Operation | null): string[] {
    const answers: string[] = [];
    const end = (_tag: number, outcome: ReadOutcome | WriteOutcome): void => {
      answers.push("found" in outcome ? text(outcome.value) : outcome.status);
    };
    for (const [at, key] of keys.entries()) {
      if (operation === null) this.node(id).read(key, { onRead: end, onWrite: end }, 0);
      else this.node(id).write(key, operation, { onRead: end, onWrite: end }, 0);
      if (at % 100 === 99 || at === keys.length - 1) this.until("the node answers", () => answers.length > at);
    }
    return [...new Set(answers)];
  }

  untilReady(): void {
    const isReady = (): boolean =>
      this.isServing &&
      this.whyNeeded() === null &&
      this.members.map(({ id }) => this.node(id).stats()).every((one) => one.hasCompared && one.cacheLoadRatio === 1);
    expect(this.runUntil(isReady, 120_000, 200)).toBe(true);
  }

  /** Of all running nodes since their start. */
  get seeks(): number {
    return this.hosts.reduce((sum, { process }) => sum + (process?.store?.stats().diskReads ?? 0), 0);
  }

  disk(id: string): MemoryDisk {
    const { disk } = this.host(id);
    if (!(disk instanceof MemoryDisk)) throw new Error("the disks are in memory");
    return disk;
  }

  /** The keys whose newest record at the node does not have this value. */
  without(id: string, value: string): Key[] {
    return KEYS.filter((key) => !text(this.disk(id).keys.get(key)?.at(-1)?.value ?? bytes("")).endsWith(value));
  }
}

describe("after a restart", () => {
  it("values that fit are read from memory", () => {
    const scene = new Scene(1 << 20);
    const { seeks } = scene;
    expect(seeks).toBeLessThan(FEW_SEEKS);
    for (const { id } of scene.hosts) expect(scene.all(id, SOME, null)).toEqual(["first"]);
    expect(scene.seeks).toBe(seeks);
  });

  it("a node that still loads takes the values from its peers", () => {
    const scene = new Scene(1 << 20);
    const host = scene.host("n3");
    scene.kill(host);
    scene.start(host);
    scene.until("it serves", () => host.process?.opened?.node.stats().state === "serving");
    expect(scene.get("n3", userKey("none"))).toBe("absent");
    host.slowness = 100_000;
    scene.run(1500);
    expect(scene.node("n3").stats().uncachedKeys).toBeGreaterThan(KEYS.length / 4);
    expect(scene.all("n3", SOME, null)).toEqual(["first"]);
  });

  it.each([6000, 0])("a write reads only what its result depends on (%i ms before the crash)", (restMs) => {
    const scene = new Scene(SMALL_CACHE, restMs);
    scene.run(1000); // the last undecided entries are settled
    const { seeks } = scene;
    const keys = (number: number): Key[] => KEYS.filter((_, at) => at % 80 === number && at > 400);
    expect(scene.all("n1", keys(1), set("second"))).toEqual(["ok"]);
    expect(scene.all("n2", keys(2), set("second", { condition: { kind: "present" } }))).toEqual(["ok"]);
    expect(scene.all("n3", keys(3), set("second", { condition: { kind: "absent" } }))).toEqual(["failed"]);
    expect(scene.all("n3", keys(4), { kind: "delete" })).toEqual(["ok"]);
    scene.run(100);
    expect(scene.seeks).toBe(seeks);
    expect(scene.all("n2", keys(5), { kind: "append", value: bytes("!"), maxBytes: 100 })).toEqual(["ok"]);
    const values = [1, 2, 3, 4, 5].flatMap((number) => scene.all("n1", keys(number), null));
    expect(values).toEqual(["second", "second", "first", "", "first!"]);
  });
});

describe("bulk work follows the disk", { tags: "slow" }, () => {
  it.each([6000, 0])("when a lost disk is restored (%i ms before the crash)", (restMs) => {
    const scene = new Scene(SMALL_CACHE, restMs);
    scene.wipe(scene.host("n3"));
    scene.startAll();
    scene.untilReady();
    expect(scene.without("n3", "first")).toEqual([]);
    expect(scene.seeks).toBeLessThan(FEW_SEEKS);
  });

  it("when a node catches up, and a damaged record of the stream comes from the other peer", () => {
    const scene = new Scene();
    scene.kill(scene.host("n3"));
    scene.all("n1", KEYS, set("second"));
    scene.run(100);
    for (const [at, key] of SOME.slice(0, 4).entries())
      expect(scene.disk(`n${1 + (at % 2)}`).corrupt(key, 2)).toBe(true);
    scene.startAll();
    scene.untilReady();
    expect(scene.runUntil(() => scene.without("n3", "second").length === 0, 120_000, 1000)).toBe(true);
    expect(scene.seeks).toBeLessThan(FEW_SEEKS);
  });

  it("when the other disks have no flags and no outlines, as plogdb 0.3.0 leaves them", () => {
    const scene = new Scene();
    scene.all("n1", KEYS, set("second"));
    scene.run(100);
    for (const host of scene.hosts) {
      scene.kill(host);
      for (const key of KEYS) for (const { header } of scene.disk(host.id).keys.get(key) ?? []) header.fill(0, 38, 40);
    }
    scene.wipe(scene.host("n3"));
    scene.startAll();
    scene.untilReady();
    expect(scene.without("n3", "second")).toEqual([]);
    expect(scene.seeks).toBeLessThan(2 * FEW_SEEKS); // each key has two records
  });

  it("when the source of a stream restarts", () => {
    const scene = new Scene();
    scene.wipe(scene.host("n3"));
    scene.startAll();
    scene.until("some keys have come", () => scene.disk("n3").keys.size > 300);
    for (const id of ["n1", "n2"]) scene.kill(scene.host(id));
    scene.startAll();
    scene.untilReady();
    expect(scene.without("n3", "first")).toEqual([]);
    expect(scene.seeks).toBeLessThan(FEW_SEEKS);
  });

  it.each(["grow", "replace"] as const)("when machines change: %s", (change) => {
    const scene = new Scene();
    scene.operator.carryOut([change]);
    expect(scene.runUntil(() => scene.operator.waitsFor === null, 120_000, 200)).toBe(true);
    scene.untilWhole();
    expect(scene.disk("n4").keys.size).toBeGreaterThan(KEYS.length / 4);
    expect(scene.seeks).toBeLessThan(2 * FEW_SEEKS);
    expect(scene.all("n4", SOME, null)).toEqual(["first"]);
  });
});
