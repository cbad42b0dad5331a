/**
 * `plogdb cluster replace NODE`: starts the node on empty disks, in this process. All other nodes must vote: the new store
 * gets all its data from them, and a key that one of them has also lost would be lost permanently (P33).
 */
import { loadConfig } from "../../config/index.ts";
import { workerConfigs } from "../../config/workers.ts";
import { checkConfig } from "../../server/index.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { runningCluster } from "../../tools/common/cluster-nodes.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import { askNode } from "../../tools/common/node-client.ts";
import type { Output } from "../../tools/common/output.ts";
import { runServer } from "../server-command.ts";
import { nodeIn } from "./cluster-admin.ts";
import { ReplaceEvidence } from "../../tools/replace/evidence.ts";
import { deleteVolumes, newStoresOf, setAside, volumesInTheWay } from "../../tools/replace/old-data.ts";
import { OldVolumes } from "../../tools/replace/old-volumes.ts";
import { type Ask, stopNode } from "../../tools/replace/stop-node.ts";

const ASK_MS = 5000;

export async function replaceDisks(options: AdminOptions, id: string, output: Output): Promise<ExitCode> {
  const { config } = options;
  const access = accessOf(options);
  const own = loadConfig(config, process.env, {});
  if (own.nodeId !== id) {
    throw new CommandError(EXIT.usage, `${config} is the configuration of ${own.nodeId}; name that of ${id}`);
  }
  const old = new OldVolumes(own);
  const inTheWay = volumesInTheWay(own);
  // The start checks that too, but only after the deletion.
  if (inTheWay.length > 0) checkConfig(own);
  const cluster = await runningCluster(options, access);
  const evidence = new ReplaceEvidence({
    id,
    nodes: cluster.nodes,
    access,
    output,
    inTheWay,
    stores: newStoresOf(own),
  });
  await evidence.demand("The old data are unchanged");
  const ask: Ask = (address, command) => askNode(address, [command], ASK_MS, access);
  const local = workerConfigs(own).map(({ nodeId, listen, data }) => ({
    id: nodeId,
    client: nodeIn(cluster.nodes, nodeId).client,
    listen,
    data,
  }));
  // The end of one worker stops all. So the first call waits for all their stores, and the others only confirm it.
  const data = local.flatMap((node) => node.data);
  old.checkUnchanged();
  for (const node of local) await stopNode({ ...node, data }, ask, output);
  {
    using locked = old.lock();
    if (inTheWay.length === 0) for (const path of locked.directories) setAside(path, output);
    else {
      // Again after the stop: if the command runs on two machines at once, at least one finds the other missing. And
      // the node may have taken part in writes until now.
      await evidence.demand(
        `The old data are unchanged, and ${id} is stopped: start it on its old disks, or repeat the command`,
      );
      output.line("the new store needs the space of the old one, and the other nodes hold every key");
      await deleteVolumes(inTheWay, locked, own.data, output);
    }
  }
  output.event("replaced", { node: id });
  output.line(
    `${id} starts on an empty disk. It serves at once, and votes for each key when all other nodes have reported theirs`,
  );
  return await runServer({ config, stopWithStdin: false, flags: {}, replacesDisks: true });
}
