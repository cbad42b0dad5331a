// A periodic job that only one of the servers runs: the leader of an election counts the documents.
import { setTimeout as sleep } from "node:timers/promises";
import { PlogError } from "plogdb";
import { documentsAt, RESERVED } from "./documents.mjs";

const EVERY_MS = 1000;
/** When the leader dies, another server takes over after this time. */
const TTL_MS = 3000;

export function censusAt(node) {
  const election = node.election(`${RESERVED}census-leader`);
  const results = node.view({ prefix: `${RESERVED}census/`, encoding: "json" });

  async function count(name, lock) {
    const value = { documents: await documentsAt(node).count(), by: name, token: lock.token, atMs: node.now() };
    // A leader that has paused may not know of its successor yet. The fence keeps its old result out.
    await node.batch([lock.fence, results.operation({ type: "put", key: "last", value })]);
  }

  return {
    /** Rejects with FAILED when the node is closed. */
    async run(name) {
      for (;;) {
        const lock = await election.campaign(name, { ttlMs: TTL_MS });
        while (!lock.signal.aborted) {
          await count(name, lock).catch((error) => {
            if (!(error instanceof PlogError)) throw error;
            console.error(`the census has failed, and runs again: ${error.message}`);
          });
          await sleep(EVERY_MS);
        }
      }
    },
    report: async () => ({ leader: await election.leader(), last: await results.get("last") }),
  };
}
