// Goal: one setting gives the workers their ports, shares and groups, and no order puts two copies of a key on one
// machine. Method: configurations as text, and seeded sets of machines.
import { describe, expect, it } from "vitest";
import { Random } from "../../src/base/random.ts";
import { shareMachine, workerId, workerNumbers, workerOf } from "../../src/base/workers.ts";
import { parseConfig } from "../../src/config/index.ts";
import { workerConfig } from "../../src/config/workers.ts";
import { type ClusterMap, firstMap } from "../../src/map/index.ts";
import { withCopies, withPinnedSlots } from "../../src/map/move-orders.ts";
import { completeReplacement, withReplacement } from "../../src/map/replacement.ts";
import { targetGroups } from "../../src/map/target-groups.ts";
import { defaultCache } from "../../src/config/cache-size.ts";

function configWith(flags: Record<string, string> = {}, machines = 3) {
  const nodes = workerNumbers(machines).map((n) => `n${n}: { peer: "host${n}:7101", client: "host${n}:7001" }`);
  const own = 'cluster: c, node: n2, data: [/data], listen: "127.0.0.1:7001", peer: "127.0.0.1:7101"';
  return parseConfig(`{ ${own}, workers: 4, nodes: { ${nodes.join()} } }`, "n2.yaml", {}, flags);
}

describe("the setting workers", () => {
  it("gives each worker its ports, its directory, its share and one group", () => {
    const third = workerConfig(configWith(), 3);
    expect(third).toMatchObject({
      nodeId: "n2.3/4",
      data: ["/data/worker-3-of-4"],
      listen: { port: 7004 },
      peer: { port: 7103 },
    });
    const { cacheBytes } = defaultCache({ kind: "server", nodes: 1, workers: 4 });
    expect(third.storage).toMatchObject({ sizeBytes: 2 ** 30, cacheBytes: cacheBytes / 4 });
    expect(third.nodes[third.replica]).toMatchObject({
      client: { port: 7004 },
      peer: { port: 7103 },
      clusterClientPort: 7053,
    });
    expect(third.placement.groups.filter(({ members }) => members.includes(third.nodeId))).toEqual([
      { number: 2, space: 0, members: ["n1.3/4", "n2.3/4", "n3.3/4"], first: 8192, last: 12287 },
    ]);
  });

  it.each([
    [{ workers: "33" }, 3, /from 1 to 32/],
    [{ workers: "32" }, 18, /576 workers; at most 500/],
    [{ node: "n1" }, 1, /three or more/],
    [{ http: "127.0.0.1:7005" }, 3, /7005 to 7008, but listen uses/],
    [{ listen: "127.0.0.1:65533" }, 3, /from 1 to 65531/],
    [{ listen: "127.0.0.1:0" }, 3, /use a port from 1/],
    [{ size: "32MiB" }, 3, /at least 64MiB/],
    [{ maxValue: "8MiB" }, 3, /too large/],
  ])("refuses %o with %d machines", (flags, machines, problem) => {
    expect(() => configWith(flags, machines)).toThrow(problem);
  });
});

describe("orders to a cluster with workers", () => {
  const first = { ...configWith(), lineage: "00000000000000aa" };
  const map = firstMap(first.placement);

  it("form groups of different machines, also within one zone", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const random = new Random(seed);
      const isUniform = seed % 2 === 0;
      const nodes = workerNumbers(3 + random.below(4)).flatMap((machine) => {
        const [zone, count] = [String(random.below(3)), isUniform ? 4 : 1 + random.below(2)];
        return workerNumbers(count).map((number) => ({ id: workerId(`n${machine}`, number, count), zone }));
      });
      const groups = targetGroups(nodes, 3, []);
      if (typeof groups === "string") throw new Error(`seed ${seed}: ${groups}`);
      expect(new Set(groups.flat()).size, `seed ${seed}`).toBe(nodes.length);
      const isMixed = (ids: readonly string[]): boolean => new Set(ids.map((id) => workerOf(id).number)).size > 1;
      expect(
        groups.filter((ids) => shareMachine(ids) || (isUniform && isMixed(ids))),
        `seed ${seed}`,
      ).toEqual([]);
    }
  });

  it("are refused if a machine would hold two copies", () => {
    expect(withCopies(map, first, 5)).toMatch(/3 machines for 5 copies/);
    expect(withPinnedSlots(map, first, { first: 0, last: 9 }, ["n1.1/4", "n1.2/4", "n2.1/4"])).toMatch(/two copies/);
  });

  it("replace one machine at a time, by one with the same workers", () => {
    const address = { host: "new", port: 1 };
    const replace = (from: ClusterMap, node: string, id: string) =>
      withReplacement(from, first, node, { id, zone: "new", peer: address, client: address });
    for (const id of ["n4", "n4.2/4", "n4.1/2"]) expect(replace(map, "n3.1/4", id)).toMatch(/not the same worker/);
    const begun = completeReplacement(replace(map, "n3.1/4", "n4.1/4") as ClusterMap);
    expect(replace(begun, "n2.2/4", "n5.2/4")).toMatch(/only partly replaced/);
    expect(replace(begun, "n3.2/4", "n4.2/4")).toMatchObject({ replacement: { by: "n4.2/4" } });
  });
});
