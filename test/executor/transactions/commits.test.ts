/** Goal: commits keep the rules of docs/internals/transactions.md. Method: scripted scenarios on simulated nodes. */
import { describe, expect, it, onTestFinished } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { PinnedSweep } from "../../../src/executor/transactions/intents/sweep.ts";
import { MAX_INSTANCE_OPERATIONS } from "../../../src/paxos/key-instance.ts";
import { wallMsAt } from "../../../src/sim/virtual-time.ts";
import type { KeyState } from "../../../src/values/content.ts";
import type { Operation } from "../../../src/values/operation.ts";
import { LONG } from "../../support/cluster.mjs";
import { engineMedium } from "../../verification/swarm/engine-medium.ts";
import { replaced } from "../../verification/swarm/mutants/replaced.ts";
import { Scene, text } from "./scene.ts";
import { storedKeys } from "../../support/stored-keys.ts";

const append = (value: string): Operation => ({ kind: "append", value: Buffer.from(value), maxBytes: 1 << 20 });
const OLD = { a: text("old"), b: text("old") };
const NEW = { a: text("new"), b: text("new") };
const COLLECTING = { tuning: { collection: { collects: true, passSeconds: 0.5, retryMs: 20 } } };

function withoutSweep(): void {
  onTestFinished(replaced(PinnedSweep.prototype, "visit", () => (_key, done) => done(0)));
}

describe("a transaction", () => {
  it.each([1, 3, 6])("is the first command of a new cluster of %i nodes", (nodes) => {
    const scene = new Scene({ nodes });
    expect(scene.change(1, NEW).status).toBe("ok");
    expect([scene.get(nodes, "a"), scene.get(nodes, "b")]).toEqual(["new", "new"]);
  });

  it.each([3, 6])("follows the one before it at once, among %i nodes", (nodes) => {
    const scene = new Scene({ nodes });
    let branches = scene.branches(2, { ...NEW, c: "unchanged", d: null, e: text("e") });
    for (let round = 0; round < 40; round++) {
      const outcome = scene.commit(2, branches);
      if (outcome.status !== "ok") expect.fail(`round ${round}: ${JSON.stringify(outcome)}`);
      branches = branches.map((branch, at) => ({ ...branch, base: outcome.states[at] as KeyState })).reverse();
    }
    expect(scene.load(1, ["a", "b", "c", "d"]).map(({ stamp }) => stamp)).toEqual([40, 40, 0, 40]);
  });

  it("is reported to listeners when it takes effect, and not while it is intended (T11)", () => {
    const scene = new Scene();
    const changes: string[] = [];
    scene.node(3).listen((key, version, live, expired) => changes.push(`${key} ${version} ${live} ${expired}`));
    const resume = scene.stopBefore("commit", 1, { ...NEW, c: "unchanged" });
    scene.run(20);
    expect([changes, scene.get(3, "b")]).toEqual([[], null]);
    resume();
    scene.untilFinished();
    expect(changes.sort()).toEqual(["ua 1 true false", "ub 1 true false"]);
  });

  it("is in the count of keys when it replies (T11)", () => {
    const scene = new Scene();
    scene.change(1, NEW);
    expect(scene.node(1).countKeys()).toBe(2);
    scene.change(1, { a: null, b: null });
    expect(scene.node(1).countKeys()).toBe(0);
  });

  it("hides no key from a list while it is undecided (T11)", () => {
    const scene = new Scene({ medium: engineMedium({ extentBytes: 1 << 20 }), capacityBytes: 16 << 20 });
    scene.change(1, OLD);
    scene.stopBefore("commit", 1, { a: null, b: null });
    scene.run(50);
    const listed: string[] = [];
    listed.push(...storedKeys(scene.node(2)));
    expect(listed.sort()).toEqual(["ua", "ub"]);
  });

  it("writes nothing at keys that it only reads, and resolves with its next intent (T18, T19)", () => {
    const scene = new Scene();
    const node = scene.node(1);
    const write = node.write.bind(node);
    const writes: string[] = [];
    node.write = (key, operation, ...rest) => {
      writes.push(`${operation.kind} ${key}`);
      write(key, operation, ...rest);
    };
    let branches = scene.branches(1, { ...NEW, x: "unchanged", y: "unchanged", z: "unchanged" });
    for (let round = 0; round < 3; round++) {
      writes.length = 0;
      const outcome = scene.commit(1, branches);
      const states = outcome.status === "ok" ? outcome.states : expect.fail(outcome.status);
      branches = branches.map((branch, at) => ({ ...branch, base: states[at] ?? branch.base }));
    }
    expect(writes).toEqual(["place ua", "chain ub", "commit ua"]);
    scene.untilFinished();
  });

  it("is not aborted while it is announced, but soon after its node has died (T21)", () => {
    const scene = new Scene({ tuning: { commits: { largeKeys: 2 } } });
    const resume = scene.stopBefore("commit", 1, NEW);
    expect(scene.write(2, "b", append("!")).status).not.toBe("ok");
    const statuses: string[] = [];
    const key = userKey("b");
    scene
      .node(3)
      .executor.submit({ keys: [key], access: "write", run: (keys) => keys.delete(key) }, ({ status }) =>
        statuses.push(status),
      );
    scene.run(5000);
    expect(scene.node(2).commits.large.wantsPause()).toBe(true);
    expect(resume()?.status).toBe("ok");
    scene.until(() => statuses.length > 0);
    expect(statuses).toEqual(["ok"]);
    scene.stopBefore("commit", 1, OLD);
    scene.kill(1);
    scene.untilFinished();
    expect([scene.get(2, "a"), scene.node(2).commits.large.wantsPause()]).toEqual(["new", false]);
  });

  it("can be coordinated by a learner (P30)", () => {
    const scene = new Scene();
    scene.answer((done) => scene.node(1).setLearner(true, () => done(null)));
    expect(scene.change(1, NEW).status).toBe("ok");
    expect(scene.write(1, "b", append("!")).status).toBe("ok");
    expect(scene.get(1, "b")).toBe("new!");
  });

  it("stores a kind, on which operations on strings fail (C3)", () => {
    const scene = new Scene({ nodes: 6 });
    scene.change(1, { a: null, b: { ...text("root"), kind: "hash" } });
    for (let at = 1; at <= 6; at++) {
      expect(scene.write(at, "b", append("!"))).toMatchObject({ reason: "wrong-kind" });
      expect(scene.write(at, "b", { kind: "expire", expiryMs: 2 ** 42 }).status).toBe("ok");
      expect(scene.load(at, ["b"])).toMatchObject([{ content: { kind: "hash" }, stamp: 1 + at }]);
    }
  });
});

