/** Goal: writers share hot keys, and none fails (T13). Method: clients without pauses on simulated nodes. */
import { describe, expect, it, onTestFinished } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import { Claims } from "../../../src/executor/transactions/claims.ts";
import type { Keyspace } from "../../../src/values/keyspace.ts";
import { replaced } from "../../verification/swarm/mutants/replaced.ts";
import { LONG } from "../../support/cluster.mjs";
import { Scene } from "./scene.ts";
import { Random } from "../../../src/base/random.ts";

const ADD = { kind: "add", delta: "1" } as const;

/** The keys that a client increments in one call. "plain": it increments key a outside the executor. */
type Work = readonly string[] | "plain";

/** Returns the successes of each client. Clients are spread over the nodes. */
function compete(nodes: number, clients: readonly Work[], scene = new Scene({ nodes }), ms = 200): number[] {
  const endMs = scene.nowMs + ms;
  const counts = clients.map(() => 0);
  const failures: unknown[] = [];
  let running = clients.length;
  const next = (id: number, work: Work): void => {
    const done = (outcome: { readonly status: string }): void => {
      if (outcome.status === "ok") counts[id] = (counts[id] ?? 0) + 1;
      else failures.push({ work, ...outcome });
      if (scene.nowMs < endMs)
        scene.cluster.time.after(50, () => scene.cluster.host(`n${at}`).process?.events.enter(() => next(id, work)));
      else running--;
    };
    const at = 1 + (id % nodes);
    if (work === "plain") return scene.send(at, "a", ADD, done);
    const keys = work.map(userKey);
    const run = (keyspace: Keyspace): unknown => keys.map((key) => keyspace.apply(key, ADD));
    scene.node(at).executor.submit({ keys, access: "write", run }, done);
  };
  for (const [id, work] of clients.entries()) next(id, work);
  scene.until(() => running === 0, 10);
  expect(failures).toEqual([]);
  expect(Number(scene.get(1, "a"))).toBe(counts.reduce((sum, count) => sum + count));
  return counts;
}

const shareOf = (counts: readonly number[]): number => Math.min(...counts) / Math.max(...counts);
const opposed = (length: number): Work[] => Array.from({ length }, (_, id) => (id % 2 === 0 ? ["a", "b"] : ["b", "a"]));

describe("the slowest client", () => {
  it.each([
    [2, 3],
    [10, 3],
    [100, 3],
    [12, 6],
  ])("of %i on two keys in opposite orders, at %i nodes, gets a fair share", (clients, nodes) => {
    expect(shareOf(compete(nodes, opposed(clients)))).toBeGreaterThan(0.25);
  });

  it.each([3, 30])("of %i on one key gets a fair share", (clients) => {
    expect(shareOf(compete(3, Array<Work>(clients).fill(["a"])))).toBeGreaterThan(0.4);
  });

  it.each<[string, number, Work[]]>([
    ["a call beside plain writes", 3, [["a"], "plain", "plain", "plain"]],
    ["a transaction beside plain writes", 6, [["b", "a"], ...Array<Work>(6).fill("plain")]],
    ["a plain write beside transactions", 3, ["plain", ...Array<Work>(6).fill(["b", "a"])]],
    [
      "transactions beside plain writes that wait for their claims",
      3,
      [...Array<Work>(3).fill("plain"), ...opposed(6)],
    ],
  ])("does not starve: %s", (_name, nodes, clients) => {
    expect(Math.min(...compete(nodes, clients))).toBeGreaterThan(10);
  });

  it("starves without claims", () => {
    onTestFinished(replaced(Claims.prototype, "take", () => (_key, _writer, _ms, done) => done(null)));
    expect(shareOf(compete(3, [["a"], "plain", "plain", "plain"]))).toBeLessThan(0.05);
  });
});

describe.each([3, 6])("with the clocks of %i nodes 10 s apart", (nodes) => {
  function skewedScene(): Scene {
    const scene = new Scene({ nodes });
    for (const [at, { process }] of scene.cluster.hosts.entries()) process?.clock.jump(at * 10_000);
    scene.run(4000); // the time of the cluster follows a step after 3 s (P25)
    return scene;
  }

  it("every transaction is applied once and whole", { tags: "slow" }, () => {
    const scene = skewedScene();
    const counts = compete(nodes, opposed(6), scene);
    expect(scene.get(nodes, "b")).toBe(scene.get(1, "a"));
    // Only the nodes of one group agree on the time, and so on the older writer (C4).
    if (nodes === 3) expect(shareOf(counts)).toBeGreaterThan(0.25);
  });

  it("a stopped coordinator delays a write for less than a second", () => {
    const scene = skewedScene();
    for (const [at, other] of [
      [1, nodes],
      [nodes, 1],
    ] as const) {
      const resume = scene.stopBefore("commit", at, { a: null, b: null });
      const sinceMs = scene.nowMs;
      expect(scene.write(other, "b", ADD).status).toBe("ok");
      expect(scene.nowMs - sinceMs).toBeLessThan(1000);
      expect(resume()?.status).toBe("lost");
    }
    expect(scene.get(2, "b")).toBe("2");
  });
});

it("the claim of a dead node ends before a write behind it times out, also with long retry timeouts (C4)", () => {
  const scene = new Scene({ tuning: { requestMs: 750 } });
  const { process } = scene.cluster.host("n3");
  // A peer that stalls raises the retry timeout of the others.
  for (let stall = 0; stall < 3; stall++) {
    process?.events.close();
    scene.run(600);
    process?.events.open();
    scene.run(20);
  }
  scene.answer((done) => scene.node(1).commits.claim([userKey("a")], 500, 0, done));
  scene.kill(1);
  expect(scene.write(2, "a", ADD).status).toBe("ok");
});

describe("on busy machines, whose processes stall again and again", { tags: "slow" }, () => {
  it.each(Array.from({ length: LONG ? 48 : 4 }, (_, seed) => seed))(
    "no call on hot keys fails or ends as UNKNOWN (seed %i)",
    (seed) => {
      const random = new Random(seed);
      const nodes = random.chance(0.3) ? 6 : 3;
      const scene = new Scene({ nodes, seed, tuning: { requestMs: 5000 } });
      const { time, hosts } = scene.cluster;
      if (seed % 4 >= 2) scene.answer((done) => scene.node(1).setLearner(true, () => done(null)));
      for (const { process } of hosts) {
        const stall = (): void => {
          process?.events.close();
          time.after(random.below(random.chance(0.2) ? 120_000 : 8000), () => {
            process?.events.open();
            time.after(random.below(40_000), stall);
          });
        };
        stall();
      }
      const counts = compete(nodes, seed % 2 === 0 ? opposed(6) : Array<Work>(6).fill(["a"]), scene, 2000);
      expect(Math.min(...counts)).toBeGreaterThan(0);
    },
  );
});
