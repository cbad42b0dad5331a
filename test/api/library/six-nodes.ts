// Six simulated nodes in eight groups, so that each lacks half of the keys. `simulate` itself offers only one group.
import { type PlogNode, Simulation, type SimulationOptions } from "../../../src/api/simulation.ts";

export function withSixNodes<T>(
  scenario: (sim: Simulation, node: PlogNode) => Promise<T>,
  options: SimulationOptions = {},
) {
  const sim = new Simulation({ faults: [], ...options, replicas: 6 as never });
  return sim.live(() => scenario(sim, sim.nodes[0] as PlogNode), 600_000);
}

/** A key that the first node does not hold, and the indexes of the nodes that do. */
export async function foreignKey({ nodes }: Simulation, prefix: string): Promise<{ key: string; members: number[] }> {
  for (let number = 0; ; number++) {
    const key = `${prefix}${number}`;
    const views = (await Promise.all(nodes.map((node) => node.inspect(key)))).flat();
    const members = [...new Set(views.map(({ nodeId }) => Number(nodeId.slice(1)) - 1))];
    if (members.length > 0 && !members.includes(0)) return { key, members };
  }
}
