// Runs a test twice in a simulated cluster: on a node, and through a client.
import { it } from "vitest";
import { type Simulation, simulate } from "../../../src/api/simulation.ts";
import type { PlogDatabase } from "../../../src/index.ts";

export interface Scene {
  readonly sim: Simulation;
  readonly db: PlogDatabase;
  /** Another node. */
  readonly other: PlogDatabase;
  /** Leaves no node with a majority, until `sim.heal()`. */
  readonly cutAll: () => void;
}

export function onNodeAndClient(name: string, test: (scene: Scene) => Promise<void>): void {
  it.each(["node", "client"])(`${name}: %s`, async (kind) => {
    await simulate({ faults: [] }, async (sim) => {
      const [first, other] = sim.nodes as readonly PlogDatabase[] as [PlogDatabase, PlogDatabase];
      const db = kind === "node" ? first : await sim.connect();
      await db.set("warm", "v");
      const cutAll = (): void => {
        for (const from of [0, 1, 2]) for (const to of [0, 1, 2]) if (from !== to) sim.cut(from, to);
      };
      await test({ sim, db, other, cutAll });
    });
  });
}
