/** The parts of plogdb that the sweep runs. They come from this checkout, or from another one whose inner names still fit. */
import { createRequire } from "node:module";
import { resolve } from "node:path";
import type { SimulatedClient } from "../../src/api/client/simulated.ts";
import type { PlogNode } from "../../src/api/node.ts";
import type { SimulatedNode } from "../../src/api/node/simulated.ts";
import type { Random } from "../../src/base/random.ts";
import type { Steps } from "../../src/executor/deadlines.ts";
import type { memoryMedium, SEEK_US } from "../../src/sim/memory-medium.ts";
import type { REQUEST_MS, SimulatedNodes } from "../../src/sim/nodes.ts";
import type { openMemoryStore } from "../../src/sim/store/memory-store.ts";

const MODULES = [
  "api/client/simulated",
  "api/node",
  "api/node/simulated",
  "base/random",
  "executor/deadlines",
  "sim/memory-medium",
  "sim/nodes",
  "sim/store/memory-store",
];

interface Parts {
  readonly SimulatedClient: typeof SimulatedClient;
  readonly PlogNode: typeof PlogNode;
  readonly SimulatedNode: typeof SimulatedNode;
  readonly Random: typeof Random;
  readonly Steps: typeof Steps;
  readonly memoryMedium: typeof memoryMedium;
  readonly SEEK_US: typeof SEEK_US;
  readonly REQUEST_MS: typeof REQUEST_MS;
  readonly SimulatedNodes: typeof SimulatedNodes;
  readonly openMemoryStore: typeof openMemoryStore;
}

export interface Product extends Parts {
  /** The exports of further modules together. */
  readonly load: (...modules: string[]) => unknown;
}

export function productIn(checkout = resolve(import.meta.dirname, "../..")): Product {
  const require = createRequire(import.meta.url);
  const load = (...modules: string[]): unknown =>
    Object.assign({}, ...modules.map((name): unknown => require(resolve(checkout, "src", `${name}.ts`))));
  return { ...(load(...MODULES) as Parts), load }; // see the first line
}
