// Goal: transactions over the keys of several groups are atomic, isolated and durable while nodes are killed and cut off.
// A backup that is taken meanwhile has whole transactions only (C28). Method: the bank of bank.ts on real nodes. Without
// root, ip or nft, a node is frozen in place of a partition. The short form has one group. PLOGDB_LONG=1 has six nodes, and
// hits each of them, also during the backups.
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { type Cluster, LONG, runCommand, withCluster } from "../support/cluster.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { Bank } from "./loads/bank.ts";
import { Network, whyNoNetwork } from "../support/network.mjs";

const NODES = LONG ? 6 : 3;
const ROUNDS = LONG ? NODES : 1;
const TRANSFERS = LONG ? 200 : 12;
const HANGS_MS = 600_000;

async function run(cluster: Cluster, ...words: string[]): Promise<void> {
  const ended = await runCommand([...words, "--config", cluster.node(0).plan.configFile], cluster.dir, HANGS_MS);
  expect(ended.exitCode, ended.stderr).toBe(0);
}

async function killOne(cluster: Cluster, bank: Bank, victim: number): Promise<void> {
  await bank.further(TRANSFERS);
  await cluster.node(victim).kill();
  await bank.works(TRANSFERS);
  await cluster.node(victim).start();
}

/** Cuts off all nodes of a zone. Every group keeps a majority, which must end the transactions that they have begun. */
async function cutZone(cluster: Cluster, bank: Bank, network: Network | null, zone: number): Promise<void> {
  const victims = [...cluster.nodes.keys()].filter((node) => node % 3 === zone);
  const others = [...cluster.nodes.keys()].filter((node) => !victims.includes(node));
  const signal = (name: NodeJS.Signals): void => {
    for (const victim of victims) cluster.node(victim).process?.child.kill(name);
  };
  await bank.further(TRANSFERS);
  signal("SIGSTOP"); // so that their transactions cannot end while the rules of the network change
  if (network !== null) {
    for (const victim of victims) for (const other of others) network.cut(victim, other);
    signal("SIGCONT");
  }
  await bank.works(TRANSFERS / others.length, others);
  network?.heal();
  signal("SIGCONT");
  await bank.further(1, victims);
}

it("a bank keeps every sum through kills and partitions, also in its backups", {
  tags: "slow",
  timeout: ROUNDS * HANGS_MS,
}, async () => {
  const network = whyNoNetwork() === "" ? Network.create(NODES) : null;
  onTestFinished(() => network?.destroy());
  const hosts = network === null ? {} : { hosts: network.hosts };
  await withCluster(
    { nodes: NODES, extra: "protectedMode: false\ntimeouts: { requestMs: 10000 }", ...hosts },
    async (cluster) => {
      const bank = await Bank.open(cluster);
      const backups: { readonly path: string; readonly beganMs: number }[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        await killOne(cluster, bank, round);
        await cutZone(cluster, bank, network, (round + 1) % 3);
        const path = join(temporaryDirectory(), "backup");
        backups.push({ path, beganMs: performance.now() });
        await Promise.all([run(cluster, "backup", "--to", path), round % 2 === 1 && killOne(cluster, bank, round - 1)]);
      }
      if (LONG) {
        await cluster.killAll();
        await cluster.startAll();
      }
      await bank.works(TRANSFERS);
      await bank.stop();
      console.log(`${bank.summary()}; zones were ${network === null ? "frozen" : "cut off"}`);
      await bank.expectBooks(cluster.node(0));
      await cluster.killAll();
      for (const { path, beganMs } of backups) {
        await withCluster({ nodes: 1 }, async (restored) => {
          await run(restored, "restore", "--from", path);
          await bank.expectBooks(restored.node(0), beganMs);
        });
      }
    },
  );
});
