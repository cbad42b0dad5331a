/**
 * The operator of a simulated cluster orders one change after the other. An order goes to the map service of a node that
 * holds the map, and is repeated until that node confirms it. The nodes do the rest.
 */
import type { Random } from "../../../src/base/random.ts";
import { type ClusterMap, mapHolders, withReplacement } from "../../../src/map/index.ts";
import {
  rebalanced,
  withAddedNodes,
  withCopies,
  withExchangedNode,
  withoutNodes,
} from "../../../src/map/move-orders.ts";
import { moveProgress } from "../../../src/map/move-progress.ts";
import { oneOf, shuffled } from "../draw.ts";
import type { Host, SimulatedNodes } from "../../../src/sim/nodes.ts";
import type { Change } from "./profile.ts";
import { machineOf, workerId, workerOf } from "../../../src/base/workers.ts";

interface Order {
  /** New machines. They must be connected before the order is given. */
  readonly spares: readonly Host[];
  readonly edit: (map: ClusterMap) => ClusterMap | string;
}

const LOOK_US = 20_000;
/** Pause before an order without an answer is given again. */
const REPEAT_US = 500_000;
const LINEAGE = "00000000000000aa";

export class Operator {
  /** What is not complete yet, or null. */
  waitsFor: string | null = null;
  readonly #cluster: SimulatedNodes;
  readonly #random: Random;
  readonly #isCoarse: boolean;

  constructor(cluster: SimulatedNodes, random: Random, isCoarse = false) {
    this.#isCoarse = isCoarse;
    this.#cluster = cluster;
    this.#random = random;
  }

  /** `onDone` is called for each change when it is complete. */
  carryOut([change, ...later]: readonly Change[], onDone?: (change: Change) => void): void {
    this.waitsFor = change ?? null;
    if (change === undefined) return;
    this.give(this.#orderOf(change), () => {
      onDone?.(change);
      this.carryOut(later, onDone);
    });
  }

  /** Calls `done` when the order is carried out. */
  give({ spares, edit }: Order, done: () => void): void {
    const cluster = this.#cluster;
    let isConfirmed = false;
    let askAtUs = 0;
    let seen: ClusterMap | null = null;
    const ask = (): void => {
      const { process } = cluster.host(oneOf(this.#random, mapHolders(cluster.map)));
      if (process === null || process.opened === null || !process.events.isOpen) return;
      const { map } = process.opened;
      const known = [...process.opened.spares(), ...(map.map.nodes ?? [])];
      if (!spares.every(({ id }) => known.some((node) => node.id === id))) return;
      askAtUs = cluster.time.nowUs + REPEAT_US;
      map.change(
        (newest) => (isConfirmed ? newest : this.#coarse(edit(newest))),
        (result) => {
          if (!(result instanceof Error)) isConfirmed = true;
          else if (!isConfirmed) this.waitsFor = `the order is refused: ${result.message}`;
        },
      );
    };
    const look = (): void => {
      if (!isConfirmed && cluster.time.nowUs >= askAtUs) ask();
      if (isConfirmed && seen !== cluster.map) {
        seen = cluster.map;
        const { isDone, text } = moveProgress(seen);
        this.waitsFor = isDone ? null : `map ${seen.version}: ${text}`;
        if (isDone) return done();
      }
      cluster.time.after(LOOK_US, look);
    };
    for (const spare of spares) cluster.start(spare);
    look();
  }

  /** Keeps only as many of the ordered groups as it takes to give each node a share. */
  #coarse(map: ClusterMap | string): ClusterMap | string {
    if (!this.#isCoarse || typeof map === "string" || map.order === undefined) return map;
    const groups: (readonly string[])[] = [];
    const gainOf = (members: readonly string[]): number => members.filter((id) => !groups.flat().includes(id)).length;
    for (const least of [3, 2, 1]) {
      for (const members of shuffled(this.#random, map.order.groups))
        if (gainOf(members) >= least) groups.push(members);
    }
    return groups.length === map.order.groups.length ? map : { ...map, order: { ...map.order, groups } };
  }

  #orderOf(change: Change): Order {
    const cluster = this.#cluster;
    const { members } = cluster;
    const first = { ...cluster.configured, lineage: LINEAGE };
    cluster.trace.log(`operator: ${change}`);
    switch (change) {
      case "grow": {
        const spares = Array.from({ length: members.length === 1 ? 2 : 6 - members.length }, () => cluster.add());
        const added = spares.map(({ self }) => self);
        return { spares, edit: (map) => withAddedNodes(map, first, added, "overlapping") }; // the harder case
      }
      case "separate":
        return { spares: [], edit: (map) => rebalanced(map, first, "separate") };
      case "shrink": {
        const all = shuffled(this.#random, members).map(({ id }) => id);
        const staying = [...new Map(all.map((id) => [machineOf(id), id])).values()].slice(0, 3);
        const ids = all.filter((id) => !staying.includes(id));
        return { spares: [], edit: (map) => withoutNodes(map, first, ids) };
      }
      case "three-copies":
        return { spares: [], edit: (map) => withCopies(map, first, 3) };
      case "replace":
        return this.replacementOf(oneOf(this.#random, members));
    }
  }

  /** In place (P33), or by moving slots if slots have moved before. The old machine runs on. */
  replacementOf(old: Host): Order {
    const cluster = this.#cluster;
    const { number, count } = workerOf(old.id);
    const by = cluster.add(old.self.zone, workerId(`n${cluster.hosts.length + 1}`, number, count));
    const edit = (map: ClusterMap): ClusterMap | string => {
      if (map.nodes?.some(({ id }) => id === by.id) === true) return map;
      if (map.order !== undefined) return withExchangedNode(map, old.id, by.self);
      return cluster.whyNeeded(old.id) ?? withReplacement(map, cluster.configured, old.id, by.self);
    };
    return { spares: [by], edit };
  }
}
