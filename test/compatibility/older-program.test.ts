// Goal: an older program never takes a forgotten key for a new one (F18). The archive released/NAME-identity.tar.gz contains
// the module with which that release decides whether it may use a disk, compiled from its sources.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { userKey } from "../../src/base/key.js";
import { IDENTITY_KEYS } from "../../src/replica/peers/identity-record.js";
import type { SimulatedCluster } from "../verification/group/cluster.js";
import { emptyLoadedKey } from "../../src/storage/loaded-key.js";
import { runUntil, set, startedWithOldReplica, write } from "../replica/harness.js";
import { directoryOfFile } from "../support/temporary-directory.js";

const RELEASE = "0.1.0";
const ARCHIVE = fileURLToPath(new URL(`released/${RELEASE}-identity.tar.gz`, import.meta.url));

interface ReleasedModule {
  readonly nextIdentity: (facts: object, record: Uint8Array) => { readonly incarnation: number };
}

const work = directoryOfFile();

/** What the older program says about the disk of the first replica. */
async function startOlder(cluster: SimulatedCluster): Promise<string> {
  expect(spawnSync("tar", ["-xzf", ARCHIVE, "-C", work], { encoding: "utf8" }).stderr).toBe("");
  const { nextIdentity } = (await import(join(work, "node/identity.js"))) as ReleasedModule;
  const store = cluster.nodeStore(0);
  const results = [emptyLoadedKey()];
  store?.load([IDENTITY_KEYS[0]], results);
  const [found] = results;
  const record = found?.slot[found.slots === 2 ? 1 : 0].value;
  if (store === null || record === null || record === undefined) throw new Error("no identity");
  const { storageId } = store.facts;
  try {
    const next = nextIdentity({ clusterId: "sim", nodeId: "n1", nodeIds: ["n1", "n2", "n3"], storageId }, record);
    return `starts for the time ${next.incarnation}`;
  } catch (error) {
    return String(error);
  }
}

it(`${RELEASE} starts on a disk while a node of it is in the cluster, and on none with a forgotten key`, async () => {
  const collection = { collects: true, passSeconds: 0.5 };
  const cluster = startedWithOldReplica(20, { collection });
  const key = userKey("dead");
  write(cluster, 0, key, set("one"));
  write(cluster, 0, key, { kind: "delete" });
  cluster.run(3000);
  expect(cluster.nodeStore(0)?.newest(key)).not.toBeNull();
  expect(await startOlder(cluster)).toBe("starts for the time 2");

  cluster.kill(2); // and is upgraded
  cluster.start(2);
  expect(runUntil(cluster, 10_000, () => cluster.nodeStore(0)?.newest(key) === null)).toBe(true);
  expect(await startOlder(cluster)).toContain("upgraded: start a newer plogdb");
  cluster.end();
});
