/**
 * A block device on which a test writes, and what becomes of it afterwards. An empty device is empty again for a store:
 * zeros replace those of the test's writes that a store would look at. A device with other data keeps the rest of them, and
 * no store accepts it.
 */
import { open } from "node:fs/promises";
import { loadAddon } from "../../storage/native/addon.ts";
import type { FoundVolume } from "../../storage/native/disk-tools.ts";
import { CommandError, EXIT, type ExitCode, exitCodeOf } from "../common/exit.ts";
import { visible } from "../common/output.ts";
import type { StopSignal } from "../common/stop-signal.ts";
import {
  BLOCK_BYTES,
  clearForVolume,
  EDGE_BYTES,
  edgesOf,
  eraseRanges,
  type Erasing,
  markAsUsed,
  type Range,
  samplesOf,
  sizeOf,
  volumeOn,
  withProgress,
} from "./zeros.ts";

/** Keeps, for each piece of a device that a store looks at, the span of the writes to it. */
export class WrittenPlaces {
  hasWrites = false;
  /** By the number of the piece. `to` is 0 until it is written. */
  readonly #pieces = new Map<number, { from: number; to: number }>();

  constructor(size: number) {
    for (const { from, to } of [...edgesOf(size), ...samplesOf(size)])
      for (let at = from; at < to; at += EDGE_BYTES) this.#pieces.set(at / EDGE_BYTES, { from: Infinity, to: 0 });
  }

  add(offset: number, bytes: number): void {
    const end = offset + bytes;
    this.hasWrites ||= bytes > 0;
    for (let number = Math.floor(offset / EDGE_BYTES); number * EDGE_BYTES < end; number++) {
      const piece = this.#pieces.get(number);
      if (piece === undefined) continue;
      piece.from = Math.min(piece.from, Math.max(offset, number * EDGE_BYTES));
      piece.to = Math.max(piece.to, Math.min(end, (number + 1) * EDGE_BYTES));
    }
  }

  /** In whole blocks, because the kernel would read the rest of a block first. */
  ranges(): Range[] {
    return [...this.#pieces.values()]
      .filter(({ from, to }) => from < to)
      .map(({ from, to }) => ({ from: from - (from % BLOCK_BYTES), to: Math.ceil(to / BLOCK_BYTES) * BLOCK_BYTES }));
  }
}

/** An unreadable sample counts as data, and so does a stop. */
async function looksEmpty(path: string, size: number, erasing: Erasing): Promise<boolean> {
  const samples = samplesOf(size);
  const zeros = Buffer.alloc(samples[0]?.to ?? 0);
  const data = Buffer.alloc(zeros.length);
  const file = await open(path, "r");
  try {
    for (const [done, { from, to }] of samples.entries()) {
      erasing.onProgress(done / samples.length);
      const read = await file.read(data.fill(0), 0, to - from, from).catch(() => null);
      if (read?.bytesRead !== to - from || !data.equals(zeros) || erasing.isStopped()) return false;
    }
    return true;
  } finally {
    erasing.onProgress(1);
    loadAddon().dropCache(file.fd);
    await file.close();
  }
}

export class UsedDevice {
  readonly path: string;
  /** The test adds all writes but those of a store. */
  written: WrittenPlaces;
  readonly #size: number;
  #isOurs: boolean;
  readonly #oldVolume: FoundVolume | undefined;
  /** Of the test's store, once it may exist. */
  #storeBytes: number | null = null;

  private constructor(path: string, size: number, found: "empty" | FoundVolume | undefined) {
    this.path = path;
    this.written = new WrittenPlaces(size);
    this.#size = size;
    this.#isOurs = found === "empty";
    this.#oldVolume = found === "empty" ? undefined : found;
  }

  /** Call it before the first write. */
  static async inspect(path: string, erasing: Erasing): Promise<UsedDevice> {
    const size = sizeOf(path);
    return new UsedDevice(path, size, (await looksEmpty(path, size, erasing)) ? "empty" : volumeOn(path, size));
  }

  /** Makes the device fit for a store of the test. */
  async clearForStore(bytes: number, erasing: Erasing): Promise<void> {
    if (erasing.isStopped()) throw new CommandError(EXIT.failed, `stopped before a store was made on ${this.path}`);
    if (this.#isOurs) await this.#eraseWrites(erasing);
    else await clearForVolume(this.path, bytes, erasing, this.written.ranges());
    this.written = new WrittenPlaces(this.#size);
    this.#isOurs = true;
    this.#storeBytes = bytes;
  }

  /** Call it after the last write. Returns a line for the user, if the test has written. */
  async release(erasing: Erasing): Promise<string | null> {
    const { path } = this;
    if (!this.written.hasWrites && this.#storeBytes === null) return null;
    if (this.#isOurs) {
      await this.#eraseWrites(erasing);
      return `${path} can become a volume: the test data that a store would find are erased`;
    }
    // The test can have destroyed a part of a volume, or all labels of other data.
    if (this.#oldVolume?.format !== undefined || (await looksEmpty(path, this.#size, erasing)))
      await markAsUsed({ path, size: this.#size, volume: this.#oldVolume });
    return `${path} was not empty before the test, so it is not erased; plogdb erase prepares it for a store`;
  }

  async #eraseWrites(erasing: Erasing): Promise<void> {
    const volume = this.#storeBytes === null ? undefined : volumeOn(this.path, this.#storeBytes);
    this.written.add(0, volume?.format?.reachBytes ?? this.#storeBytes ?? 0);
    const ranges = this.written.ranges();
    if (ranges.length > 0) await eraseRanges({ path: this.path, size: this.#size, volume }, ranges, erasing);
  }
}

/** Releases all devices at once. If a signal has stopped the test, only a further one stops this. */
export async function releaseAll(
  devices: readonly UsedDevice[],
  stop: StopSignal,
  tell: (line: string) => void,
): Promise<ExitCode> {
  const wasStopped = stop.isWanted();
  const results = await withProgress(
    "erasing the test data",
    () => stop.isWanted() && !wasStopped,
    (newPart) =>
      Promise.allSettled(
        devices.map((device) => {
          const part = newPart();
          return device.release(part).finally(() => part.onProgress(1));
        }),
      ),
  );
  let code: ExitCode = EXIT.ok;
  for (const result of results) {
    if (result.status === "fulfilled") {
      if (result.value !== null) tell(result.value);
      continue;
    }
    const error: unknown = result.reason;
    process.stderr.write(`plogdb: ${visible(error instanceof Error ? error.message : String(error))}\n`);
    code = exitCodeOf(error);
  }
  return code;
}
