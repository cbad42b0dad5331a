/** The two ways in which `plogdb bench disk crash` ends a writer: SIGKILL, and a simulated power cut. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { CommandError, EXIT } from "../../common/exit.ts";
import type { PowerOptions, PowerReply, PowerRequest } from "./power-process.ts";
import { ownProgram } from "../../../storage/package-root.ts";

export interface Crasher {
  /** The directory or device to test. */
  readonly dir: string;
  crash(pid: number): Promise<void>;
  /** Called when the writer has ended. A text says why the data cannot be reached. */
  recover(): Promise<string | undefined>;
  close(): Promise<void>;
}

export function killer(dir: string): Crasher {
  return {
    dir,
    crash(pid) {
      process.kill(pid, "SIGKILL");
      return Promise.resolve();
    },
    recover: () => Promise.resolve(undefined),
    close: () => Promise.resolve(),
  };
}

export async function powerCutter(options: PowerOptions): Promise<Crasher> {
  if (process.getuid?.() !== 0) throw new CommandError(EXIT.usage, "simulated power cuts need root");
  // Detached, so that Ctrl-C does not end it before it has removed its device.
  const child = fork(ownProgram("tools/disk/crash/power-process"), {
    // Other programs must not inherit the mounts. Their copy would keep the file system alive through a power cut.
    execPath: "unshare",
    execArgv: ["--mount", "--propagation", "slave", process.execPath, ...process.execArgv],
    detached: true,
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const ended = once(child, "exit").then(
    () => ({ error: "its process has ended" }),
    (error: unknown) => ({ error: String(error) }),
  );
  const ask = async (request: PowerRequest): Promise<Exclude<PowerReply, { error: string }>> => {
    child.send(request, () => undefined); // `ended` reports a process that is gone
    const reply = await Promise.race([new Promise<PowerReply>((resolve) => child.once("message", resolve)), ended]);
    if ("error" in reply) throw new CommandError(EXIT.failed, `cannot simulate power cuts: ${reply.error}`);
    return reply;
  };
  const close = async (): Promise<void> => {
    if (child.connected) child.disconnect();
    await ended;
  };
  try {
    return {
      dir: (await ask({ do: "start", options })).path,
      async crash(pid) {
        await ask({ do: "cut", pid });
      },
      recover: async () => (await ask({ do: "restore" })).unmountable,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