describe.each([
  ["commit", "old"],
  ["resolve", "new"],
  ["drop-records", "new"],
] as const)("a coordinator that stops before its %s", (step, value) => {
  it("delays writes for less than a second, and they keep their order (T8)", () => {
    const scene = new Scene({ nodes: 6 });
    for (let at = 1; at <= 6; at++) {
      scene.change(1, { [`a${at}`]: OLD.a, [`{b}${at}`]: OLD.b });
      scene.untilFinished();
      scene.stopBefore(step, 1, { [`a${at}`]: NEW.a, [`{b}${at}`]: NEW.b });
      for (const digit of "123") {
        scene.send(at, `{b}${at}`, append(digit), () => undefined);
        scene.run(3);
      }
      scene.run(300);
      expect([scene.get(2, `a${at}`), scene.get(2, `{b}${at}`)]).toEqual([value, `${value}123`]);
    }
  });

  it("leaves nothing behind, even if all nodes restart and nobody uses the keys (T15)", () => {
    const scene = new Scene();
    scene.change(1, OLD);
    scene.untilFinished();
    scene.stopBefore(step, 1, NEW);
    for (const at of [1, 2, 3]) scene.kill(at);
    for (const host of scene.cluster.hosts.slice(1)) scene.cluster.start(host);
    scene.run(100);
    scene.untilFinished();
    expect([scene.get(2, "a"), scene.get(3, "b")]).toEqual([value, value]);
  });
});

describe("plain writes that fill the queue of a key", () => {
  it("leave room for the write that ends their wait (T8)", () => {
    const scene = new Scene({ nodes: 1 });
    const resume = scene.stopBefore("commit", 1, { a: NEW.a, b: text("0") });
    const statuses: string[] = [];
    for (let sent = 0; sent < MAX_INSTANCE_OPERATIONS; sent++)
      scene.send(1, "b", { kind: "add", delta: "1" }, ({ status }) => statuses.push(status));
    expect(resume()?.status).toBe("ok");
    scene.until(() => statuses.length === MAX_INSTANCE_OPERATIONS, 10);
    expect([...new Set(statuses), scene.get(1, "b")]).toEqual(["ok", String(MAX_INSTANCE_OPERATIONS)]);
  });
});

describe("a late decision", () => {
  it("fails after an abort, however many entries have followed (T7)", () => {
    const scene = new Scene();
    const resume = scene.stopBefore("commit", 1, NEW);
    scene.write(2, "b", append("mine"));
    for (let round = 0; round < 20; round++) expect(scene.change(2, { c: NEW.a, a: "unchanged" }).status).toBe("ok");
    scene.untilFinished();
    expect([resume()?.status, scene.get(3, "a"), scene.get(3, "b")]).toEqual(["lost", null, "mine"]);
  });

  it("fails after a key that it has read was seen expired (T10)", () => {
    const scene = new Scene();
    scene.change(1, { b: text("short", wallMsAt(scene.cluster.time.nowUs) + 50) });
    const resume = scene.stopBefore("commit", 1, { a: NEW.a, b: "unchanged" });
    scene.run(60);
    expect([scene.get(2, "b"), resume()?.status]).toEqual([null, "lost"]);
  });
});

