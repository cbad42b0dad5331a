/** Examines a running node once per second: logs its problems, notes its load, and tells when it is cut off. */
import type { Logger } from "pino";
import { every, type TimerHandle } from "../../base/clock.ts";
import { ProblemLog } from "./problem-log.ts";
import { replicaStatus } from "./replica-status.ts";
import type { ReportedNode } from "./vitals.ts";

const CHECK_MS = 1000;

export interface HealthListener {
  /** The node is cut off in a further group. */
  readonly onGroupCutOff: () => void;
  /** Called at every check while the node is cut off in all groups. */
  readonly onCutOff?: (() => void) | undefined;
}

export function watchHealth(node: ReportedNode, listener: HealthListener, log: Logger): TimerHandle {
  const { service, vitals } = node;
  const { platform } = vitals;
  const problemLog = new ProblemLog(log, (problem, isOver) =>
    vitals.events.noteProblem(problem, isOver, platform.clock.wallMs()),
  );
  let cutOffGroups = 0;
  const check = (): void => {
    vitals.load.update(platform, vitals.uptimeMs, vitals.readLatency, vitals.writeLatency, vitals.countFailures());
    const status = replicaStatus(node);
    const { problems, cutOff } = status;
    vitals.events.observe({ status, map: node.map.map, members: node.layout.memberIds }, platform.clock.wallMs());
    problemLog.update(problems, platform.clock.tick());
    const count = cutOff ? service.groupStats().filter(({ stats }) => stats.isCutOff).length : 0;
    if (count > cutOffGroups) listener.onGroupCutOff();
    cutOffGroups = count;
    if (service.isCutOff) listener.onCutOff?.();
  };
  check();
  return every(platform.clock, CHECK_MS, check);
}
