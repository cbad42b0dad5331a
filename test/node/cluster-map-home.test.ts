// Goal: no change of the cluster map is lost or made twice, while the map moves between groups and returns to earlier ones, writes
// arrive late, and nodes restart with an older map (M13). Method: random walks of the services of several nodes, whose group is a
// store in memory with delays.
import { expect, it } from "vitest";
import type { Key } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { fixedMap, homeOf, type ClusterMap } from "../../src/map/cluster-map.ts";
import { moveHome, withGroup } from "../../src/map/map-changes.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { mapAfter } from "../../src/node/promises.ts";
import type { ReplySink } from "../../src/values/keys.ts";
import type { Operation } from "../../src/values/operation.ts";
import { encodeMap, withDrained } from "../../src/map/index.ts";
import { ClusterMapService, MapError } from "../../src/node/cluster-map-service.ts";
import { serviceParts } from "../server/harness.ts";
import { NaiveService } from "../server/naive-service.ts";

const SEEDS = 300;
const CHANGES = 12;
const GROUPS = [["n1"], ["n1", "n2", "n3"], ["n2", "n3", "n4"]];
const NODES = ["n1", "n2", "n3", "n4"];

/** Each request waits for a random number of turns of the event loop, on its way there and back. */
class Delayed extends NaiveService {
  readonly #random: Random;

  constructor(random: Random) {
    super();
    this.#random = random;
  }

  #later(run: () => void, turns = this.#random.below(4)): void {
    if (turns === 0) run();
    else
      setImmediate(() => {
        this.#later(run, turns - 1);
      });
  }

  override read(key: Key, sink: ReplySink, tag: number): void {
    const onRead: ReplySink["onRead"] = (_tag, outcome) => {
      this.#later(() => {
        sink.onRead(tag, outcome);
      });
    };
    this.#later(() => {
      super.read(key, { ...sink, onRead }, tag);
    });
  }

  override write(key: Key, operation: Operation, sink: ReplySink, tag: number): void {
    this.#later(() => {
      super.write(key, operation, sink, tag);
    });
  }
}

function firstMap(): ClusterMap {
  const [members = [], ...others] = GROUPS;
  const address = { host: "h", port: 1 };
  let map: ClusterMap = {
    ...fixedMap([{ number: 0, space: 0, members, first: 0, last: 16_383 }]),
    nodes: NODES.map((id) => ({ id, zone: id, peer: address, client: address })),
    placement: 0,
    lineage: "a",
    order: { groups: [members], pinned: [], isPaused: false },
  };
  for (const group of others) map = withGroup(map, group) as ClusterMap; // these groups are valid
  return map;
}

async function walk(seed: number): Promise<void> {
  const random = new Random(seed);
  const service = new Delayed(random);
  const first = firstMap();
  const caches = new Map<string, KnownMap>();
  const services = new Map<string, ClusterMapService>();
  const versions = new Map<number, string>();
  const start = (nodeId: string, map: Uint8Array): void => {
    const known = new KnownMap();
    known.offer(map);
    caches.set(nodeId, known);
    const placement = { groups: [], digest: 0 };
    services.set(
      nodeId,
      new ClusterMapService({ service, known, nodeId, nodes: [], requestMs: 1, ...serviceParts(), placement }),
    );
  };
  for (const id of NODES) start(id, encodeMap(first));
  const made: string[] = [];
  const change = async (name: string): Promise<void> => {
    for (;;) {
      const nodeId = NODES[random.below(NODES.length)] ?? "";
      // Nodes hear of new maps late.
      const other = caches.get(NODES[random.below(NODES.length)] ?? "");
      if (other !== undefined && other.version > 0) caches.get(nodeId)?.offer(other.bytes);
      if (random.chance(0.1))
        start(nodeId, random.chance(0.5) ? encodeMap(first) : (caches.get(nodeId)?.bytes ?? encodeMap(first)));
      const home = random.below(GROUPS.length);
      const edit = (map: ClusterMap): ClusterMap | string => {
        if (map.drained.includes(name)) return map;
        const next = withDrained(map, name, true);
        return homeOf(map) === home || random.chance(0.5)
          ? next
          : { ...(moveHome(next, home) as ClusterMap), version: next.version };
      };
      try {
        const next = await mapAfter((done) => services.get(nodeId)?.change(edit, done));
        if (next === undefined) throw new Error(nodeId);
        const text = JSON.stringify(next);
        expect(versions.get(next.version) ?? text).toBe(text);
        versions.set(next.version, text);
        made.push(name);
        return;
      } catch (error) {
        if (!(error instanceof MapError)) throw error;
      }
    }
  };
  await Promise.all(
    [0, 1, 2].map(async (writer) => {
      for (let i = 0; i < CHANGES / 3; i++) await change(`${String(writer)}-${String(i)}`);
    }),
  );
  const last = Math.max(...versions.keys());
  const newest = JSON.parse(versions.get(last) ?? "") as ClusterMap;
  expect(newest.drained).toEqual(made.toSorted());
  expect(last - first.version).toBe(CHANGES);
}

it("keeps every change of the map while it moves between groups", { tags: "slow" }, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    await walk(seed).catch((error: unknown) => {
      throw new Error(`seed ${String(seed)}`, { cause: error });
    });
  }
});
