/**
 * `plogdb server`: runs one node in this process, or several as workers. Stdout gets a single line when they are
 * ready, and stderr gets the log.
 */
import { Socket } from "node:net";
import { resolve } from "node:path";
import { type Logger, stdTimeFunctions } from "pino";
import { sessionsOf } from "../api/sessions/sessions.ts";
import { ConfigError, type FlagValues, formatAddress, loadConfig, type ServerConfig } from "../config/index.ts";
import { checkConfig, type RunningServer } from "../server/index.ts";
import { openLog } from "../server/log-output.ts";
import { OpenError } from "../services/common/open-error.ts";
import { openRunningNode } from "../services/replica.ts";
import { startServer } from "../server/server.ts";
import { wordsOf } from "../config/settings.ts";
import { workerConfigs } from "../config/workers.ts";
import { checkDisks } from "../tools/replace/check-disks.ts";
import { tuneGarbageCollector } from "../server/warm-up/garbage-collector.ts";
import { checkDirectories } from "./workers/directories.ts";
import { runMachine } from "./workers/machine.ts";
import { loadAddon } from "../storage/native/addon.ts";
import { EXIT, type ExitCode } from "../tools/common/exit.ts";
import { exitNow, stopWithStdin, watchStopSignals } from "../tools/common/stop-signal.ts";
import { warningsAboutDisks } from "./doctor/disk.ts";
import { warningsAboutSizes } from "./doctor/sizes.ts";

/** `plogdb server --check`: checks the configuration, its certificates and its disks, and changes nothing. */
export function checkServer(config: string, flags: FlagValues): ExitCode {
  const loaded = loadConfig(config, process.env, flags);
  checkConfig(loaded);
  checkDirectories(loaded);
  const { data, warnings } = checkDisks(loaded);
  const ofDisks = [...warnings, ...warningsAboutDisks(data, loaded)];
  for (const warning of [...(loaded.warnings ?? []), ...ofDisks, ...warningsAboutSizes(loaded)])
    process.stderr.write(`plogdb: warning: ${warning}\n`);
  process.stdout.write(`${config} is valid\n`);
  return EXIT.ok;
}

export interface ServerOptions {
  readonly config: string;
  readonly stopWithStdin: boolean;
  readonly flags: FlagValues;
  /** The id of the worker that this process is. */
  readonly asWorker?: string | undefined;
  /** `cluster replace` has given the former disks up. */
  readonly replacesDisks?: boolean;
}

function readConfig({ config: file, flags, asWorker, replacesDisks }: ServerOptions): ServerConfig {
  const loaded = loadConfig(file, process.env, flags);
  const config = replacesDisks === true ? { ...loaded, storage: { ...loaded.storage, replacesDisks } } : loaded;
  const own = asWorker === undefined ? config : workerConfigs(config).find(({ nodeId }) => nodeId === asWorker);
  if (own !== undefined) return own;
  throw new ConfigError([
    { where: file, key: "workers", message: `has no worker ${String(asWorker)}; undo the change` },
  ]);
}

export async function runServer(options: ServerOptions): Promise<ExitCode> {
  const config = readConfig(options);
  checkDirectories(config);
  const log = openLog(
    { level: config.logLevel, base: { node: config.nodeId, pid: process.pid }, timestamp: stdTimeFunctions.isoTime },
    process.stderr.fd,
  );
  // The ready line and the warnings of Node.js may go to the same full disk as the log.
  process.stdout.on("error", (error: Error) => log.warn(`stdout cannot be written: ${error.message}`));
  process.stderr.on("error", () => undefined);
  if (options.asWorker === undefined) for (const warning of config.warnings ?? []) log.warn(warning);
  if (config.workers === undefined) return runNode(config, options, log);
  checkConfig(config);
  return runMachine(config, { ...options, words: [`--config=${options.config}`, ...wordsOf(options.flags)] }, log);
}

/** Node would wait for each look-up of a name, which cannot be cancelled. */
function skipLookUps(code: number): void {
  if (process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap")) loadAddon().exitAtOnce(code);
}

function reloadServer(server: RunningServer, read: () => ServerConfig, log: Logger): void {
  try {
    const config = read();
    const { applied, needsRestart } = server.reload(config);
    // The operator has asked, so a higher level does not hide the answer.
    const answer = log.level === "silent" ? log : log.child({}, { level: "info" });
    for (const warning of config.warnings ?? []) answer.warn(warning);
    answer.info({ applied }, `users and certificates are reloaded; applied changes: ${applied.join(", ") || "none"}`);
    if (needsRestart.length > 0)
      answer.warn({ needsRestart }, `these changes need a restart: ${needsRestart.join(", ")}`);
  } catch (error) {
    if (!(error instanceof ConfigError || error instanceof OpenError)) throw error;
    log.error(`the new configuration was not applied: ${error.message}`);
  }
}

async function runNode(config: ServerConfig, options: ServerOptions, log: Logger): Promise<ExitCode> {
  tuneGarbageCollector();
  const read = (): ServerConfig => readConfig(options);
  let running: RunningServer | null = null;
  let isReloadWaiting = false;
  const reload = (): void => {
    isReloadWaiting = running === null;
    if (running !== null) reloadServer(running, read, log); // else it is still opening with the former configuration
  };
  const stop = watchStopSignals(exitNow, reload);
  if (options.stopWithStdin) stopWithStdin(stop);
  process.on("uncaughtException", (error) => {
    log.fatal({ err: error }, `internal error, the process ends: ${error.message}`);
    process.exit(EXIT.failed);
  });

  // Tests start hundreds of servers, of which few run a script.
  const source = { file: resolve(options.config), read, startsScripts: process.env["PLOGDB_TEST_LAZY"] !== "1" };
  const opening = startServer(config, log, openRunningNode, undefined, source);
  const server = await Promise.race([opening, stop.wanted.then(() => null)]);
  if (server === null) return opening.then((opened) => opened.close()).then(() => EXIT.ok); // opening cannot be interrupted
  running = server;
  const sessions = sessionsOf(server.hosted);
  process.on("exit", skipLookUps);
  if (options.asWorker !== undefined) {
    process.on("message", (_, socket) => {
      if (socket instanceof Socket) server.adopt(socket);
    });
  }
  if (isReloadWaiting) reload();
  const ready = {
    event: "ready",
    node: config.nodeId,
    pid: process.pid,
    ...server.facts,
    client: formatAddress(server.client),
    ...(server.clusterClients === null ? {} : { clusterClients: formatAddress(server.clusterClients) }),
    peer: formatAddress(config.peer),
    http: server.http === null ? null : formatAddress(server.http),
  };
  process.stdout.write(`${JSON.stringify(ready)}\n`);
  const reason = await Promise.race([stop.wanted, server.shutdownAsked, server.failed]);
  log.info({ reason: reason instanceof Error ? reason.message : reason }, "stopping");
  await sessions.close();
  await server.close();
  if (reason instanceof Error) throw reason;
  log.info("stopped");
  return reason.endsWith("REPLICA RESTART") ? EXIT.restart : EXIT.ok;
}
