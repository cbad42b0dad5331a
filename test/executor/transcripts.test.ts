/**
 * The hazards of the executor as readable transcripts. The lines are the steps of n1, and the indented ones the calls at n2.
 * Each comment tells what would go wrong without the rule.
 */
import { describe, expect, it } from "vitest";
import { type Key, userKey } from "../../src/base/key.ts";
import { REQUEST_MS } from "../../src/sim/nodes.ts";
import type { Keyspace } from "../../src/values/keyspace.ts";
import { List } from "../../src/values/structures/list.ts";
import { type Body, Transcript } from "./transcript.ts";

const numberAt = (keyspace: Keyspace, key: Key): number => Number(Buffer.from(keyspace.string(key) ?? []).toString());

function add(keyspace: Keyspace, key: Key, amount: number): number {
  const sum = numberAt(keyspace, key) + amount;
  keyspace.setString(key, Buffer.from(String(sum)));
  return sum;
}

const increment: Body = (keyspace, a) => add(keyspace, a, 1);
const middle: Body = (keyspace, a) => new List(keyspace.tree(a, "list")).range(10, 11);

function fill(word: string): Body {
  return (keyspace, a) => {
    const list = new List(keyspace.create(a, "list"));
    for (let at = 0; at < 30; at++) list.push("right", `${word} ${at}`);
    return list.size;
  };
}

