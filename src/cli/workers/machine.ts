/**
 * `plogdb server` with `workers`: runs each worker as a child process, and hands them the connections of the port
 * `listen` by turns. The machine starts and ends as a whole, so a service manager can treat it like a single node.
 */
import { get } from "node:http";
import { createServer, type Server } from "node:net";
import type { Logger } from "pino";
import { formatAddress, type ServerConfig } from "../../config/index.ts";
import { workerConfigs } from "../../config/workers.ts";
import { type Probe, ProbeListener } from "../../server/http/probe-port.ts";
import { listenOn, SOCKET_OPTIONS } from "../../server/connection/listener.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import { CommandError, EXIT, type ExitCode } from "../../tools/common/exit.ts";
import { describeExit, exitCodeAfter, isCleanExit, ServerProcess } from "../local/node-process.ts";
import { exitNow, stopWithStdin, watchStopSignals } from "../../tools/common/stop-signal.ts";
import { beginStart, completeStart } from "./directories.ts";

const PROBE_MS = { live: 4000, ready: 1000 };

export interface MachineOptions {
  /** The options of `plogdb server` that give this configuration. */
  readonly words: readonly string[];
  readonly stopWithStdin: boolean;
}

export async function runMachine(config: ServerConfig, options: MachineOptions, log: Logger): Promise<ExitCode> {
  const configs = workerConfigs(config);
  const workers: ServerProcess[] = [];
  const killAll = (): void => {
    for (const worker of workers) worker.kill();
    exitNow();
  };
  const stop = watchStopSignals(killAll, () => {
    // The signal would end a worker that has no handler yet.
    for (const worker of workers) void worker.ready.then(() => worker.kill("SIGHUP"));
  });
  if (options.stopWithStdin) stopWithStdin(stop);
  const serving: ServerProcess[] = [];
  const port = await openClientPort(config, serving, log);
  const passes = async (probe: Probe): Promise<boolean> => {
    // A worker that still starts may have no port yet.
    const asked = configs.filter((_, at) => probe !== "/livez" || serving.some((one) => one === workers[at]));
    return (await Promise.all(asked.map((one) => ask(one, probe)))).every(Boolean);
  };
  await new ProbeListener({ address: config.probes, passes, onRejected: () => undefined }, log).listen();
  beginStart(config);
  for (const path of configs.flatMap(({ data }) => data)) makeDirectory(path);
  for (const { nodeId } of configs) {
    const words = [...options.words, "--as-worker", nodeId];
    const worker = new ServerProcess(words, { log: process.stderr.fd, environment: process.env, isWorker: true });
    workers.push(worker);
    void worker.ready.then(() => serving.push(worker));
    void worker.ended.then((status) => stop.stop(`worker ${nodeId} ended (${describeExit(status)})`));
  }
  void reportReady(config, workers);
  log.info({ reason: await stop.wanted }, "stopping");
  port.close();
  const statuses = await Promise.all(workers.map((worker) => worker.end()));
  const failed = statuses.find((status) => !isCleanExit(status));
  if (failed === undefined) return EXIT.ok;
  if (failed.code === EXIT.restart) return EXIT.restart;
  const id = configs[statuses.indexOf(failed)]?.nodeId ?? "";
  throw new CommandError(
    exitCodeAfter(failed),
    `worker ${id} ended (${describeExit(failed)}); all workers are stopped`,
  );
}

async function openClientPort(
  { listen }: ServerConfig,
  serving: readonly ServerProcess[],
  log: Logger,
): Promise<Server> {
  let next = 0;
  const port = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (socket) => {
    socket.on("error", () => undefined); // the client has left
    for (let left = serving.length; left > 0; left--) {
      if (serving[next++ % serving.length]?.handOver(socket) === true) return;
    }
    socket.destroy();
  });
  await listenOn(port, listen, "listen");
  return port.on("error", (err) => log.error({ err }, `accepting connections: ${err.message}`));
}

/** The line has the fields of a single node's line. Facts about the disk are those of the first worker. */
async function reportReady({ nodeId, listen, data }: ServerConfig, workers: readonly ServerProcess[]): Promise<void> {
  const lines = await Promise.all(workers.map(({ ready }) => ready));
  if (lines.includes(null)) return;
  completeStart({ data });
  const ready = { ...lines[0], node: nodeId, pid: process.pid, client: formatAddress(listen), workers: lines };
  process.stdout.write(`${JSON.stringify(ready)}\n`);
}

function ask({ probes }: ServerConfig, path: Probe): Promise<boolean> {
  if (probes === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const options = {
      ...probes,
      path,
      agent: false,
      signal: AbortSignal.timeout(path === "/livez" ? PROBE_MS.live : PROBE_MS.ready),
    };
    get(options, (response) => resolve(response.resume().statusCode === 200)).on("error", () => resolve(false));
  });
}
