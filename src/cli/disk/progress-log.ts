/**
 * The progress log of `plogdb bench disk --verify`. Its JSON lines contain the plan of a session and its acknowledged
 * puts. The log is a file, or "-" for stdout and stdin.
 */
import { closeSync, existsSync, fdatasyncSync, fstatSync, openSync, readFileSync, statSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { CommandError, EXIT } from "../exit.js";

const STATE_FILE = "verify.jsonl";
/** Stdin is read by its file descriptor, because using `process.stdin` would make the pipe non-blocking. */
const STDIN = 0;
const PIPE_WAIT_MS = 1;
const FLUSH_EVERY_MS = 100;
const sleeper = new Int32Array(new SharedArrayBuffer(4));

const planShape = z.object({ event: z.literal("plan"), seed: z.number(), keys: z.number(), first: z.number() });
const progressShape = z.object({ event: z.literal("acknowledged"), through: z.number() });
const lineShape = z.union([planShape, progressShape]);
export type Plan = z.infer<typeof planShape>;
type Progress = z.infer<typeof progressShape>;

/** The puts of one process. Those from `plan.first` to `through` were acknowledged. */
export interface Session {
  readonly plan: Plan;
  through: number;
}

export interface ProgressLog {
  append(line: Plan | Progress): void;
  close(): void;
}

/** Path of the log: the given one, or a file beside the data. */
export function stateOf(options: { readonly dir: string; readonly state: string | undefined }): string {
  if (options.state !== undefined) return options.state;
  if (statSync(options.dir, { throwIfNoEntry: false })?.isDirectory() === true) return join(options.dir, STATE_FILE);
  throw new CommandError(EXIT.usage, "--state: name a file for the progress log, because --dir is not a directory");
}

/** True if the log seems to be on the tested file system or device. */
export function isOnTestedDisk(state: string, dir: string): boolean {
  if (state === "-") return false;
  const log = statSync(existsSync(state) ? state : dirname(state));
  const tested = statSync(dir);
  return log.dev === (tested.isBlockDevice() ? tested.rdev : tested.dev);
}

/** With `flushed`, a log file is flushed about ten times per second. So a power failure loses only its newest lines. */
export function openProgressLog(state: string, { flushed }: { readonly flushed: boolean }): ProgressLog {
  const toStdout = state === "-";
  const fd = toStdout ? process.stdout.fd : openSync(state, "a", 0o600);
  const isFlushed = flushed && !toStdout && fstatSync(fd).isFile();
  let flushedAt = performance.now();
  return {
    append(line) {
      // A power failure can leave an incomplete line, so each session starts on a new line.
      write(fd, `${line.event === "plan" ? "\n" : ""}${JSON.stringify(line)}\n`);
      if (!isFlushed || performance.now() < flushedAt + FLUSH_EVERY_MS) return;
      fdatasyncSync(fd);
      flushedAt = performance.now();
    },
    close() {
      if (isFlushed) fdatasyncSync(fd);
      if (!toStdout) closeSync(fd);
    },
  };
}

/** Waits while the pipe is full, because its reader can be slower than the disk. */
function write(fd: number, text: string): void {
  for (;;) {
    try {
      writeSync(fd, text); // short enough for a pipe to accept it completely or not at all
      return;
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "EAGAIN")) throw error;
      Atomics.wait(sleeper, 0, 0, PIPE_WAIT_MS);
    }
  }
}

export function readProgressLog(state: string): readonly Session[] {
  if (state !== "-" && !existsSync(state)) throw new CommandError(EXIT.usage, `--state: there is no ${state}`);
  return readSessions(readFileSync(state === "-" ? STDIN : state, "utf8"));
}

/**
 * Returns all sessions of a log. Incomplete lines can be ignored, because each "acknowledged" line also covers all
 * earlier puts of its session.
 */
export function readSessions(text: string): readonly Session[] {
  const sessions: Session[] = [];
  for (const line of text.split("\n").slice(0, -1)) {
    const parsed = lineShape.safeParse(parsedOf(line)).data;
    const last = sessions.at(-1);
    if (parsed?.event === "plan") sessions.push({ plan: parsed, through: parsed.first - 1 });
    else if (parsed !== undefined && last !== undefined) last.through = Math.max(last.through, parsed.through);
  }
  return sessions;
}

function parsedOf(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
