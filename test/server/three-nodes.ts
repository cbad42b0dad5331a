// Three real nodes over stores in memory, connected by real sockets, and closed after each test.
import { onTestFinished } from "vitest";
import type { ServerConfig } from "../../src/config/index.js";
import type { KnownMap } from "../../src/node/index.js";
import type { KeyService } from "../../src/replica/service.js";
import { type RunningServer, startServer } from "../../src/server/server.js";
import { freePorts, until } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { openClient, silent, testConfig } from "./harness.js";
import { freshDisk, memoryOpener } from "./memory-replica.js";
import { OK } from "./sessions.js";

export interface Nodes {
  readonly servers: readonly RunningServer[];
  connect(node: number): RespClient;
}

export async function startNodes(
  onOpened?: (service: KeyService, layout: KnownMap) => void,
  change: Partial<ServerConfig> = {},
): Promise<Nodes> {
  const ids = ["n1", "n2", "n3"];
  const ports = await freePorts(6);
  const at = (index: number) => ({ host: "127.0.0.1", port: ports[index] ?? 0 });
  const nodes = ids.map((id, i) => ({ id, replica: i, peer: at(i), client: at(3 + i), zone: "a" }));
  const placement = { groups: [{ number: 0, space: 0, members: ids, first: 0, last: 16_383 }], digest: 0 };
  const servers = await Promise.all(
    nodes.map(({ id, replica, peer, client }) => {
      const config: ServerConfig = {
        ...testConfig(),
        ...change,
        nodeId: id,
        replica,
        peer,
        listen: client,
        nodes,
        placement,
      };
      const open = memoryOpener(freshDisk(replica + 1));
      return startServer(config, silent, async (settings) => {
        const opened = await open(settings);
        onOpened?.(opened.service, opened.layout);
        return opened;
      });
    }),
  );
  onTestFinished(async () => {
    await Promise.all(servers.map((server) => server.close()));
  });
  // A server waits for its clients when it closes, so these leave first.
  const probes = servers.map((server) => new RespClient(server.client.port));
  await until("all nodes serve, and know databases", async () => {
    const answers = await Promise.all(probes.map((probe) => probe.ask("SELECT", "1")));
    const reads = await Promise.all(probes.map((probe) => probe.ask("GET", "x")));
    return (
      answers.every((answer) => JSON.stringify(answer) === JSON.stringify(OK)) && reads.every((read) => read === null)
    );
  });
  for (const probe of probes) probe.close();
  return { servers, connect: (node) => openClient(servers[node]?.client.port) };
}
