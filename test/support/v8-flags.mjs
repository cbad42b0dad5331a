// @ts-check
// Options of V8 for the processes that short tests start. They end before eager optimization pays. Long forms and
// benchmarks run as a user's process does.

const SPARING = [
  "--single-threaded-gc",
  "--no-allocation-site-pretenuring",
  "--max-inlined-bytecode-size-cumulative=200",
];

export const V8_FLAGS = process.env["VITEST"] !== undefined && process.env["PLOGDB_LONG"] !== "1" ? SPARING : [];
