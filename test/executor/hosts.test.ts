// Goal: calls run where their keys are, and the death of a host or an origin costs the others no answer (H1 to H5).
// Method: increments on simulated nodes, which stop before each step in turn.
import { describe, expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { REQUEST_MS } from "../../src/sim/nodes.ts";
import { COUNTER, HostScene, type Step } from "../verification/nodes/transactions/host-scene.ts";
import { pinnedKeys } from "../verification/nodes/transactions/workload.ts";

const OTHER = userKey("other");

function start(nodes = 3, jointCommits = true): HostScene {
  const scene = new HostScene(nodes, { tuning: { commits: { jointCommits } } });
  onTestFinished(() => scene.end());
  return scene;
}

describe.each([[[COUNTER]], [[COUNTER, OTHER]]])("calls of two nodes on %j", (keys) => {
  const steps: [string, Step][] = [
    ["n1", "call"],
    ["n2", "offer"],
    ["n1", "confirm"],
    ["n1", keys.length === 1 ? "commit" : "stage"],
    ["n2", "done"],
  ];

  it.each(steps.flatMap((step) => ["dies", "is cut off"].map((fault) => [fault, ...step] as const)))(
    "each count once if their host %s before %s gets to %s",
    (fault, id, step) => {
      const scene = start(3, step !== "stage");
      const held = scene.hold(id, step);
      const replies = [scene.begin("n2", keys), scene.begin("n3", keys)];
      scene.until("the step is due", () => held.length > 0);
      const sinceUs = scene.time.nowUs;
      if (fault === "dies") scene.kill(scene.host("n1"));
      else scene.isolate("n1");
      expect(replies.map((reply) => reply()).sort()).toEqual([1, 2]);
      expect(scene.time.nowUs - sinceUs).toBeLessThan(1e6);
      for (const key of keys) expect(scene.get("n3", key)).toBe("2");
    },
  );

  it.each([
    ["offer", 1],
    ["done", 2],
  ] as const)("go on if one origin dies before its %s", (step, count) => {
    const scene = start();
    const held = scene.hold("n2", step);
    scene.begin("n2", keys);
    scene.until("the step is due", () => held.length > 0);
    scene.kill(scene.host("n2"));
    expect(scene.begin("n3", keys)()).toBe(count);
    expect(scene.runUntil(() => pinnedKeys(scene).length === 0, 10_000, 200)).toBe(true);
  });
});

it.each([3, 6])("%d nodes stop taking turns on hot keys, and stop sending when one is left", (nodes) => {
  const scene = start(nodes);
  let active = scene.members.map(({ id }) => id);
  const results: unknown[] = [];
  const loop = (id: string, pauseUs = 1): void =>
    scene.increment(id, [COUNTER, OTHER], (outcome) => {
      results.push(outcome.status === "ok" ? outcome.result : outcome.status);
      if (active.includes(id)) scene.time.after(active.length > 1 ? pauseUs : 100_000, () => loop(id));
    });
  const sumAfter = (calls: number, name: "claims" | "callsSent"): number => {
    const wanted = results.length + calls;
    scene.until("further calls end", () => results.length >= wanted);
    return scene.members.reduce((sum, { id }) => sum + scene.node(id).commits.figures[name], 0);
  };
  for (const id of active) loop(id);
  expect(sumAfter(100, "claims")).toBe(sumAfter(100, "claims"));
  active = [active.findLast((id) => scene.node(id).holds(COUNTER)) ?? ""];
  expect(sumAfter(55, "callsSent")).toBe(sumAfter(3, "callsSent"));
  expect(new Set(results)).toEqual(new Set(results.map((_, at) => at + 1)));
});

it("a host that returns takes no keys back, and all nodes agree on that", () => {
  const scene = start();
  const hosts = (): (string | undefined)[] =>
    scene.members.map(({ id }) => {
      const { routes } = scene.node(id).executor.hosts;
      const tick = Math.round(scene.time.nowUs / 1000);
      routes.hot.mark(COUNTER, tick);
      return routes.ofHot([COUNTER], tick)?.host;
    });
  const settled = (): (string | undefined)[] => {
    hosts();
    scene.run(100);
    return hosts();
  };
  expect(settled()).toEqual(["n1", "n1", "n1"]);
  scene.kill(scene.host("n1"));
  scene.run(3000);
  scene.start(scene.host("n1"));
  scene.untilWhole();
  scene.run(2000);
  expect(settled()).toEqual(["n2", "n2", "n2"]);
});

it("a call whose steps are slow, but get answers, does not run out of time (C31)", () => {
  const scene = start();
  const steps = ["place", "commit"] as const;
  for (const step of steps) scene.hold("n1", step);
  const reply = scene.begin("n1", [COUNTER, OTHER]);
  for (const step of steps) {
    scene.run(0.7 * REQUEST_MS);
    scene.release("n1", step);
  }
  expect(reply()).toBe(1);
});

it("a result that is too large to travel is computed at the origin", () => {
  const scene = start();
  scene.node("n1").executor.unpack = (_body, header) => ({ ...header, run: () => ["\0".repeat(100 << 20)] });
  expect(scene.begin("n2")()).toBe(1);
});

it("a woken call takes nothing after its client has left (C23)", () => {
  const scene = start();
  const { executor } = scene.node("n2");
  const results: unknown[] = [];
  const wait = { timeoutMs: 0, until: (result: unknown) => result !== null };
  const handle = executor.submit(
    { keys: [COUNTER], access: "write", run: (keys) => keys.kindOf(COUNTER), pack: () => null, wait },
    (outcome) => results.push(outcome),
  );
  scene.until("the call waits", () => handle.isWaiting);
  const offers = scene.hold("n2", "offer");
  executor.hosts.routes.ofHot = () => ({ host: "n1", way: "hot" });
  scene.set("n3", COUNTER, "5");
  scene.until("the host offers", () => offers.length > 0);
  handle.cancel();
  scene.release("n2", "offer");
  scene.run(100);
  expect([results, scene.get("n3", COUNTER)]).toEqual([[{ status: "ok", result: null }], "5"]);
});

it("a node that hosts no calls sends them back", () => {
  const scene = start();
  scene.node("n1").executor.unpack = null;
  expect(scene.begin("n2")()).toBe(1);
  expect(scene.messages).toEqual(["call", "returned"]);
});

it("a call that its host cannot complete is sent once more, whole", () => {
  const scene = start();
  scene.node("n1").executor.unpack = () => "incomplete";
  expect(scene.begin("n2")()).toBe(1);
  expect(scene.messages).toEqual(["call", "returned", "call", "returned"]);
});

it.each([
  [1, []],
  [2, ["call", "offer", "confirm", "done"]],
])("a call on %d keys of another group needs the messages %j", (count, messages) => {
  const scene = start(6);
  const { id = "" } = scene.members.find((member) => !scene.node(member.id).holds(COUNTER)) ?? {};
  let status = "";
  scene.run(500);
  scene.increment(id, [COUNTER, userKey("{counter}2")].slice(0, count), (outcome) => (status = outcome.status));
  scene.until("the call succeeds", () => status === "ok");
  expect(scene.messages).toEqual(messages);
  expect(scene.get(id, COUNTER)).toBe("1");
});
