/** Where the log of the crash test is kept: in a file, on stdout and stdin ("-"), or on another machine ("tcp://"). */
import {
  closeSync,
  createReadStream,
  existsSync,
  fdatasyncSync,
  fstatSync,
  openSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { checkResultFile, isBlockDevice, usage } from "../target.ts";
import { addLine, type LogLine, type Round } from "./rounds.ts";
import { diskAt, lowestDisks } from "../../../storage/places/disks.ts";

const STATE_FILE = "verify.jsonl";
const FLUSH_EVERY_MS = 100;

export interface ProgressLog {
  append(line: LogLine): Promise<void>;
  close(): void;
}

export function isRemote(state: string): boolean {
  return state.startsWith("tcp://");
}

/** The given log, or a file beside the data. */
export function stateOf({ dir, state }: { readonly dir: string; readonly state?: string }): string {
  if (state !== undefined) return state;
  if (isBlockDevice(dir)) usage("--state: name a file for the progress log, because --dir is not a directory");
  return join(dir, STATE_FILE);
}

/** True if the log is written to the tested file system or disk. */
export function isOnTestedDisk(state: string, dir: string): boolean {
  if (isRemote(state)) return false;
  const log = state === "-" ? "/proc/self/fd/1" : existsSync(state) ? state : dirname(state);
  const [ofLog, ofData] = [diskAt(log), diskAt(dir)];
  if (ofLog !== null && ofData !== null) return lowestDisks(ofLog).some((disk) => lowestDisks(ofData).includes(disk));
  return !isBlockDevice(dir) && statSync(log).dev === statSync(dir).dev;
}

/** A power failure can leave an incomplete line, so each round starts on a new line. */
export function textOf(line: LogLine): string {
  return `${line.event === "plan" ? "\n" : ""}${JSON.stringify(line)}\n`;
}

export function openStdoutLog(): ProgressLog {
  return {
    append: (line) =>
      new Promise((resolve, reject) => {
        process.stdout.write(textOf(line), (error) => (error ? reject(error) : resolve()));
      }),
    close: () => undefined,
  };
}

/** Plans are flushed at once. Other lines too with `flushesEachLine`, and otherwise about ten times per second. */
export function openFileLog(path: string, { flushesEachLine = false } = {}): ProgressLog {
  checkResultFile("--state", path, /^\{"event":"(plan|acknowledged)"/m, {});
  const fd = openSync(path, "a", 0o600);
  const isFile = fstatSync(fd).isFile();
  let flushedAt = 0;
  const flush = (): void => {
    if (isFile) fdatasyncSync(fd);
    flushedAt = performance.now();
  };
  return {
    append(line) {
      writeFileSync(fd, textOf(line));
      if (flushesEachLine || line.event === "plan" || performance.now() >= flushedAt + FLUSH_EVERY_MS) flush();
      return Promise.resolve();
    },
    close() {
      flush();
      closeSync(fd);
    },
  };
}

export function readLocalLog(state: string): Promise<Round[]> {
  if (state !== "-" && !existsSync(state)) usage(`--state: there is no ${state}`);
  return readRounds(state === "-" ? process.stdin : createReadStream(state));
}

export async function readRounds(input: Readable): Promise<Round[]> {
  const rounds: Round[] = [];
  for await (const line of createInterface({ input })) addLine(rounds, line);
  return rounds;
}
