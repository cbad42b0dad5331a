/** `plogdb erase`: prepares a device with other data for a new volume, such as a cloud's disk with random contents. */
import { closeSync, constants, readSync, statSync } from "node:fs";
import { loadAddon } from "../../storage/native/addon.js";
import { contentOf } from "../../storage/places/place.js";
import { CommandError, EXIT, type ExitCode } from "../common/exit.js";
import { type Output, visible } from "../common/output.js";
import { type Consent, openTarget, usage } from "./target.js";
import { eraseExtents } from "./zeros.js";

/** `fstat` does not report the size of a block device. */
function sizeOf(fd: number): number {
  let [least, most] = [0, Number.MAX_SAFE_INTEGER];
  while (least < most) {
    const middle = least + Math.ceil((most - least) / 2);
    if (readSync(fd, Buffer.alloc(1), 0, 1, middle - 1) === 1) least = middle;
    else most = middle - 1;
  }
  return least;
}

export function erase(path: string, { destroy }: Consent, output: Output): ExitCode {
  const facts = statSync(path, { throwIfNoEntry: false });
  if (facts?.isBlockDevice() !== true && facts?.isFile() !== true) usage(`${path}: name a block device or a file`);
  const { description } = contentOf(path);
  if (destroy !== true) usage(`${path} contains ${description}; everything on it would be lost: add --destroy`);
  const fd = openTarget(path, constants.O_RDWR);
  try {
    if (!loadAddon().tryLock(fd))
      throw new CommandError(EXIT.data, `${path} is in use by a store; nothing was written`);
    eraseExtents(fd, path, sizeOf(fd));
  } finally {
    closeSync(fd);
  }
  output.event("erased", { path });
  output.line(visible(`${path} can now become a volume. Beyond the first 4 GiB, most old bytes can still be read.`));
  return EXIT.ok;
}
