/** The real file or device behind the blocks of the crash test: locked, and accessed without the page cache. */
import {
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  openSync,
  readSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { formatSize } from "../../../config/index.ts";
import { loadAddon } from "../../../storage/native/addon.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { Progress } from "../progress.ts";
import { hasCode, isBlockDevice, openDirect, usage } from "../target.ts";
import {
  BLOCK_BYTES,
  blockWriter,
  CHUNK_BLOCKS,
  type Disk,
  formatBlocks,
  MAX_SLOTS,
  readLabel,
  surveyInSteps,
} from "./blocks.ts";
import type { Place, Survey, Writer, WriterOptions } from "./rounds.ts";

declare const WebAssembly: { Memory: new (pages: { initial: number }) => { readonly buffer: ArrayBuffer } };

const WASM_PAGE_BYTES = 65_536;
const UNREADABLE = 0xff;
let aligned: Buffer | undefined;

/** Direct I/O needs an aligned address. Of JavaScript's buffers, only the memory of WebAssembly has one. */
export function alignedBuffer(bytes: number): Buffer {
  return Buffer.from(new WebAssembly.Memory({ initial: Math.ceil(bytes / WASM_PAGE_BYTES) }).buffer);
}

class BlockFile implements Disk {
  readonly fd: number;
  readonly direct: boolean;
  readonly #buffer: Buffer;

  constructor(path: string, flags: number) {
    aligned ??= alignedBuffer(CHUNK_BLOCKS * BLOCK_BYTES);
    this.#buffer = aligned;
    ({ fd: this.fd, direct: this.direct } = openDirect(path, flags));
    if (!loadAddon().tryLock(this.fd)) throw new CommandError(EXIT.data, `${path} is in use; stop the writer first`);
  }

  /** Blocks beyond the end read as zeros, and unreadable ones as garbage. */
  read(offset: number, into: Buffer): void {
    try {
      this.#buffer.copy(into.fill(0), 0, 0, readSync(this.fd, this.#buffer, 0, into.length, offset));
    } catch (error) {
      if (!hasCode(error, "EIO", "ENODATA")) throw error;
      if (into.length === BLOCK_BYTES) into.fill(UNREADABLE);
      else
        for (let at = 0; at < into.length; at += BLOCK_BYTES)
          this.read(offset + at, into.subarray(at, at + BLOCK_BYTES));
    }
  }

  write(offset: number, data: Buffer): void {
    data.copy(this.#buffer);
    for (let at = 0; at < data.length;) at += writeSync(this.fd, this.#buffer, at, data.length - at, offset + at);
  }

  flush(): void {
    fdatasyncSync(this.fd);
  }
}

function pathOf(dir: string): string {
  return isBlockDevice(dir) ? dir : join(dir, "blocks.dat");
}

/** Changes nothing on the disk. A text says why there are no blocks. Throws if it is stopped. */
export async function inspectBlocks({ dir }: Place, isStopped: () => boolean): Promise<Survey | string> {
  const path = pathOf(dir);
  if (!existsSync(path)) return `there is no ${path}`;
  const file = new BlockFile(path, constants.O_RDONLY);
  const progress = new Progress(1);
  try {
    const label = readLabel(file);
    if (label === null || label.slots === 0) return `${path} has lost its first block`;
    const steps = surveyInSteps(file, label);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      progress.show(`checking ${path}`, step.value);
      await setImmediate(); // lets signals arrive
      if (isStopped()) throw new CommandError(EXIT.failed, `stopped during the check of ${path}`);
    }
    return step.value;
  } finally {
    progress.end();
    closeSync(file.fd);
  }
}

export function checkBlocksSize(size: number): void {
  if (size > MAX_SLOTS * BLOCK_BYTES)
    usage(`--size: the blocks can have at most ${formatSize(MAX_SLOTS * BLOCK_BYTES)}; for more, add --data records`);
}

function shown<Result>(what: string, work: (show: (share: number) => void) => Result): Result {
  const progress = new Progress(1);
  try {
    return work((share) => progress.show(what, share));
  } finally {
    progress.end();
  }
}

export function openBlockWriter({ dir, size, durability, destroy }: WriterOptions): Writer {
  checkBlocksSize(size);
  const path = pathOf(dir);
  const file = new BlockFile(path, constants.O_RDWR | constants.O_CREAT);
  if (durability === "device" && !file.direct) usage(`--durability device needs direct I/O, which ${dir} refuses`);
  const found = readLabel(file);
  if (found === null && fstatSync(file.fd).size > 0 && destroy !== true)
    usage(`${path} holds other data; add --destroy to overwrite it`);
  const label =
    found !== null && found.slots > 0 ? found : shown(`writing ${path}`, (show) => formatBlocks(file, size, show));
  if (path !== dir) {
    const folder = openSync(dir, "r");
    fsyncSync(folder);
    closeSync(folder);
  }
  return {
    ...shown(`reading ${path}`, (show) => blockWriter(file, label, durability, show)),
    close() {
      closeSync(file.fd);
      return Promise.resolve();
    },
  };
}
