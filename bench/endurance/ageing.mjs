// The first collections of each of the 4,096 hash ranges leave records that stay (docs/internals/forgetting.md). The programs
// of bench:endurance would need over an hour to reach all ranges, and that bounded growth would hide a real creep.
import { RespClient } from "../../test/support/resp-client.mjs";
import { check, eventually } from "./traffic.mjs";

/** A pass misses some ranges, and leaves out those with few dead keys. */
export const AGEING_PASSES = 3;
/** They reach over 99 % of the hash ranges. */
const NAMES = 24_000;
const PIPELINE = 200;
const FEW_DEAD_KEYS = 200;

/**
 * Lets keys expire in all hash ranges, and waits until they are forgotten.
 * @param {import("../../test/support/cluster.mjs").ClusterNode} node
 */
export async function collectAllRanges(node) {
  const client = new RespClient(node.plan.clientPort);
  const forgotten = async () => Number((await node.info()).get("forgotten_keys"));
  const before = await forgotten();
  await client.must("CLIENT", "ORDER", "KEY");
  for (let first = 0; first < NAMES; first += PIPELINE) {
    client.send(...Array.from({ length: PIPELINE }, (_, at) => ["SET", `old:${before + first + at}`, "", "EX", "1"]));
    const replies = await client.receiveMany(PIPELINE);
    const failure = replies.map((reply) => JSON.stringify(reply)).find((text) => text.includes("error"));
    check(failure === undefined, `a write fails before any fault: ${failure}`);
  }
  client.close();
  await eventually("the expired keys are forgotten", async () => (await forgotten()) > before + NAMES - FEW_DEAD_KEYS);
}
