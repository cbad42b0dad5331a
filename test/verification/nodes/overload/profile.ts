/** The profile "overload" of `npm run sim`: work takes time, and requests come at a fixed rate. All options have their defaults. */
import { Account } from "../../../../src/base/budget.ts";
import { DEFAULT_COLLECTION } from "../../../../src/replica/common/options.ts";
import { Flow } from "../../../../src/services/common/flow.ts";
import { REQUEST_MS } from "../../../../src/sim/nodes.ts";
import { oneOf } from "../../draw.ts";
import { replaced } from "../../swarm/mutants/replaced.ts";
import { HEALTHY, type Profile } from "../profile.ts";
import { pricesPagesInBulk } from "./processor.ts";
import { EVENTS, type OverloadEvent, OverloadWorkload } from "./workload.ts";
import { INTENTS } from "../transactions/tuning.ts";

/** Without an event, the seed draws one. */
export function overloadProfile(event?: OverloadEvent): Profile {
  return {
    name: "overload",
    plan: () => ({
      ...HEALTHY,
      nodes: 3,
      thinkMs: 5,
      patienceMs: 15_000,
      capacityBytes: 32 << 20,
      cacheBytes: 16 << 20,
      tuning: { requestMs: REQUEST_MS, collection: DEFAULT_COLLECTION },
    }),
    workload: (world) => new OverloadWorkload(world, event ?? oneOf(world.random, EVENTS)),
    probes: () => [pricesPagesInBulk],
    mustOccur: EVENTS,
    mutants: [
      {
        name: "background-pays-nothing",
        rule: "B2: background work takes what it wants",
        apply: () => replaced(Account.prototype, "spend", () => () => undefined),
      },
      {
        name: "rounds-in-a-crowd",
        rule: "C52: every backlog becomes transactions",
        plan: { tuning: { commits: INTENTS } },
        apply: () => replaced(Flow.prototype, "crowd", () => () => null),
      },
    ],
  };
}
