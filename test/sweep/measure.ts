/** Measures a load in some shapes, one after the other, on a new cluster. The same code always gives the same counts. */
import type { PlogDatabase } from "../../src/api/database.ts";
import type { NodeTuning } from "../../src/sim/nodes.ts";
import { type Ask, CountedCluster, type Setting } from "./counted-cluster.ts";
import { type Counts, countsBy } from "./counts.ts";
import { commandsOf, inPortions, operationsOf } from "./fill.ts";
import type { Load, Shape, Target } from "./load.ts";
import { numbersBelow, Targets } from "./targets.ts";
import type { Product } from "./product.ts";

export interface Measurement {
  /** For each call. `ms` is the time of all, divided by their number. */
  readonly counts: Counts;
  /** The first error of a call. */
  readonly failure: string | null;
}

export interface Experiment {
  readonly load: Load;
  readonly setting: Setting;
  readonly shapes: readonly Shape[];
  readonly tuning?: NodeTuning;
  /** The counted calls of each caller. Half as many come before them. */
  readonly turns?: number;
  /** Called when the data of a shape are written. */
  readonly onFilled?: (cluster: CountedCluster) => void;
  /** Called before and after the counted calls. */
  readonly onEdge?: () => void;
}

interface Entrance {
  /** `bytes`: of each write. */
  fill(target: Target, bytes: number): Promise<void>;
  call(caller: number, target: Target): Promise<unknown>;
}

/** A point has about so many calls, keys or bytes, whichever is the least work. */
const USUAL = { calls: 8, keys: 128, bytes: 256 << 10 } as const;
/** The work that follows a reply, such as the outcome of a share, has ended after this time. */
const SETTLING_MS = { ssd: 10, hdd: 100 } as const;

export function measure(product: Product, experiment: Experiment): Promise<Measurement[]> {
  const cluster = new CountedCluster(product, experiment.setting, experiment.tuning);
  const random = new product.Random(3);
  return cluster.run(async () => {
    const entrance = await entranceOf(cluster, experiment);
    const measurements: Measurement[] = [];
    for (const [at, shape] of experiment.shapes.entries()) {
      const targets = new Targets(`${at}/`, experiment.load, shape, random, cluster.countRun);
      measurements.push(await measureOne({ cluster, entrance, targets }, experiment, shape));
    }
    return measurements;
  });
}

interface Bench {
  readonly cluster: CountedCluster;
  readonly entrance: Entrance;
  readonly targets: Targets;
}

async function measureOne(
  { cluster, entrance, targets }: Bench,
  experiment: Experiment,
  shape: Shape,
): Promise<Measurement> {
  const { load, setting, onFilled, onEdge, turns = turnsOf(load, shape) } = experiment;
  // So many keys are work enough for a steady state.
  const warmTurns = shape.callers === 1 && shape.keys >= USUAL.keys && turns === 1 ? 0 : Math.ceil(turns / 2);
  const settle = (): Promise<void> => cluster.sleep(SETTLING_MS[setting.disk]);
  let failure: string | null = null;
  const play = async (from: number, to: number): Promise<void> => {
    const work = async (caller: number): Promise<void> => {
      for (let turn = from; turn < to; turn++)
        await entrance.call(caller, targets.of(caller, turn)).catch((error: unknown) => (failure ??= String(error)));
    };
    await Promise.all(numbersBelow(shape.callers).map(work));
  };
  await Promise.all(targets.toFill(warmTurns + turns).map((one) => entrance.fill(one, shape.bytes + shape.nameBytes)));
  await settle();
  onFilled?.(cluster);
  if (shape.isCold) cluster.emptyCaches(targets.prefix);
  await play(0, warmTurns);
  await settle();
  onEdge?.();
  const before = cluster.counts();
  await play(warmTurns, warmTurns + turns);
  const { ms } = cluster.counts();
  await settle();
  onEdge?.();
  const after = { ...cluster.counts(), ms };
  const each = (total: number): number => Number((total / (turns * shape.callers)).toPrecision(3));
  return { counts: countsBy((count) => each(after[count] - before[count])), failure };
}

function turnsOf({ uses }: Load, { callers, keys, bytes, nameBytes }: Shape): number {
  if (callers > 1)
    return callers > USUAL.calls * 4 ? 1 : Math.max(callers < 16 ? 3 : 2, Math.round(USUAL.calls / callers));
  const used = uses === "element" ? 1 : keys;
  // The first calls on a key can change its form, as when a long string gets a TTL.
  if (uses === "one") return bytes < USUAL.bytes ? USUAL.calls : 4;
  const calls = Math.min(USUAL.calls, USUAL.keys / used, USUAL.bytes / (used * (bytes + nameBytes)));
  return Math.max(1, Math.round(calls));
}

async function entranceOf(cluster: CountedCluster, { load, shapes }: Experiment): Promise<Entrance> {
  if ("commands" in load) {
    const connections = cluster.connectRedis(Math.max(...shapes.map(({ callers }) => callers)));
    const at = (caller: number): Ask => connections[caller] as Ask;
    return {
      fill: async (target, bytes) => {
        for (const portion of inPortions(commandsOf(load.data, target), bytes)) await at(0)(portion);
      },
      call: (caller, target) => at(caller)(load.commands(target)),
    };
  }
  const databases = await cluster.openDatabases();
  const at = (caller: number): PlogDatabase => databases[caller % databases.length] as PlogDatabase;
  return {
    fill: async (target, bytes) => {
      for (const portion of inPortions(operationsOf(load.data, target), bytes)) await at(0).batch(portion);
    },
    call: (caller, target) => load.call(at(caller), target),
  };
}
