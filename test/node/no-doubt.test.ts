// Goal: while no node and no link fails, no write ends in doubt, whatever happens to the connections. Method: simulated nodes
// on a slow network, with clients that always have a write under way.
import { expect, it, onTestFinished } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { HARDWARE, type NodesOptions } from "../../src/sim/nodes.ts";
import { IGNORE_REPLIES } from "../../src/values/keys.ts";
import { NodesScene } from "../verification/nodes/scene.ts";

const network = { ...HARDWARE.network, leastDelayUs: 3000, mostDelayUs: 5000 };
/** Nodes decide every two seconds which connections they need. */
const TWO_DECISIONS_MS = 4100;

function newScene(nodes: number, options: Partial<NodesOptions> = {}): NodesScene {
  const scene = new NodesScene(nodes, { network, ...options });
  onTestFinished(() => scene.end());
  return scene;
}

/** The returned function stops the clients, and returns the statuses that their writes have had. */
function startClients(scene: NodesScene, ids: readonly string[], clients: number, bytes = 1): () => string[] {
  const statuses = new Set<string>();
  const value = new Uint8Array(bytes);
  let running = 0;
  let isStopped = false;
  const write = (id: string, name: string): void => {
    running++;
    const onWrite = (_tag: number, { status }: { status: string }): void => {
      running--;
      statuses.add(status);
      scene.time.after(status === "ok" ? 1 : 10_000, () => isStopped || write(id, name));
    };
    const set = { kind: "set", value, expiryMs: 0, condition: { kind: "none" }, returnOld: false } as const;
    scene.node(id).write(userKey(name), set, { ...IGNORE_REPLIES, onWrite }, 0);
  };
  for (const id of ids) for (let client = 0; client < clients; client++) write(id, `${id}:${client}`);
  return () => {
    isStopped = true;
    scene.until("the writes end", () => running === 0);
    return [...statuses];
  };
}

it("when a node that had no majority stops asking all others for the map", { tags: "slow" }, () => {
  const scene = newScene(6, { zones: 3, groups: "separate" });
  const own = scene.map.groups.find(({ members }) => members.includes("n1"))?.members ?? [];
  for (const id of own) if (id !== "n1") scene.kill(scene.host(id));
  scene.run(6500);
  scene.startAll();
  scene.until("the cluster serves", () => scene.isServing);
  const stop = startClients(scene, ["n1"], 8);
  scene.run(TWO_DECISIONS_MS);
  expect(stop()).toEqual(["ok"]);
});

it("when a new machine takes the place of another, at any node", { tags: "slow" }, () => {
  const scene = newScene(3);
  scene.operator.carryOut(["replace"]);
  scene.until("all nodes are open", () => scene.hosts.every(({ process }) => process?.opened));
  const stop = startClients(
    scene,
    scene.hosts.map(({ id }) => id),
    2,
  );
  expect(scene.runUntil(() => scene.operator.waitsFor === null, 120_000)).toBe(true);
  scene.run(TWO_DECISIONS_MS);
  expect(stop()).toSatisfy((statuses: string[]) => statuses.includes("ok") && !statuses.includes("unknown"));
});

it("when large values fill the connections of a node that passes them on", { tags: "slow" }, () => {
  const scene = newScene(6, { zones: 3, groups: "overlapping" });
  scene.run(TWO_DECISIONS_MS);
  expect(startClients(scene, ["n1", "n2", "n3", "n4", "n5", "n6"], 60, 200_000)()).not.toContain("unknown");
});
