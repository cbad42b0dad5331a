/** Settings of V8's garbage collector for a process that is a node. Flags that the operator has given stay. */
import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** A half grows by doubling, so it ends between this size and twice as much. */
const LAST_DOUBLED_BYTES = 10 << 20;

/**
 * Few young objects of a node survive, so helper threads save its garbage collector no time. On a busy machine, the event
 * loop would wait until they get a core.
 *
 * The objects of a long pipeline are all alive at once. V8 would conclude that they live long, and make all later ones in the old
 * generation. There they keep what they refer to alive after their own death, which takes a third of the time of a read.
 */
export function tuneGarbageCollector(): void {
  if ("bun" in process.versions) return; // it has no V8
  const given = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ").replaceAll("_", "-");
  for (const flag of ["parallel-scavenge", "allocation-site-pretenuring"])
    if (!given.includes(flag)) setFlagsFromString(`--no-${flag}`);
  if (!given.includes("semi-space")) limitYoungGeneration();
  // The old generation would grow to four times its live objects between two collections.
  if (!given.includes("heap-growing")) setFlagsFromString("--heap-growing-percent=50");
}

/**
 * V8 sizes the young generation by the machine, up to more than a process may take (D37). It reads that limit only
 * before any script runs, but the factor of growth each time. It also shrinks the generation, which must then grow again.
 */
function limitYoungGeneration(): void {
  let mayGrow = true;
  const judge = (): void => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const isSmall = young === undefined || young.space_used_size + young.space_available_size <= LAST_DOUBLED_BYTES;
    if (isSmall !== mayGrow) setFlagsFromString(`--semi-space-growth-factor=${isSmall ? 2 : 1}`);
    mayGrow = isSmall;
  };
  judge();
  new PerformanceObserver(judge).observe({ entryTypes: ["gc"] });
}
