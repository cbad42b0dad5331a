/**
 * Collects the reasons to stop: SIGINT, SIGTERM, SIGHUP, the end of stdin, and the end of the parent process. The first
 * one causes an orderly stop. A later signal ends the process at once. Ctrl-C reaches all processes of a terminal
 * together, and some of them (npm) pass it on, so signals within a second count as one.
 */
import { EXIT } from "./exit.ts";

const SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP"];
const PARENT_POLL_MS = 500;
/** Signals within this time come from one key press. */
const ONE_PRESS_MS = 1000;

export interface StopSignal {
  /** Resolves once, with the reason. Never rejects. */
  readonly wanted: Promise<string>;
  readonly isWanted: () => boolean;
  /** Requests a stop from inside the process. */
  stop(reason: string): void;
  /** Stops listening to signals. */
  release(): void;
}

/**
 * `onSecond` is called for signals more than a second after the first one. With `onHangUp`, SIGHUP calls that function and
 * does not stop the process.
 */
export function watchStopSignals(onSecond: () => void, onHangUp?: () => void): StopSignal {
  let reason: string | undefined;
  let firstMs = Number.POSITIVE_INFINITY;
  let resolve: (reason: string) => void = () => undefined;
  const wanted = new Promise<string>((settle) => {
    resolve = settle;
  });
  const stop = (why: string): void => {
    reason ??= why;
    resolve(reason);
  };
  const listeners = SIGNALS.map((signal) => {
    if (signal === "SIGHUP" && onHangUp !== undefined) return { signal, listener: onHangUp };
    const listener = (): void => {
      firstMs = Math.min(firstMs, performance.now());
      if (reason === undefined) stop(signal);
      else if (performance.now() - firstMs > ONE_PRESS_MS) onSecond();
    };
    return { signal, listener };
  });
  for (const { signal, listener } of listeners) process.on(signal, listener);
  const release = (): void => {
    for (const { signal, listener } of listeners) process.off(signal, listener);
  };
  return { wanted, stop, release, isWanted: () => reason !== undefined };
}

/** Stops when stdin ends. This also happens when the parent process is killed with SIGKILL. */
export function stopWithStdin(signal: StopSignal): void {
  process.stdin.on("end", () => signal.stop("stdin ended"));
  process.stdin.on("error", () => signal.stop("stdin failed"));
  process.stdin.resume();
}

/** Stops when the parent process ends. Only needed under npm, which can end without a signal to its children. */
export function stopWithParent(signal: StopSignal): void {
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    signal.stop("parent ended");
  }, PARENT_POLL_MS);
  timer.unref();
}

/** Without a listener, SIGUSR1 opens Node's debugger, which lets every local user run code in this process. */
export function ignoreDebugSignal(): void {
  process.on("SIGUSR1", () => undefined);
}

/** Ends the process at once, without cleaning up. */
export function exitNow(): void {
  process.exit(EXIT.failed);
}
