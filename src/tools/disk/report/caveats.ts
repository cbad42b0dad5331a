/** Says when the figures of a measurement come from something else than the disk. */
import { type Facts, type Measurement, titleOf } from "../measure/results.ts";
import { byteSize, percent } from "../units.ts";

export interface Caveat {
  readonly level: "warning" | "note";
  readonly code: string;
  readonly text: string;
}

const MOST_EMPTY_SHARE = 0.05;
/** The cache of a mechanical disk holds up to half of this, and its arm hardly moves. */
const SMALL_REGION_BYTES = 2 ** 30;

export function caveatsOf(measurement: Measurement, kind: Facts["kind"] = "unknown"): Caveat[] {
  const { job, tool, latency, fallback, emptyShare = 0 } = measurement;
  const all: Caveat[] = [];
  const add = (level: Caveat["level"], code: string, text: string): void => {
    all.push({ level, code, text: `"${titleOf(measurement)}" ${text}` });
  };
  if (fallback !== undefined) add("warning", "fallback", `ran with ${fallback}.`);
  if (emptyShare > MOST_EMPTY_SHARE)
    add(
      "warning",
      "unwritten",
      `read a region of which about ${percent(emptyShare)} is zeros, and probably was never written. Such reads need no access to the medium: fill it with random data first.`,
    );
  if (tool !== "engine" && !job.direct) {
    const isFlushed =
      latency.flush !== undefined || job.options?.end_fsync === "1" || /^(1|d?sync)$/.test(job.options?.sync ?? "");
    if (latency.write !== undefined && !isFlushed)
      add(
        "warning",
        "cached",
        "wrote to the page cache and never flushed, so it has measured memory: add direct=1 or end_fsync=1.",
      );
    else if (job.readShare > 0)
      add(
        job.callers > 1 || job.readShare < 1 || Number(job.order) > 0 ? "warning" : "note",
        "cached",
        "read through the page cache, which answers repeated reads: add direct=1.",
      );
  }
  if (kind === "rotating" && job.order !== "sequential" && job.readShare > 0 && job.regionBytes < SMALL_REGION_BYTES)
    add(
      "warning",
      "small-region",
      `read within ${byteSize(job.regionBytes)}. Seeks over the whole disk are slower, and miss its cache: use a larger size.`,
    );
  return all;
}
