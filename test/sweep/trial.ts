/** Runs the load of a shortcut with it and without it, in one process. */
import { Processor } from "../verification/nodes/overload/processor.ts";
import type { CountedCluster, Setting } from "./counted-cluster.ts";
import { USUAL_SHAPE } from "./lines.ts";
import type { Load } from "./load.ts";
import { measure } from "./measure.ts";
import type { Product } from "./product.ts";
import { type Shortcut, type Switch, TRIAL_LOADS, TRIAL_SETTINGS } from "./shortcuts.ts";

/** V8 still compiles during the first one. */
const CPU_ROUNDS = 3;

/** Above 1, the shortcut helps. Only a gain in CPU time has noise. */
export async function gainOf(product: Product, shortcut: Shortcut): Promise<number> {
  const gains: number[] = [];
  for (let round = 0; round < (shortcut.by === "cpu" ? CPU_ROUNDS : 1); round++) {
    const usual = await costOf(product, shortcut, shortcut.given);
    gains.push((await costOf(product, shortcut, { ...shortcut.given, ...shortcut.off })) / usual);
  }
  return gains.toSorted((a, b) => a - b)[gains.length >> 1] ?? Number.NaN;
}

function addProcessors({ nodes }: CountedCluster): void {
  for (const { process } of nodes.hosts) if (process !== null) new Processor(nodes.time, process);
}

async function costOf(product: Product, shortcut: Shortcut, { tuning = {}, patch }: Switch): Promise<number> {
  const onFilled = shortcut.by === "loaded rate" ? addProcessors : () => undefined;
  const shape = { ...USUAL_SHAPE, ...shortcut.shape };
  const given = TRIAL_LOADS[shortcut.load] as Load;
  // To fill a large pool would take longer than the trial.
  const load: Load = shape.pool > 1000 ? { ...given, data: "nothing" } : given;
  const edges: number[] = [];
  const onEdge = (): void => void edges.push(process.threadCpuUsage().user);
  const restore = patch?.();
  try {
    const { turns } = shortcut;
    const setting = TRIAL_SETTINGS[shortcut.setting] as Setting;
    const experiment = { load, setting, shapes: [shape], tuning, turns, onFilled, onEdge };
    const [measured] = await measure(product, experiment);
    if (measured?.failure !== null) throw new Error(`${shortcut.name}: ${measured?.failure}`);
    return shortcut.by === "cpu" ? (edges[1] ?? 0) - (edges[0] ?? 0) : measured.counts.ms;
  } finally {
    restore?.();
  }
}
