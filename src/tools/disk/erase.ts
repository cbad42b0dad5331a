/** `plogdb erase`: prepares a device with other data for a new volume, such as a cloud's disk with random contents. */
import { closeSync, constants, statSync } from "node:fs";
import { loadAddon } from "../../storage/native/addon.ts";
import { contentOf } from "../../storage/places/place.ts";
import { CommandError, EXIT, type ExitCode } from "../common/exit.ts";
import { type Output, visible } from "../common/output.ts";
import { exitNow, watchStopSignals } from "../common/stop-signal.ts";
import { type Consent, openTarget, usage } from "./target.ts";
import { edgesOf, eraseRanges, samplesOf, sizeOf, volumeOn, withProgress } from "./zeros.ts";

export async function erase(path: string, { destroy }: Consent, output: Output): Promise<ExitCode> {
  const facts = statSync(path, { throwIfNoEntry: false });
  if (facts?.isBlockDevice() !== true && facts?.isFile() !== true) usage(`${path}: name a block device or a file`);
  const { description } = contentOf(path);
  if (destroy !== true) usage(`${path} contains ${description}; everything on it would be lost: add --destroy`);
  const fd = openTarget(path, constants.O_RDWR);
  try {
    if (!loadAddon().tryLock(fd))
      throw new CommandError(EXIT.data, `${path} is in use by a store; nothing was written`);
    const size = sizeOf(path);
    const ranges = [...edgesOf(size), ...samplesOf(size)];
    const erasure = { path, size, volume: volumeOn(path, size) };
    const { isWanted } = watchStopSignals(exitNow);
    await withProgress(`erasing ${path}`, isWanted, (newPart) => eraseRanges(erasure, ranges, newPart()));
    // In a file, the holes move the samples.
    if (facts.isFile() && !loadAddon().eraseContent(fd))
      throw new CommandError(EXIT.io, `${path} cannot be erased: a write has failed`);
  } finally {
    closeSync(fd);
  }
  output.event("erased", { path });
  output.line(visible(`${path} can now become a volume. Beyond the first 4 GiB, most old bytes can still be read.`));
  return EXIT.ok;
}
