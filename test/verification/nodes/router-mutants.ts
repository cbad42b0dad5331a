/** Mutants of the router, which carries operations to the nodes that hold their keys. */
import { KeyHost } from "../../../src/router/key-host.js";
import { RemoteKeys } from "../../../src/router/remote-keys.js";
import { replaced } from "../swarm/mutants/replaced.js";
import type { NodesMutant } from "./profile.js";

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
    plan: { nodes: 5, changes: ["three-copies"], faults: ["clog"], faultEveryMs: 60, clients: 20, thinkMs: 30 },
    apply: () => replaced(RemoteKeys.prototype, "hasCallsOn", () => () => false),
  },
];
