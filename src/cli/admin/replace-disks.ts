/**
 * `plogdb cluster replace NODE`: starts the node on empty disks, in this process. All other nodes must vote: the new store
 * gets all its data from them, and a key that one of them has also lost would be lost permanently (P33).
 */
import { machineOf } from "../../base/workers.js";
import { loadConfig } from "../../config/index.js";
import { workerConfigs } from "../../config/workers.js";
import { checkConfig } from "../../server/index.js";
import type { JudgedStatus } from "../../services/monitoring/problems.js";
import { accessOf, type AdminOptions } from "../../tools/common/access.js";
import { newestMap, runningCluster, type RunningCluster } from "../../tools/common/cluster-nodes.js";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.js";
import { type Access, askNode } from "../../tools/common/node-client.js";
import type { Output } from "../../tools/common/output.js";
import { runServer } from "../server-command.js";
import { nodeIn, statusOfMember } from "./cluster-admin.js";
import { deleteVolumes, setAside, volumesInTheWay } from "../../tools/replace/old-data.js";
import { unknownVolume, whyStillNeeded } from "../../tools/replace/other-copies.js";
import { type Ask, stopNode } from "../../tools/replace/stop-node.js";

const ASK_MS = 5000;

/** The status of all other nodes. Throws unless they vote. */
async function otherVoters({ nodes }: RunningCluster, id: string, access: Access): Promise<JudgedStatus[]> {
  const voters: JudgedStatus[] = [];
  for (const other of nodes.filter((node) => machineOf(node.id) !== id)) {
    const one = await statusOfMember(other, nodes, access);
    if (!one.reached || one.status.mode !== "voter") {
      const problem = one.reached ? `is a ${one.status.mode}` : one.why;
      throw new CommandError(EXIT.failed, `${other.id} ${problem}: replace ${id} when all others vote`);
    }
    voters.push(one.status);
  }
  return voters;
}

export async function replaceDisks(options: AdminOptions, id: string, output: Output): Promise<ExitCode> {
  const { config } = options;
  const access = accessOf(options);
  const own = loadConfig(config, process.env, {});
  if (own.nodeId !== id) {
    throw new CommandError(EXIT.usage, `${config} is the configuration of ${own.nodeId}; name that of ${id}`);
  }
  const inTheWay = volumesInTheWay(own);
  // The start checks that too, but only after the deletion.
  if (inTheWay.length > 0) checkConfig(own);
  const cluster = await runningCluster(options, access);
  const checkOthers = async (): Promise<void> => {
    const voters = await otherVoters(cluster, id, access);
    if (inTheWay.length === 0) return;
    const refusal = (code: ExitCode, text: string): CommandError =>
      new CommandError(code, `the new store needs the space of the old one, but ${text}. The old data are unchanged`);
    const why = whyStillNeeded(id, await newestMap(cluster.nodes, access), voters);
    if (why !== null) throw refusal(EXIT.failed, why);
    const unknown = unknownVolume(inTheWay, voters);
    if (unknown === undefined) return;
    const fix =
      "It may belong to another cluster: check the path, or remove the data yourself (a device: plogdb erase)";
    throw refusal(EXIT.data, `no other node knows the store in ${unknown.path}. ${fix}`);
  };
  await checkOthers();
  const ask: Ask = (address, command) => askNode(address, [command], ASK_MS, access);
  const local = workerConfigs(own).map(({ nodeId, listen, data }) => ({
    id: nodeId,
    client: nodeIn(cluster.nodes, nodeId).client,
    listen,
    data,
  }));
  // The end of one worker stops all. So the first call waits for all their stores, and the others only confirm it.
  const data = local.flatMap((node) => node.data);
  for (const node of local) await stopNode({ ...node, data }, ask, output);
  if (inTheWay.length === 0) for (const path of own.data) setAside(path, output);
  else {
    // Again after the stop: if the command runs on two machines at once, at least one finds the other missing.
    await checkOthers();
    output.line("the new store needs the space of the old one, and the other nodes hold every key");
    deleteVolumes(inTheWay, own.data, output);
  }
  output.event("replaced", { node: id });
  output.line(
    `${id} starts on an empty disk. It serves at once, and votes for each key when all other nodes have reported theirs`,
  );
  return await runServer({ config, stopWithStdin: false, flags: {} });
}
