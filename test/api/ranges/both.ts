// Runs one scenario on a node and on a client.
import { describe, it } from "vitest";
import { type PlogDatabase, type Simulation, simulate } from "../../../src/api/simulation.ts";

export type Scenario = (db: PlogDatabase, other: PlogDatabase, sim: Simulation) => Promise<unknown>;

export function onBoth(define: (test: (name: string, scenario: Scenario) => void) => void): void {
  describe.each(["node", "client"] as const)("a %s", (kind) => {
    define((name, scenario) =>
      it(name, async () => {
        await simulate({ faults: [] }, async (sim) => {
          const open = async (at: number): Promise<PlogDatabase> =>
            kind === "node" ? (sim.nodes[at] as PlogDatabase) : sim.connect();
          await scenario(await open(0), await open(1), sim);
        });
      }));
  });
}

export async function put(db: PlogDatabase, keys: readonly string[], value = "v"): Promise<void> {
  await db.batch(keys.map((key) => ({ type: "put", key, value })));
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => prefix + String(at).padStart(4, "0"));
}

export async function namesOf(range: { toArray(): Promise<{ key: unknown }[]> }): Promise<string[]> {
  return (await range.toArray()).map(({ key }) => String(key));
}
