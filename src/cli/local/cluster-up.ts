/**
 * `plogdb cluster up`: a cluster on this machine, one process per node. All checks run before the first process starts.
 *
 * A node that ends is reported and not restarted, so that users can see how the cluster works without it. Only one that
 * `plogdb cluster restart` has ended starts again. The command stops all nodes that it has started.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { loadConfig } from "../../config/index.ts";
import { type Answer, askNode, clientTlsOf } from "../../tools/common/node-client.ts";
import { lockDirectory } from "./directory-lock.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import { type LocalNode, planCluster, writeConfigs } from "./layout.ts";
import { describeExit, exitCodeAfter, NodeProcess, type ReadyLine } from "./node-process.ts";
import type { Output } from "../../tools/common/output.ts";
import { checkPorts } from "./ports.ts";
import { printCluster } from "./report.ts";
import { exitNow, type StopSignal, stopWithParent, watchStopSignals } from "../../tools/common/stop-signal.ts";
import { workerConfigs } from "../../config/workers.ts";

export interface ClusterUpOptions {
  readonly nodes: number;
  readonly workers?: number | undefined;
  readonly dir: string;
  readonly basePort: number;
  readonly size: string | undefined;
}

const POLL_MS = 25;
const ASK_TIMEOUT_MS = 1_000;
/** After this time, a message says that the start is still in progress. Recovery of large volumes can take longer. */
const SLOW_START_MS = 10_000;
/** After all nodes have answered, the time limit for the first read from a majority. */
const QUORUM_MS = 10_000;

export async function clusterUp(options: ClusterUpOptions, output: Output): Promise<ExitCode> {
  const startedMs = performance.now();
  const plan = planCluster(options.dir, options.nodes, options.basePort, options.workers);
  const children: NodeProcess[] = [];
  const stop = watchStopSignals(() => {
    for (const child of children) child.kill();
    exitNow();
  });
  if (process.env.npm_lifecycle_event !== undefined) stopWithParent(stop);
  const unlock = lockDirectory(plan.directory);
  try {
    await checkPorts(plan);
    const { notes } = writeConfigs(plan, options.size);
    for (const note of notes) output.line(note);
    for (const node of plan.nodes) children.push(new NodeProcess(node));
    const ready = await waitUntilServing(children, stop, output);
    if (ready !== null) {
      printCluster({ plan, ready, seconds: (performance.now() - startedMs) / 1000, notes }, output);
      reportExits(children, stop, output);
      await stop.wanted;
    }
    return await stopAll(children, await stop.wanted, output);
  } catch (error) {
    await Promise.all(children.map((child) => child.stop()));
    throw error;
  } finally {
    unlock();
  }
}

/** Returns the ready lines of all nodes, or null if a stop was requested first. Throws if a node ends. */
async function waitUntilServing(children: readonly NodeProcess[], stop: StopSignal, output: Output) {
  const slow = setInterval(() => {
    const late = children.filter((child) => child.exitStatus === null).map((child) => child.node.logFile);
    output.line(`still starting; the logs are ${late.join(", ")}`);
  }, SLOW_START_MS);
  try {
    const all = Promise.all(children.map((child) => waitForPong(child, stop)));
    const ready = await Promise.race([all, stop.wanted.then(() => null)]);
    if (ready !== null) await waitForQuorum(children, stop);
    return stop.isWanted() ? null : ready;
  } finally {
    clearInterval(slow);
  }
}

async function waitForPong(child: NodeProcess, stop: StopSignal): Promise<ReadyLine> {
  const { node } = child;
  const ready = await child.ready;
  while (ready !== null && child.exitStatus === null && !stop.isWanted()) {
    const answer = await askLocal(node, node.clientPort, ["PING"]);
    if (answer.text === "PONG" || needsUser(answer)) return ready;
    await sleep(POLL_MS);
  }
  if (stop.isWanted()) return ready ?? {};
  const exitStatus = await child.ended;
  const tail = (await child.logTail).map((line) => `\n  ${line}`);
  throw new CommandError(
    exitCodeAfter(exitStatus),
    `node ${node.id} did not start (${describeExit(exitStatus)}); the end of ${node.logFile}:${tail.join("")}`,
  );
}

function askLocal({ configFile }: LocalNode, port: number, words: readonly string[]): Promise<Answer> {
  const tls = clientTlsOf(loadConfig(configFile, {}, {}));
  return askNode({ host: "127.0.0.1", port }, words, ASK_TIMEOUT_MS, { user: null, password: "", tls });
}

/** The configuration has `users`. The node serves, but this command has no password. */
function needsUser({ kind, text }: Answer): boolean {
  return kind === "error" && text.startsWith("NOAUTH");
}

/** Waits until each node has a majority for all keys. A timeout is not an error, because the nodes are running. */
async function waitForQuorum(children: readonly NodeProcess[], stop: StopSignal): Promise<void> {
  const deadline = performance.now() + QUORUM_MS;
  const ports = children.flatMap((child) =>
    workerConfigs(loadConfig(child.node.configFile, {}, {})).map(({ listen }) => [child, listen.port] as const),
  );
  for (const [child, port] of ports) {
    while (performance.now() < deadline && child.exitStatus === null && !stop.isWanted()) {
      const answer = await askLocal(child.node, port, ["CLUSTER", "INFO"]);
      if (/cluster_state:ok|cluster support disabled/.test(answer.text) || needsUser(answer)) break;
      await sleep(POLL_MS);
    }
  }
}

/** Reports each node that ends while the cluster runs. When the last one has ended, the command stops. */
function reportExits(children: NodeProcess[], stop: StopSignal, output: Output): void {
  const watch = (child: NodeProcess, at: number): void => {
    void child.ended.then((exitStatus) => {
      if (stop.isWanted()) return;
      if (exitStatus.code === EXIT.restart) {
        const next = (children[at] = new NodeProcess(child.node));
        output.event("node-restarted", { node: child.node.id, pid: next.pid });
        output.line(`node ${child.node.id} starts again, as process ${next.pid}`);
        watch(next, at);
        return;
      }
      const { id, configFile, logFile } = child.node;
      const left = children.filter((other) => other.exitStatus === null).length;
      output.event("node-ended", { node: id, pid: child.pid, code: exitStatus.code, signal: exitStatus.signal, left });
      output.line(
        `node ${id} ended (${describeExit(exitStatus)}); ${left} of ${children.length} are left. Its log: ${logFile}. ` +
          `To start it again: ${serverCommand(configFile)}`,
      );
      if (left === 0) stop.stop("all nodes ended");
    });
  };
  children.forEach(watch);
}

function serverCommand(configFile: string): string {
  return `node ${process.argv[1] ?? "dist/cli/main.js"} server --config ${configFile}`;
}

async function stopAll(children: readonly NodeProcess[], reason: string, output: Output): Promise<ExitCode> {
  output.line(`stopping (${reason})`);
  const allEnded = children.every((child) => child.exitStatus !== null);
  const clean = await Promise.all(children.map((child) => child.stop()));
  const unclean = children.filter((_, index) => clean[index] !== true).map((child) => child.node.id);
  output.event("stopped", { reason, unclean });
  if (unclean.length > 0) output.line(`did not stop cleanly: ${unclean.join(", ")} (nothing acknowledged is lost)`);
  else output.line("stopped; the next start finds the data");
  return allEnded || unclean.length > 0 ? EXIT.failed : EXIT.ok;
}
