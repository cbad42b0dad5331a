/** Tells a probe which simulated process is handling an event. */
import type { Host, SimulatedNodes } from "../../../src/sim/nodes.ts";
import { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import { around } from "../swarm/mutants/replaced.ts";

export interface RunningProcess {
  /** Undefined outside of any process. */
  host(): Host | undefined;
  /** They must be applied while `host` is used. */
  readonly patches: (() => () => void)[];
}

export function watchRunningProcess(cluster: SimulatedNodes): RunningProcess {
  let running: ProcessSwitch | null = null;
  const asRunning = <T>(events: ProcessSwitch, run: () => T): T => {
    const outer = running;
    running = events;
    try {
      return run();
    } finally {
      running = outer;
    }
  };
  return {
    host: () => cluster.hosts.find(({ process }) => process?.events === running),
    patches: [
      around(ProcessSwitch, "enter", (enter, [run], events) => asRunning(events, () => enter(run))),
      around(ProcessSwitch, "open", (open, _none, events) => asRunning(events, open)),
    ],
  };
}
