/**
 * One node as a child process. Its stdin is a pipe to this process. The pipe closes whenever this process ends, even by
 * SIGKILL, and the child then stops. The child prints one ready line on stdout, and its log on stderr.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { EXIT, type ExitCode } from "../../tools/common/exit.ts";
import type { LocalNode } from "./layout.ts";
import { NodeLog } from "./node-log.ts";
import { SHARED_GROUP } from "../../config/cache-size.ts";
import { ownProgram } from "../../storage/package-root.ts";

const COMMAND_FILE = ownProgram("cli/main");
const MAX_READY_BYTES = 64 * 1024;
const STOP_TIMEOUT_MS = 15_000;
const LOG_TAIL_LINES = 5;
/** Connections that may wait for one worker. Further ones go to the other workers, or are closed. */
const MOST_HANDOVERS = 1024;

/** The line that a node prints when it begins to serve. */
export type ReadyLine = Readonly<Record<string, unknown>>;

/** How a process ended. */
export interface ExitStatus {
  readonly code: number | null;
  readonly signal: string | null;
}

interface ProcessSetup {
  /** The file descriptor for the log. */
  readonly log: number;
  readonly environment: NodeJS.ProcessEnv;
  /** The child gets the options of Node.js that this process has, and a channel for connections. */
  readonly isWorker: boolean;
}

export class ServerProcess {
  readonly pid: number;
  /** Resolves when the process has ended. */
  readonly ended: Promise<ExitStatus>;
  /** Resolves with the ready line, or with null if the process ends first. */
  readonly ready: Promise<ReadyLine | null>;
  readonly #child: ChildProcess;
  #exitStatus: ExitStatus | null = null;
  #handovers = 0;

  /** `words`: options of `plogdb server`. */
  constructor(words: readonly string[], { log, environment, isWorker }: ProcessSetup) {
    const args = [...(isWorker ? process.execArgv : []), COMMAND_FILE, "server", ...words, "--stop-with-stdin"];
    const channel = isWorker ? (["ipc"] as const) : [];
    this.#child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", log, ...channel], env: environment });
    this.pid = this.#child.pid ?? -1;
    this.ended = new Promise((resolve) => {
      const finish = (code: number | null, signal: string | null): void => {
        this.#exitStatus ??= { code, signal };
        resolve(this.#exitStatus);
      };
      this.#child.on("exit", finish);
      this.#child.on("error", () => {
        finish(EXIT.failed, null); // the process could not be started
      });
    });
    this.#child.stdin?.on("error", () => undefined); // the child has ended, which `ended` reports
    this.ready = this.#readReady();
  }

  get exitStatus(): ExitStatus | null {
    return this.#exitStatus;
  }

  /** Asks the process to stop, and waits for its end. Sends SIGKILL after a timeout. */
  end(): Promise<ExitStatus> {
    // Do not send a signal: Ctrl-C in a terminal has already sent one, and a second signal ends the node at once.
    this.#child.stdin?.end();
    const timer = setTimeout(() => this.kill(), STOP_TIMEOUT_MS);
    return this.ended.finally(() => clearTimeout(timer));
  }

  kill(signal: NodeJS.Signals = "SIGKILL"): void {
    if (this.#exitStatus === null) this.#child.kill(signal);
  }

  /** Gives a worker the connection of a client. Returns false if the worker cannot take it. */
  handOver(socket: Socket): boolean {
    if (!this.#child.connected || this.#handovers >= MOST_HANDOVERS) return false;
    this.#handovers++;
    // With `keepOpen`, the socket counts as open here until it is destroyed, also if it cannot be sent.
    this.#child.send("client", socket, { keepOpen: true }, () => {
      this.#handovers--;
      socket.destroy();
    });
    return true;
  }

  async #readReady(): Promise<ReadyLine | null> {
    const { stdout } = this.#child;
    if (stdout === null) return null;
    const line = new Promise<ReadyLine | null>((resolve) => {
      let text = "";
      stdout.on("data", (chunk: Buffer) => {
        // Options of Node.js can add other lines.
        const lines = (text + chunk.toString("utf8")).split("\n");
        text = (lines.pop() ?? "").slice(-MAX_READY_BYTES);
        for (const ready of lines.map(parseReady)) if (ready !== null) resolve(ready);
      });
    });
    return Promise.race([line, this.ended.then(() => null)]);
  }
}

/** A node of `cluster up`, with its log in a file. */
export class NodeProcess extends ServerProcess {
  readonly node: LocalNode;
  /** The last log lines of this process, once it has ended. */
  readonly logTail: Promise<readonly string[]>;

  constructor(node: LocalNode) {
    const log = new NodeLog(node.logFile);
    const environment = { ...withoutSettings(process.env), [SHARED_GROUP]: "1" };
    super(["--config", node.configFile], { log: log.descriptor, environment, isWorker: false });
    this.node = node;
    this.logTail = this.ended.then(() => log.close().trimEnd().split("\n").slice(-LOG_TAIL_LINES).map(logText));
  }

  /** Returns true if the node stopped cleanly. */
  async stop(): Promise<boolean> {
    if (this.exitStatus !== null) return true; // its end was already reported
    return isCleanExit(await this.end());
  }
}

/** A signal ends a node that has not installed its handlers yet. That stop is clean, because nothing is open yet. */
export function isCleanExit({ code, signal }: ExitStatus): boolean {
  return code === EXIT.ok || signal === "SIGTERM" || signal === "SIGINT" || signal === "SIGHUP";
}

/** For example "exit code 3" or "signal SIGKILL". */
export function describeExit(exitStatus: ExitStatus): string {
  return exitStatus.signal === null ? `exit code ${exitStatus.code}` : `signal ${exitStatus.signal}`;
}

/** The exit code for this process after a child has failed. */
export function exitCodeAfter(exitStatus: ExitStatus | null): ExitCode {
  return Object.values(EXIT).find((code) => code !== EXIT.ok && code === exitStatus?.code) ?? EXIT.failed;
}

/** Removes settings of a single node from the environment, because they would apply to all nodes. */
function withoutSettings(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith("PLOGDB_")));
}

function parseReady(line: string): ReadyLine | null {
  const parsed = parseObject(line);
  return parsed?.event === "ready" ? parsed : null;
}

function parseObject(line: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(line);
    return typeof value === "object" && value !== null ? Object.fromEntries(Object.entries(value)) : null;
  } catch {
    return null; // not a JSON line
  }
}

function logText(line: string): string {
  const entry = parseObject(line);
  return typeof entry?.msg === "string" ? entry.msg : line;
}
