/**
 * Checks that all ports of a plan are free, before any node starts. So the user gets a clear message, not the log of a
 * node.
 */
import { createServer } from "node:net";
import { CommandError, EXIT } from "../../tools/common/exit.ts";
import { type ClusterPlan, portsPerNode } from "./layout.ts";

/** Throws a CommandError that names each port in use. */
export async function checkPorts(plan: ClusterPlan): Promise<void> {
  const inUse: string[] = [];
  for (const node of plan.nodes) {
    const uses = [
      [node.clientPort, "clients"],
      [node.clusterClientPort, "cluster clients"],
      [node.peerPort, "peers"],
      [node.httpPort, "http"],
      [node.sentinelPort, "Sentinel"],
      [node.standalonePort, "Sentinel clients"],
    ] as const;
    for (const [first, use] of uses) {
      if (first === null) continue;
      const count = use === "clients" ? portsPerNode(plan.workers) : plan.workers;
      for (let port = first; port < first + count; port++) {
        const problem = await tryPort(port);
        if (problem !== null) inUse.push(`port ${port} (${use} of ${node.id}) ${problem}`);
      }
    }
  }
  if (inUse.length === 0) return;
  const other = plan.basePort <= 60_000 ? plan.basePort + 1000 : plan.basePort - 1000;
  throw new CommandError(
    EXIT.usage,
    `${inUse.join("\n")}\nStop the process that uses it (see: ss -ltnp), or choose other ports: ` +
      `plogdb cluster up --base-port ${other} --dir ${plan.directory}`,
  );
}

function tryPort(port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) =>
      resolve(error.code === "EADDRINUSE" ? "is in use" : `cannot be used: ${error.message}`),
    );
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => server.close(() => resolve(null)));
  });
}
