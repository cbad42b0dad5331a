/** A medium whose stores report all their changes to the check of their disk (disk-check.ts). Every run of whole nodes has it. */
import type { Medium, SimulatedDisk, SimulatedStore } from "../../../../src/sim/medium.ts";
import type { Host } from "../../../../src/sim/nodes.ts";
import type { StoreSink } from "../../../../src/storage/store.ts";
import { replaced } from "../../swarm/mutants/replaced.ts";
import { type Target, targetOf } from "../aimed-crashes.ts";
import type { World } from "../profile.ts";
import { isCopy } from "../joint/copied-files.ts";
import { DiskCheck } from "./disk-check.ts";
import { HeldSlots } from "./held-slots.ts";
import { LiveKeys } from "./live-keys.ts";

export interface CheckedWorld extends Pick<World, "cluster" | "older" | "report" | "count"> {
  /** An injected fault may have taken records from the machine's disk. */
  mayHaveLost(host: Host): boolean;
  /** A batch of a move's copy has become durable there. */
  onCopied(host: Host): void;
  /** These records have become durable at the node. Returns true if the process dies before it learns of that. */
  diesBehind(nodeId: string, targets: readonly Target[]): boolean;
}

/** `world.cluster` is read only after the first stores have opened. */
export function checkedMedium(medium: Medium, world: CheckedWorld): Medium {
  const checks = new WeakMap<SimulatedDisk, DiskCheck>();
  const live = new LiveKeys();
  const newCheck = (nodeId: string, disk: SimulatedDisk): DiskCheck =>
    new DiskCheck({
      slots: new HeldSlots(() => world.cluster.map, nodeId),
      live,
      count: world.count,
      // An earlier release has known faults of this kind.
      report: (text) => world.older?.has(nodeId) !== true && world.report("replica", `${nodeId}, ${text}`),
      onCopied: () => world.onCopied(world.cluster.host(nodeId)),
      mayHaveLost: () => isCopy(disk) || world.mayHaveLost(world.cluster.host(nodeId)),
    });
  return {
    newDisk: (options) => medium.newDisk(options),
    openStore: (disk, host, sink) => {
      const check = checks.get(disk) ?? newCheck(host.nodeId, disk);
      checks.set(disk, check);
      let isDying = false;
      const onDurable: StoreSink["onDurable"] = (token, status) => {
        const changes = status === "ok" ? check.changesIn(token) : [];
        if (load !== undefined) check.onDurable({ load }, token, status);
        const targets = changes.map(([key, record]) => targetOf(key, record));
        isDying ||= world.diesBehind(host.nodeId, targets);
        if (!isDying) sink.onDurable(token, status);
      };
      const store = medium.openStore(disk, host, sinkWith(sink, onDurable));
      // A profile may later give the loads of the node a cost in time. Those of the check have none.
      const load: SimulatedStore["load"] | undefined = store?.load.bind(store);
      if (store === null) return null;
      if (isCopy(disk)) Object.assign(store.facts, { timesCopied: 1 });
      watch(store, check);
      return store;
    },
  };
}

function sinkWith(sink: StoreSink, onDurable: StoreSink["onDurable"]): StoreSink {
  return {
    onDurable,
    onRead: sink.onRead.bind(sink),
    onFailed: sink.onFailed.bind(sink),
    onDamaged: sink.onDamaged.bind(sink),
  };
}

function watch(store: SimulatedStore, check: DiskCheck): void {
  check.onOpened(store);
  replaced(store, "put", (put) => (key, position, floor, header, value) => {
    check.onPut(key, position, header, value);
    put.call(store, key, position, floor, header, value);
  });
  replaced(store, "updateHeader", (update) => (key, position, floor, header) => {
    check.onHeaderUpdate(key, position, header);
    update.call(store, key, position, floor, header);
  });
  replaced(store, "drop", (drop) => (key, through) => {
    check.onDrop(key, through);
    drop.call(store, key, through);
  });
  replaced(store, "submit", (submit) => () => {
    const token = submit.call(store);
    check.onSubmit(token);
    return token;
  });
}
