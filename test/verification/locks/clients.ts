// Simulated clients, and the faults that meet only them.
import { PlogError, type PlogClient, type Simulation } from "../../../src/api/simulation.ts";

/** The random faults can keep a client from all nodes for a while. */
export async function connected(sim: Simulation): Promise<PlogClient> {
  for (;;) {
    try {
      return await sim.connect();
    } catch (error) {
      if (!(error instanceof PlogError && error.retryable)) throw error;
    }
  }
}

/** Pauses clients, and cuts them off from nodes in either direction. */
export async function disturb(sim: Simulation, clients: readonly PlogClient[], forMs: number): Promise<void> {
  for (const endMs = sim.now() + forMs - 1000; sim.now() < endMs; await sim.sleep(sim.random(300))) {
    const [client, node, fault] = [
      clients[sim.random(clients.length || 1)],
      sim.random(sim.nodes.length),
      sim.random(5),
    ];
    if (client === undefined) return;
    if (fault === 0) sim.pause(client, sim.random(600));
    else if (fault === 1) sim.cut(client, node);
    else if (fault === 2) sim.cut(node, client);
    else if (fault === 3) sim.heal();
  }
}
