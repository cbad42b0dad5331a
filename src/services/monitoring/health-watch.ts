/** Examines a running node once per second: logs its problems, notes its load, and sends clients away while it is cut off. */
import type { Logger } from "pino";
import type { KeyService } from "../../replica/service.js";
import type { ServerContext } from "../../server/state/server-context.js";
import { ProblemLog } from "./problem-log.js";
import { replicaStatus } from "./replica-status.js";

const CHECK_MS = 1000;

/** Returns the function that ends the watch. */
export function watchHealth(context: ServerContext, service: KeyService, log: Logger): () => void {
  const problemLog = new ProblemLog(log);
  let cutOffGroups = 0;
  const check = (): void => {
    context.load.update(Date.now() - context.startedAtMs, context.readLatency, context.writeLatency);
    const { problems, cutOff } = replicaStatus(context, service);
    problemLog.update(problems, performance.now());
    const count = cutOff === true ? service.groupStats().filter(({ stats }) => stats.isCutOff).length : 0;
    if (count > cutOffGroups) context.feed.waits?.readAll(); // a refused read ends the waits for its key
    cutOffGroups = count;
    if (service.isCutOff) closeSubscribers(context, log);
  };
  check();
  const timer = setInterval(check, CHECK_MS).unref();
  return () => clearInterval(timer);
}

/** Client libraries answer a closed connection by subscribing again. They do not expect an error without a command. */
function closeSubscribers({ clients }: ServerContext, log: Logger): void {
  const subscribers = [...clients].filter(({ subscriptions }) => subscriptions > 0);
  for (const client of subscribers) client.destroy();
  if (subscribers.length > 0) log.debug({ subscribers: subscribers.length }, "closed subscribers: the node is cut off");
}
