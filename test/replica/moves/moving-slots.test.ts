// Goal: a cluster of three nodes grows to six while clients write. No operation fails, and none is lost or applied twice.
// Method: real nodes with files and sockets in this process. Writers count up numbers through all nodes. test/cluster does the
// same with processes and Redis clients.
import { expect, it } from "vitest";
import { userKey } from "../../../src/base/key.ts";
import type { ClusterMap } from "../../../src/map/cluster-map.ts";
import { readKey, writeKey } from "../../../src/node/promises.ts";
import { type FirstOrder, withAddedNodes } from "../../../src/map/move-orders.ts";
import { nextStep } from "../../../src/map/move-steps.ts";
import { placementOf } from "../../../src/map/placement.ts";
import { mapAfter } from "../../../src/node/promises.ts";
import { until } from "../../support/processes.mjs";
import { newNodes, type RealNodes } from "../../node/real-nodes.ts";

const FIRST = ["n1", "n2", "n3"];
const ADDED = ["n4", "n5", "n6"];
const KEYS = 300;
const WRITERS = 8;
/** Long, because the test machine can be busy. */
const REQUEST_MS = 60_000;
const MOVED_WITHIN_MS = 240_000;

function firstOrder(nodes: RealNodes): FirstOrder {
  const known = nodes.get("n1").layout.nodes.slice(0, 3);
  const placement = placementOf(known);
  if (typeof placement === "string") throw new Error(placement);
  return { nodes: known, placement, lineage: "test" };
}

/** Numbers that writers add to, and what must be in them. */
class Numbers {
  readonly #nodes: RealNodes;
  readonly #sums = new Array<number>(KEYS).fill(0);
  readonly problems: string[] = [];
  #isOver = false;
  #running: Promise<void>[] = [];

  constructor(nodes: RealNodes) {
    this.#nodes = nodes;
  }

  start(ids: readonly string[]): void {
    this.#isOver = false;
    this.#running = Array.from({ length: WRITERS }, (_, i) => this.#write(ids[i % ids.length] ?? "", i));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  async #write(id: string, from: number): Promise<void> {
    for (let at = from; !this.#isOver; at = (at + WRITERS + 1) % KEYS) {
      const key = userKey(`k${at}`);
      const outcome = await writeKey(this.#nodes.get(id).service, key, { kind: "add", delta: "1" });
      if (outcome.status === "ok") this.#sums[at] = (this.#sums[at] ?? 0) + 1;
      else this.problems.push(`${id} ${key}: ${JSON.stringify(outcome)}`);
    }
  }

  async check(ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const found = await Promise.all(
        this.#sums.map(async (_, at) => {
          const outcome = await readKey(this.#nodes.get(id).service, userKey(`k${at}`));
          return outcome.status === "ok" ? Number(Buffer.from(outcome.found ? outcome.value : []).toString()) : outcome;
        }),
      );
      expect(found).toEqual(this.#sums);
    }
  }
}

async function moved(nodes: RealNodes, order: (map: ClusterMap) => ClusterMap | string): Promise<void> {
  await mapAfter((done) => nodes.get("n1").map.change(order, done));
  const isDone = (map: ClusterMap): boolean =>
    map.order !== undefined && nextStep(map).kind === "none" && map.ranges.every(({ stage }) => stage === "held");
  await until("all slots are in their places", () => isDone(nodes.get("n1").map.map), MOVED_WITHIN_MS);
}

it("grows while clients write", { tags: "slow", timeout: 2 * MOVED_WITHIN_MS }, async () => {
  const nodes = await newNodes(3, 3, REQUEST_MS);
  await nodes.start(...FIRST, ...ADDED);
  await nodes.serving(...FIRST);
  await until("n1 knows the others", () => nodes.get("n1").spares().length === ADDED.length);
  const first = firstOrder(nodes);
  const numbers = new Numbers(nodes);
  numbers.start(FIRST);
  const spares = nodes.get("n1").spares();
  await moved(nodes, (map) => withAddedNodes(map, first, spares));
  await numbers.stop();
  expect(numbers.problems).toEqual([]);
  await numbers.check([...FIRST, ...ADDED]);
  for (const id of ADDED) expect(nodes.get(id).layout.groupsWith(id)).not.toEqual([]);
});
