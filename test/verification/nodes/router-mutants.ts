/** Mutants of the router, which carries operations to the nodes that hold their keys. */
import { userKey } from "../../../src/base/key.ts";
import { KeyHost } from "../../../src/router/key-host.ts";
import { RemoteKeys } from "../../../src/router/remote-keys.ts";
import { IGNORE_REPLIES } from "../../../src/values/keys.ts";
import { bytes } from "../model/value-model.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import type { NodesMutant } from "./profile.ts";
import { NodesScene } from "./scene.ts";

/** n1 is to be replaced, so it sends a write to n2. The order is withdrawn while that write is on its way (P15). */
function writeAfterReturn(): string | null {
  const scene = new NodesScene(3);
  const key = userKey("k");
  const replaceBy = (id: string): void => {
    scene.host("n3").process?.opened?.map.replace("n1", scene.host(id).self, () => undefined);
    scene.run(300);
  };
  const append = (value: string): void => {
    scene.node("n1").write(key, { kind: "append", value: bytes(value), maxBytes: 2 }, IGNORE_REPLIES, 0);
    scene.run(200);
  };
  replaceBy(scene.add().id);
  const endCut = scene.network.cut(["n1"], ["n2"]);
  append("a");
  replaceBy("n1");
  append("b");
  endCut();
  scene.run(500);
  const value = scene.get("n3", key);
  return value === "ab" ? null : `"a" and then "b" were appended, and the value is "${value}"`;
}

export const ROUTER_MUTANTS: readonly NodesMutant[] = [
  {
    name: "router_repeats_unknown",
    rule: "a write with an unknown outcome is sent to the next member",
    plan: {
      nodes: 6,
      changes: [],
      faults: ["slow-disk", "clog"],
      faultEveryMs: 30,
      thinkMs: 20,
      tuning: { requestMs: 30 },
    },
    apply: () =>
      replaced(
        KeyHost.prototype,
        "onWrite",
        (onWrite) =>
          function (this: KeyHost, tag, outcome) {
            const isUnknown = outcome.status === "unknown";
            onWrite.call(this, tag, isUnknown ? { ...outcome, status: "not-applied", code: "FAILED" } : outcome);
          },
      ),
  },
  {
    name: "router_overtakes",
    rule: "a write goes to the node's own replica while earlier ones still travel",
    scenario: writeAfterReturn,
    apply: () => replaced(RemoteKeys.prototype, "hasCallsOn", () => () => false),
  },
];
