// The options with which the nightly run checks that each benchmark still works. Their figures mean nothing.
// @ts-check

const COMPARISON = "--peer= --clients 4 --seconds 1 --warm-up 0.5 --size 128MiB --dir $TMPDIR";

/** @type {Readonly<Record<string, string>>} */
export const TINY = {
  applications: COMPARISON,
  client: "--points rate,groups,kill --callers 1,8 --keys 500 --seconds 0.5 --warm-up 0.5 --runs 1 --dir $TMPDIR",
  cluster: "--clients 4 --seconds 0.5 --keys 500 --size 64MiB",
  copies: "--keys 2000 --runs 1",
  curve: "--keys 1000 --seconds 1 --stall-seconds 1 --load 0.2 --unlimited",
  disk: "--seconds 1 --size 64MiB --dir $TMPDIR",
  embedded: "--systems node,store --keys 1000 --runs 1 --seconds 0.2 --dir $TMPDIR",
  endurance: "--seconds 90 --rate 0.2",
  engine: "--systems plogdb --seconds 0.2 --runs 1 --keys 5000 --size-mib 2048 --steady-mib 64",
  fio: "--seconds 1 --runs 1 --dir $TMPDIR",
  hdd: "--parts three --keys 1000 --callers 4 --phase-seconds 1 --share 0.01 --unlimited --slow-clock 2",
  keys: "--keys 2000 --few 1000 --calls 20",
  library: "--keys 2000 --runs 1 --seconds 1 --dir $TMPDIR",
  machines: "--loads single,transfer --keys 1000 --seconds 0.5 --runs 1 --warm-up 0.5 --unlimited --dir $TMPDIR",
  outage: "--no-etcd --runs 1 --seconds 1 --clients 4",
  programs: COMPARISON,
  queue: "--systems plogdb --jobs 200 --rate 50 --down-seconds 1",
  quorum: "--minutes 0.05 --rate 100 --keys 200 --writes 0.23 --skews 0",
  size: "--keys 5000 --rate 20 --expire-after 30 --most-seconds 120 --real-disk",
  "structure-soak": "--seconds 60 --kib 1024",
  summary: "", // it has fixed sizes
  transactions: COMPARISON,
};
