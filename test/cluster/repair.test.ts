// Goal: real nodes repair themselves after a downtime, on an empty disk, on an old copy of their disk, and with damaged
// volumes (P26 to P33). If another node dies afterwards, no acknowledged write is lost. Method: three processes whose
// files are changed while they are down, and known values. REPLICA STATUS and VERIFY return the state of a node.
// PLOGDB_MILLION=1 uses 1,000,000 keys.
import { cpSync, existsSync, openSync, readSync, renameSync, rmSync, statSync, writeSync, closeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { type Cluster, type ClusterNode, LONG, runCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { RespFailure } from "../support/resp.mjs";

const MILLION = process.env["PLOGDB_MILLION"] === "1";
const KEYS = MILLION ? 1_000_000 : LONG ? 6000 : 600;
const CHANGED = MILLION ? 100_000 : KEYS / 4;
const REPAIR_MS = MILLION ? 600_000 : 60_000;
const STORAGE = MILLION ? "{ size: 2GiB, durability: flush }" : "{ size: 128MiB, durability: flush }";
const BATCH = 500;
const OPTIONS = { storage: STORAGE, extra: "repair: { verifySeconds: 2 }" };

interface Status {
  readonly state: string;
  readonly mode: string;
  readonly loss: {
    readonly number: number;
    readonly open: boolean;
    readonly restoring: boolean;
    readonly keysRestored: number;
    readonly needsDecision: boolean;
  };
  readonly learners: number;
  readonly corruptKeys: number;
  readonly catchUp: { readonly backlog: number };
  readonly verification: {
    readonly passes: number;
    readonly found: { readonly behind: number; readonly diverged: number };
  };
}

const keyOf = (i: number): string => `k:${String(i)}`;

const statusOf = (cluster: Cluster, index: number): Promise<Status> =>
  cluster.node(index).report(["REPLICA", "STATUS"]);

/** Writes `version` to the keys from `from` to `to` - 1, through one node. A busy machine can miss the time of a request. */
async function writeAll(node: ClusterNode, from: number, to: number, version: string, known: Map<string, string>) {
  const client = await node.connect();
  const write = async (key: string): Promise<void> => {
    const value = `${version} of ${key}`;
    for (let done = false; !done;) {
      const answer = await client.call(["SET", key, value], 20_000);
      if (answer.status !== "reply") throw new Error(`SET ${key}: ${answer.status}`);
      done = answer.value === "OK";
    }
    known.set(key, value);
  };
  for (let at = from; at < to; at += BATCH) {
    await Promise.all(Array.from({ length: Math.min(BATCH, to - at) }, (_, i) => write(keyOf(at + i))));
  }
  client.close();
}

/** Checks all values. They must never be wrong. A read can time out on a busy machine, and is then repeated. */
async function expectAll(cluster: Cluster, index: number, known: ReadonlyMap<string, string>): Promise<void> {
  const client = await cluster.node(index).connect();
  const keys = [...known.keys()];
  const wrong: string[] = [];
  for (let at = 0; at < keys.length; at += BATCH) {
    const batch = keys.slice(at, at + BATCH);
    let values: unknown = null;
    const untilMs = performance.now() + REPAIR_MS;
    do {
      const answer = await client.call(["MGET", ...batch], REPAIR_MS);
      values = answer.status === "reply" ? answer.value : answer.status;
    } while (values instanceof RespFailure && values.message.startsWith("NOQUORUM") && performance.now() < untilMs);
    if (!Array.isArray(values)) throw new Error(`MGET: ${JSON.stringify(values)}`);
    for (const [i, key] of batch.entries()) {
      if (values[i] !== known.get(key)) wrong.push(`${key}: ${JSON.stringify(values[i])}`);
    }
  }
  client.close();
  expect(wrong.slice(0, 5)).toEqual([]);
}

const volumeOf = (cluster: Cluster, index: number): string => join(cluster.node(index).plan.dataDir, "volume.plog");

/** Waits until all nodes have stored all writes, also those that were outside the majority. */
async function untilStored(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    await until(
      "no key is behind",
      async () => (await node.report(["REPLICA", "VERIFY"], REPAIR_MS)).behind === 0,
      REPAIR_MS,
    );
  }
}

/** Waits until the node votes for every key and has nothing left to repair. */
async function untilRepaired(cluster: Cluster, index: number, leastLoss = 0): Promise<Status> {
  let status: Status | null = null;
  await until(
    `n${String(index + 1)} is whole`,
    async () => {
      status = await statusOf(cluster, index);
      const { mode, loss, learners, corruptKeys } = status;
      return mode === "voter" && !loss.restoring && loss.number >= leastLoss && learners === 0 && corruptKeys === 0;
    },
    REPAIR_MS,
    () => JSON.stringify(status),
  );
  if (status === null) throw new Error("no status");
  return status;
}

/**
 * Flips one bit in every 64 KiB of the volume, or in every `step`-th of these pieces from `first` on. The superblocks
 * stay intact.
 */
function flipBits(path: string, first = 1, step = 1): number {
  const file = openSync(path, "r+");
  const byte = Buffer.alloc(1);
  let flipped = 0;
  for (let at = first * 65_536; at < statSync(path).size - 65_536; at += step * 65_536) {
    const place = at + (((at / 65_536) * 7919) % 65_536);
    readSync(file, byte, 0, 1, place);
    byte[0] = (byte[0] ?? 0) ^ (1 << ((at / 65_536) % 8));
    writeSync(file, byte, 0, 1, place);
    flipped++;
  }
  closeSync(file);
  return flipped;
}

/** Flips one bit in each copy of the values `marked(i)` for which `isChosen(i)` is true. Returns the number of keys. */
function damageValues(path: string, isChosen: (i: number) => boolean): number {
  const file = openSync(path, "r+");
  const broken = new Set<number>();
  // The pieces overlap, because the volume can be larger than a buffer.
  const piece = Buffer.alloc(PIECE_BYTES + MARK.length + 12);
  for (let from = 0; from < statSync(path).size; from += PIECE_BYTES) {
    const bytes = piece.subarray(0, readSync(file, piece, 0, piece.length, from));
    for (let at = bytes.indexOf(MARK); at >= 0 && at < PIECE_BYTES; at = bytes.indexOf(MARK, at + 1)) {
      const digits = /^\d+(?=;)/.exec(bytes.toString("latin1", at + MARK.length, at + MARK.length + 12));
      if (digits === null || !isChosen(Number(digits[0]))) continue;
      broken.add(Number(digits[0]));
      writeSync(file, Buffer.of((bytes[at] ?? 0) ^ 4), 0, 1, from + at);
    }
  }
  closeSync(file);
  return broken.size;
}

const PIECE_BYTES = 64 * 2 ** 20;

const MARK = "the value ";
const APART = 750;
const marked = (i: number): string => `${MARK}${String(i)};`;

const TIMEOUT = { timeout: MILLION ? 3_000_000 : 240_000 };
const SLOW = { ...TIMEOUT, tags: "slow" };

describe("three real nodes repair themselves", () => {
  it("a node catches up after a downtime, and then another one may die (P26, P28)", SLOW, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      await writeAll(cluster.node(0), 0, KEYS, "first", known);
      await cluster.node(2).kill();
      await writeAll(cluster.node(0), 0, CHANGED, "second", known);
      await cluster.node(2).start();
      const started = performance.now();
      const own = new Map([...known].slice(0, 200));
      await expectAll(cluster, 2, own); // reads are linearizable before the node has caught up
      await until(
        "a verification is complete",
        async () => {
          const { catchUp, verification } = await statusOf(cluster, 2);
          return catchUp.backlog === 0 && verification.passes >= 1;
        },
        REPAIR_MS,
      );
      const seconds = (performance.now() - started) / 1000;
      console.log(`aligned ${String(CHANGED)} of ${String(KEYS)} keys within ${seconds.toFixed(1)} s`);
      for (const index of [0, 1, 2]) {
        expect(await cluster.node(index).report(["REPLICA", "VERIFY"], REPAIR_MS)).toMatchObject({
          behind: 0,
          diverged: 0,
        });
      }
      await cluster.node(0).kill();
      await expectAll(cluster, 2, known);
      await writeAll(cluster.node(2), 0, 500, "third", known);
    });
  });

  it(
    "an empty disk under load makes a node a learner, then a voter, and then another node may die (P29, P31, P33)",
    SLOW,
    async () => {
      await withCluster(OPTIONS, async (cluster) => {
        const known = new Map<string, string>();
        await writeAll(cluster.node(0), 0, KEYS, "first", known);
        await cluster.node(1).kill();
        rmSync(cluster.node(1).plan.dataDir, { recursive: true });
        let load = true;
        const loading = (async () => {
          for (let round = 0; load; round++) {
            const from = (round * BATCH) % KEYS;
            await writeAll(cluster.node(0), from, Math.min(KEYS, from + BATCH), `round ${String(round)}`, known);
            await writeAll(cluster.node(0), KEYS + round * 10, KEYS + round * 10 + 10, "new", known);
          }
        })();
        const replaced = await (async () => {
          const { plan } = cluster.node(1);
          await cluster.node(1).start();
          expect(existsSync(plan.dataDir)).toBe(true);
          return statusOf(cluster, 1);
        })();
        expect(replaced.loss.number).toBe(1);
        const status = await untilRepaired(cluster, 1, 1);
        load = false;
        await loading;
        console.log(`restored ${String(status.loss.keysRestored)} keys under load`);
        expect(status.loss.keysRestored).toBeGreaterThanOrEqual(KEYS);
        await untilRepaired(cluster, 1, 1);
        await cluster.node(2).kill();
        await expectAll(cluster, 1, known);
      });
    },
  );

  it("a node with an old copy of its directory becomes a learner, then a voter again (P29, P31)", SLOW, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      await writeAll(cluster.node(0), 0, KEYS, "first", known);
      const { dataDir } = cluster.node(1).plan;
      await cluster.node(1).kill();
      cpSync(dataDir, `${dataDir}.copy`, { recursive: true });
      await cluster.node(1).start();
      await writeAll(cluster.node(0), 0, CHANGED, "second", known);
      await untilStored(cluster);
      await cluster.node(1).kill();
      rmSync(dataDir, { recursive: true });
      renameSync(`${dataDir}.copy`, dataDir);
      await cluster.node(1).start();
      await untilRepaired(cluster, 1, 1);
      await cluster.node(2).kill();
      await expectAll(cluster, 1, known);
    });
  });

  it("two exchanged directories are refused without harm (P29)", { ...TIMEOUT, tags: "long" }, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      await writeAll(cluster.node(2), 0, 200, "first", known);
      const [one, two] = [cluster.node(0).plan, cluster.node(1).plan];
      const swap = (): void => {
        renameSync(one.dataDir, `${one.dataDir}.x`);
        renameSync(two.dataDir, one.dataDir);
        renameSync(`${one.dataDir}.x`, two.dataDir);
      };
      await Promise.all([cluster.node(0).kill(), cluster.node(1).kill()]);
      swap();
      for (const index of [0, 1]) {
        const refused = await runCommand(["server", "--config", cluster.node(index).plan.configFile], cluster.dir);
        expect(refused.exitCode).toBe(3);
      }
      swap();
      await cluster.startAll();
      for (const index of [0, 1, 2]) await expectAll(cluster, index, known);
    });
  });

  it(
    "a node with a flipped bit in every 64 KiB of its volume answers correctly, and repairs itself (P30, D19)",
    SLOW,
    async () => {
      await withCluster(OPTIONS, async (cluster) => {
        const known = new Map<string, string>();
        await writeAll(cluster.node(0), 0, KEYS, "first", known);
        await untilStored(cluster);
        await cluster.node(1).kill();
        const flipped = flipBits(volumeOf(cluster, 1));
        await cluster.node(1).start();
        await expectAll(cluster, 1, known);
        const status = await untilRepaired(cluster, 1);
        console.log(
          `${String(flipped)} bits flipped; loss ${String(status.loss.number)}, restored ${String(status.loss.keysRestored)}`,
        );
        await expectAll(cluster, 1, known);
        await cluster.node(2).kill();
        await expectAll(cluster, 1, known);
      });
    },
  );

  it("damage at different places of each node loses no key (P30, P31)", { ...TIMEOUT, tags: "long" }, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      await writeAll(cluster.node(0), 0, KEYS, "first", known);
      await untilStored(cluster);
      // Each node is repaired before the next one is damaged. Otherwise two nodes could lose the same key.
      for (const index of [0, 1, 2]) {
        await cluster.node(index).kill();
        flipBits(volumeOf(cluster, index), 1 + index, 3);
        await cluster.node(index).start();
        await expectAll(cluster, index, known);
        await untilRepaired(cluster, index);
      }
      for (const index of [0, 1, 2]) await expectAll(cluster, index, known);
      await cluster.node(1).kill();
      await expectAll(cluster, 0, known);
    });
  });

  it("different keys damaged on all three nodes at once are all repaired (P30, P31)", {
    ...TIMEOUT,
    tags: "long",
  }, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      const client = await cluster.node(0).connect();
      // Written in small groups, so that all disks contain them in this order. A transaction would write some again later.
      await client.must("CLIENT", "ORDER", "KEY");
      for (let at = 0; at < KEYS; at += 20) {
        const numbers = Array.from({ length: 20 }, (_, i) => at + i);
        await Promise.all(numbers.map((i) => client.must("SET", keyOf(i), marked(i))));
        for (const i of numbers) known.set(keyOf(i), marked(i));
      }
      client.close();
      await untilStored(cluster);
      await Promise.all([0, 1, 2].map((index) => cluster.node(index).kill()));
      // A flipped bit damages a block with about sixty such records. Records of one block must be intact on the other
      // nodes.
      const isDamaged = (index: number) => (i: number) => i % APART === (index * APART) / 3;
      const broken = [0, 1, 2].map((index) => damageValues(volumeOf(cluster, index), isDamaged(index)));
      const meant = [0, 1, 2].map((index) => Math.ceil((KEYS - (index * APART) / 3) / APART));
      expect(broken).toEqual(meant);
      await cluster.startAll();
      // A node reports single lost keys as it finds them, and again on each new connection.
      await Promise.all([0, 1, 2].map((index) => expectAll(cluster, index, known)));
      const whole = await Promise.all([0, 1, 2].map((index) => untilRepaired(cluster, index, 1)));
      const restored = whole.map(({ loss }) => loss.keysRestored);
      console.log(`${broken.join(", ")} keys broken, ${restored.join(", ")} restored`);
      for (const index of [0, 1, 2]) await expectAll(cluster, index, known);
      await cluster.node(0).kill();
      for (const index of [1, 2]) await expectAll(cluster, index, known);
    });
  });

  it("keys lost on two disks wait for the operator's decision, which the command makes (P31)", {
    ...TIMEOUT,
    tags: "long",
  }, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const known = new Map<string, string>();
      const client = await cluster.node(0).connect();
      await writeAll(cluster.node(0), 0, 500, "first", known);
      await Promise.all([1, 2].map((index) => cluster.node(index).kill()));
      for (const index of [1, 2]) rmSync(cluster.node(index).plan.dataDir, { recursive: true });
      for (const index of [1, 2]) cluster.node(index).spawn();
      const needsDecision = async (): Promise<boolean> =>
        (await Promise.all([1, 2].map((index) => statusOf(cluster, index)))).every(({ loss }) => loss.needsDecision);
      // No key has a majority, so neither node serves.
      await until("both ask for a decision", () => needsDecision().catch(() => false));
      const refused = await client.call(["GET", keyOf(1)], REPAIR_MS);
      expect(refused).toMatchObject({ status: "reply", value: expect.any(RespFailure) });
      client.close();
      const order = ["cluster", "accept-loss", "n2", "--config", cluster.node(0).plan.configFile];
      const done = await runCommand(order, cluster.dir);
      expect([done.exitCode, done.stderr]).toEqual([0, ""]);
      for (const index of [1, 2]) await untilRepaired(cluster, index, 1);
      expect((await runCommand(order, cluster.dir)).exitCode).toBe(1); // no loss needs a decision any more
      await cluster.node(0).kill();
      await expectAll(cluster, 2, known);
    });
  });

  it("the command turns a node into a learner and back, with output for scripts (P30)", {
    ...TIMEOUT,
    tags: "long",
  }, async () => {
    await withCluster(OPTIONS, async (cluster) => {
      const { configFile } = cluster.node(0).plan;
      const run = async (...words: string[]): Promise<unknown[]> => {
        const done = await runCommand([...words, "--config", configFile, "--json"], cluster.dir);
        expect([done.exitCode, done.stderr]).toEqual([0, ""]);
        return done.stdout
          .trim()
          .split("\n")
          .map((line) => JSON.parse(line) as unknown);
      };
      await run("cluster", "learner", "n2", "on");
      expect(await run("cluster", "status")).toMatchObject([
        { node: "n1", mode: "voter" },
        { node: "n2", mode: "learner-by-order" },
        { node: "n3", mode: "voter" },
      ]);
      const known = new Map<string, string>();
      await writeAll(cluster.node(1), 0, 100, "through a learner", known);
      await run("cluster", "learner", "n2", "off");
      expect(await run("verify", "--now")).toMatchObject([
        { node: "n1", reached: true, diverged: 0 },
        { node: "n2", reached: true, diverged: 0 },
        { node: "n3", reached: true, diverged: 0 },
      ]);
      expect((await statusOf(cluster, 1)).mode).toBe("voter");
    });
  });
});