describe("collections of dead keys", () => {
  it("never give a key an earlier stamp again (C1)", () => {
    const scene = new Scene(COLLECTING);
    const read = scene.branches(1, { a: NEW.a, b: "unchanged" });
    scene.change(2, { b: NEW.b });
    scene.change(2, { b: null });
    expect(scene.commit(1, read)).toEqual({ status: "lost", keys: [userKey("b")] });
    scene.until(() => scene.node(1).stats().forgottenKeys > 0, 100);
    expect(scene.commit(1, read)).toEqual({ status: "lost", keys: [userKey("b")] });
  });

  it("keep deleted keys that have an intent or a record (T15)", () => {
    withoutSweep();
    const scene = new Scene(COLLECTING);
    scene.stopBefore("resolve", 1, { a: null, b: NEW.b, c: null });
    scene.change(1, { unpinned: null });
    scene.until(() => scene.node(2).stats().forgottenKeys > 0, 100);
    scene.run(5000);
    expect(scene.node(2).stats()).toMatchObject({ forgottenKeys: 1, intents: 2, transactionRecords: 1 });
    expect(scene.get(2, "b")).toBe("new");
  });
});

describe("an intent whose primary key has no majority", () => {
  it("blocks its key, shows its age, and ends when the majority is back", () => {
    const scene = new Scene({ nodes: 6 });
    const holders = (name: string): number[] => [1, 2, 3, 4, 5, 6].filter((at) => scene.node(at).holds(userKey(name)));
    const dead = holders("a").slice(0, 2);
    const name =
      Array.from({ length: 99 }, (_, at) => `b${at}`).find((one) => !holders(one).some((at) => dead.includes(at))) ??
      "";
    const [at = 0] = holders(name);
    scene.stopBefore("commit", at, { a: NEW.a, [name]: NEW.b });
    for (const one of dead) scene.kill(one);
    expect(scene.write(at, name, append("!"))).toMatchObject({ status: "not-applied", code: "BUSY" });
    expect(scene.get(at, name)).toBe("NOQUORUM");
    scene.until(() => scene.node(at).stats().oldestIntentMs > 5000, 500);
    for (const host of scene.cluster.hosts) scene.cluster.start(host);
    scene.until(() => scene.node(at).stats().oldestIntentMs === 0, 500);
    expect(scene.get(at, name)).toBeNull();
  });
});

describe("limits", () => {
  const onEngine = (nodes: number): Scene =>
    new Scene({ nodes, medium: engineMedium({ extentBytes: 1 << 20 }), capacityBytes: 16 << 20 });

  it("allow many keys, and refuse one more than the most", () => {
    const limits = { keys: LONG ? 20_000 : 1000, bytes: 64 << 20 };
    const scene = new Scene({ nodes: LONG ? 6 : 1, tuning: { commits: { limits } } });
    const names = Array.from({ length: limits.keys }, (_, at) => `k${at}`.padEnd(40, "."));
    const branches = scene.branches(1, Object.fromEntries(names.map((name) => [name, NEW.a])));
    expect(scene.commit(1, branches).status).toBe("ok");
    expect(scene.write(1, names[0] ?? "", append("!")).status).toBe("ok");
    expect(scene.load(1, names).filter(({ content }) => content === null)).toEqual([]);
    scene.untilFinished();
    const base = { content: null, stamp: 0, position: 0 };
    const tooMany = Array.from({ length: limits.keys + 1 }, (_, at) => ({ key: userKey(`${at}`), base, next: null }));
    expect(scene.commit(1, tooMany).status).toBe("too-large");
  }, 120_000);

  it("allow one key whose old and new value do not fit into an entry together", () => {
    const scene = onEngine(3);
    const large = text("x".repeat(128 << 10));
    expect(scene.change(1, { a: large, b: large }).status).toBe("ok");
    expect(scene.change(1, { c: NEW.a, a: "unchanged", b: large }).status).toBe("ok");
    expect(scene.change(1, { a: large, b: large }).status).toBe("too-large");
  });

  it.each([
    ["commit", "old"],
    ["resolve", "new"],
  ] as const)("let a full store end a transaction that stopped before its %s (T16)", (step, value) => {
    withoutSweep();
    const scene = onEngine(3);
    scene.change(1, OLD);
    scene.stopBefore(step, 1, NEW);
    for (let at = 0; scene.write(1, `filler${at}`, append("x".repeat(100_000))).status === "ok";) at++;
    scene.run(500);
    // The other nodes can still have room for some small values.
    for (let at = 0; scene.change(2, { [`c${at}`]: NEW.a, [`d${at}`]: NEW.b }).status === "ok";) at++;
    scene.run(500);
    expect(scene.change(2, { c: NEW.a, d: NEW.b })).toMatchObject({ status: "not-applied", code: "DISKFULL" });
    const remove = { kind: "remove", condition: { kind: "none" }, returnOld: true } as const;
    for (const name of ["b", "a"]) expect(scene.write(2, name, remove)).toMatchObject({ status: "ok", result: value });
  });
});