describe("the executor prevents", () => {
  it("a lost update (C2, C11)", () => {
    // Both nodes compute 1. An unconditional commit would drop one increment. The claim keeps n1 from losing again.
    const scene = new Transcript();
    scene.call("INCR a", "write", 1, increment);
    scene.before("commit", () => scene.elsewhere("INCR a", increment));
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load past a: stamp 0
      run INCR a: 1
        n2: INCR a: ok
      commit change a at 0: lost
      claim a
      run INCR a: 2
      commit change a at 1: ok
      reply to INCR a: 2"
    `);
  });

  it("write skew (T1)", () => {
    // Each node sets its key only if the other key is 0. If a commit checked only the keys that it changes, both would be set.
    const scene = new Transcript();
    scene.call("a unless b", "write", 2, (keyspace, a, b) => numberAt(keyspace, b) === 0 && add(keyspace, a, 1));
    scene.before("commit", () =>
      scene.elsewhere("b unless a", (keyspace, a, b) => numberAt(keyspace, a) === 0 && add(keyspace, b, 1)),
    );
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load past a b: stamp 0 0
      run a unless b: 1
        n2: b unless a: ok
      commit check b at 0, change a at 0: lost
      claim b
      load strong a: stamp 0
      run a unless b: false
      load strong b: stamp 1
      reply to a unless b: false"
    `);
    expect(scene.get(3, "a")).toBeNull();
  });

  it("a reply from states that never existed together (C8, C9)", () => {
    // The sum is always 0. A run sees a before a transfer, and b after it. Without the confirmation, the reply would be 5.
    const scene = new Transcript();
    scene.call("a + b", "read", 1, (keyspace, a, b) => numberAt(keyspace, a) + numberAt(keyspace, b));
    scene.before("answer of load", () =>
      scene.elsewhere("5 from a to b", (keyspace, a, b) => add(keyspace, a, -5) + add(keyspace, b, 5)),
    );
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load strong a: stamp 0
        n2: 5 from a to b: ok
      run a + b: 0
      load past b: stamp 1
      run a + b: 5
      load strong a b: stamp 1 1
      run a + b: 0
      reply to a + b: 0"
    `);
  });

  it("a change that is applied twice (C9, C10)", () => {
    // The batch has committed, but n1 does not know. INCR must not run again. Neither may the read before it, which would see
    // the later write. The read after it runs again, because it has seen a value that may not exist.
    const scene = new Transcript();
    scene.losesAnswer = true;
    scene.call("first GET a", "write", 1, numberAt);
    scene.call("INCR a", "write", 1, increment);
    scene.call("second GET a", "write", 1, numberAt);
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load past a: stamp 0
      run first GET a: 0
      run INCR a: 1
      run second GET a: 1
      commit change a at 0: unknown
      reply to first GET a: not-applied
      reply to INCR a: unknown
      load past a: stamp 1
      run second GET a: 1
      load strong a: stamp 1
      reply to second GET a: 1"
    `);
    expect(scene.get(3, "a")).toBe("1");
  });

  it("a root without its pages (C16, C19)", () => {
    // Pages are chosen before their root. Those of a lost attempt are discarded. After an unknown outcome they must stay,
    // because the root may be the present one, as it is here.
    const scene = new Transcript();
    scene.call("fill a", "write", 1, fill("new"));
    scene.before("commit", () => scene.elsewhere("INCR a", increment));
    scene.before("commit", () => (scene.losesAnswer = true));
    scene.finish();
    scene.call("LINDEX a 10", "read", 1, middle);
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load past a: stamp 0
      run fill a: 30
      write pages: ok
        n2: INCR a: ok
      commit change a at 0: lost
      discard pages
      claim a
      run fill a: 30
      write pages: ok
      commit change a at 1: unknown
      reply to fill a: unknown
      load strong a: stamp 2
      load pages
      run LINDEX a 10: new 10
      reply to LINDEX a 10: new 10"
    `);
  });

  it("a false report of damage (C17)", () => {
    // The reader has an old root, whose pages n2 frees. Only an unchanged stamp would show that a page is lost.
    const scene = new Transcript();
    scene.elsewhere("fill a", fill("old"));
    scene.call("LINDEX a 10", "read", 1, middle);
    scene.before("load pages", () => {
      scene.elsewhere("fill a", fill("new"));
      scene.run(500);
    });
    expect(scene.finish()).toMatchInlineSnapshot(`
      "  n2: fill a: ok
      load strong a: stamp 1
        n2: fill a: ok
      load pages: absent
      load strong a: stamp 2
      load pages
      run LINDEX a 10: new 10
      reply to LINDEX a 10: new 10"
    `);
  });

  it("a call that outlives its time (C31)", () => {
    // The replicas never answer the first call. The second one has waited behind it, which gives it no further time.
    const scene = new Transcript();
    const [sinceMs, endedMs]: [number, number[]] = [scene.nowMs, []];
    const call = {
      keys: [userKey("a")],
      access: "write",
      run: (keyspace: Keyspace) => add(keyspace, userKey("a"), 1),
    } as const;
    scene.node(1).commits.commit = () => undefined;
    for (const pauseMs of [REQUEST_MS / 10, 0]) {
      const arrivedMs = scene.nowMs;
      scene.node(1).executor.submit(call, () => endedMs.push(scene.nowMs - arrivedMs));
      scene.run(pauseMs);
    }
    scene.until(() => endedMs.length === 2, 10);
    expect(endedMs.map((ms) => Math.round((10 * ms) / REQUEST_MS - 0.3) / 10)).toEqual([1, 1]);
    expect(scene.nowMs - sinceMs).toBeLessThan(1.2 * REQUEST_MS);
  });

  it("a call that loses forever (C31)", () => {
    // The replicas answer each step, so the call is never overdue. Its age ends it.
    const scene = new Transcript();
    const [sinceMs, ends]: [number, string[]] = [scene.nowMs, []];
    const [key, { commits, executor }] = [userKey("a"), scene.node(1)];
    commits.commit = (_branches, _age, _deadline, done) =>
      void scene.cluster.host("n1").process?.clock.after(REQUEST_MS / 4, () => done({ status: "lost", keys: [key] }));
    executor.submit({ keys: [key], access: "write", run: (keyspace) => add(keyspace, key, 1) }, ({ status }) =>
      ends.push(status),
    );
    scene.until(() => ends.length > 0, 10);
    expect([ends, Math.floor((scene.nowMs - sinceMs) / REQUEST_MS)]).toEqual([["not-applied"], 3]);
  });

  it("calls behind others that end their runs early (C31)", () => {
    // All are in each batch, but a run reaches only the first one. Together they take longer than any of them may.
    const scene = new Transcript();
    const ends: string[] = [];
    const [key, { commits, executor }] = [userKey("a"), scene.node(1)];
    const commit = commits.commit.bind(commits);
    commits.commit = (...all) =>
      void scene.cluster.host("n1").process?.clock.after(REQUEST_MS / 3, () => commit(...all));
    const run = (keyspace: Keyspace): void => {
      add(keyspace, key, 1);
      keyspace.hold(Infinity);
    };
    for (let count = 0; count < 15; count++)
      executor.submit({ keys: [key], access: "write", run }, ({ status }) => ends.push(status));
    scene.until(() => ends.length === 15, 10);
    expect(ends).toEqual(Array(15).fill("ok"));
  });

  it("a lost wake-up (C22)", () => {
    // The key changes after the call has read it, but before the call waits. A call that registered only then would sleep on.
    const scene = new Transcript();
    scene.call("wait for a", "read", 1, numberAt, { timeoutMs: 100, until: (found) => found !== 0 });
    scene.before("answer of load", () => scene.elsewhere("INCR a", increment));
    expect(scene.finish()).toMatchInlineSnapshot(`
      "load strong a: stamp 0
        n2: INCR a: ok
      run wait for a: 0
      load strong a: stamp 1
      run wait for a: 1
      reply to wait for a: 1"
    `);
  });
});
