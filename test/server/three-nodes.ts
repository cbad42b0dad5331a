// Three nodes with the limits of `testConfig`.
import type { ServerConfig } from "../../src/config/index.ts";
import type { RunningNode } from "../../src/services/replica.ts";
import { TestCluster } from "../support/test-cluster.ts";
import { testConfig } from "./harness.ts";

export type Nodes = TestCluster;

export function startNodes(
  onOpened?: (service: RunningNode["service"], layout: RunningNode["layout"]) => void,
  change: Partial<ServerConfig> = {},
): Promise<TestCluster> {
  const { storage, timeouts, limits } = testConfig();
  return TestCluster.start(3, {
    change: { storage, timeouts, limits, ...change },
    onOpened: ({ service, layout }) => onOpened?.(service, layout),
  });
}
