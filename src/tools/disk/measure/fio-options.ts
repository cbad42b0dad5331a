/** The options of fio and their values: which are honoured, which have no effect here, and what replaces the others. */
import { nearest } from "../../../config/units.ts";
import { parsePattern } from "../verify/pattern.ts";
import { type Options, parseZipf } from "./jobs.ts";
import { parseErrorLists } from "./ignored-errors.ts";

const FLAG = /^[01]$/;
const COUNT = /^\d{1,9}$/;
const POSITIVE = /^[1-9]\d{0,8}$/;
const SHARE = /^(\d\d?|100)$/;
const SIZE = /^([1-9]\d{0,14})(?:([kmgt])(?:(ib)|i|b)?|b)?$/i;
const TIME = /^(\d{1,7})(us|usec|ms|msec|s|sec|m|min|h|d)?$/i;
/** fio 3.33 takes these units for microseconds. */
const MISREAD_TIME = /^\d+(sec|min)$/i;
const TEXT = /./;
/** Colons separate several names, unless a backslash precedes them. */
const PATHS = { test: (value: string) => value !== "-" && pathsOf(value).length > 0 && !/[$\0]|\\(?!:)/.test(value) };
export const SYNCHRONOUS = /^(sync|psync|vsync|pvsync2?)$/;
/** Without a value, such an option takes the name of its job. */
export const LOG_OPTION = /^write_(bw|iops|lat|hist)_log$/;
/** A size, or a percentage of the file or device. */
const PART = { test: (value: string) => SIZE.test(value) || /^([1-9]\d?|100)%$/.test(value) };
const LEAST_PREFIX = 6;
const MOST_SIZES = 1024;
const SECONDS: Readonly<Record<string, number>> = {
  us: 1e-6,
  usec: 1e-6,
  ms: 0.001,
  msec: 0.001,
  m: 60,
  min: 60,
  h: 3600,
  d: 86_400,
};

function each(form: RegExp, names: string): Record<string, RegExp> {
  return Object.fromEntries(names.split(" ").map((name) => [name, form]));
}

interface Form {
  test(value: string): boolean;
}

const orZero = (form: Form): Form => ({ test: (value) => value === "0" || form.test(value) });

/** Commas separate the values for reads, writes and trims. */
function perDirection(form: Form): Form {
  return {
    test: (value) => /[^,]/.test(value) && value.split(",").every((one, i) => i < 3 && (one === "" || form.test(one))),
  };
}

const COUNTS = perDirection(COUNT);

const WITHOUT_EFFECT: readonly (readonly [why: string, options: Record<string, RegExp>])[] = [
  [
    "Each job is a thread with ordinary buffers, which neither polls nor holds operations back",
    {
      ...each(FLAG, "thread fixedbufs registerfiles userspace_reap serialize_overlap hipri sqthread_poll nonvectored"),
      ...each(TEXT, "iomem mem iomem_align mem_align hugepage-size lockmem"),
    },
  ],
  [
    "The threads run on all cores, unless you start plogdb with taskset or numactl",
    each(TEXT, "cpus_allowed cpus_allowed_policy cpumask numa_cpu_nodes numa_mem_policy"),
  ],
  ["The threads have the priority of the process: start plogdb with nice or ionice", each(TEXT, "nice prio prioclass")],
  [
    "Random blocks always differ from each other, and compressible ones consist of chunks of 512 bytes",
    { scramble_buffers: FLAG, buffer_compress_chunk: TEXT },
  ],
  [
    "--seed determines the random choices, and each pass has new ones",
    {
      ...each(FLAG, "randrepeat allrandrepeat softrandommap"),
      ...each(TEXT, "randseed"),
    },
  ],
  [
    "Each result has all figures, and --report draws their course",
    {
      ...each(FLAG, "gtod_reduce disk_util error_dump stats"),
      ...each(FLAG, "disable_lat disable_clat disable_slat disable_bw disable_bw_measurement"),
      ...each(TEXT, "eta eta-newline eta-interval unified_rw_reporting clocksource"),
      ...each(COUNT, "bwavgtime iopsavgtime significant_figures unit_base"),
    },
  ],
  [
    "Files are prepared before a job, and a mounted device is never written",
    each(FLAG, "create_serialize create_fsync allow_mounted_write"),
  ],
  [
    "A job does not end early when its speed is steady or too low",
    each(TEXT, "steadystate ss steadystate_duration ss_dur steadystate_ramp_time ss_ramp rate_min rate_iops_min"),
  ],
  ["A job ends at its size, and never fills a file system", each(FLAG, "fill_device")],
  [
    "Every sector has a checksum, the whole backlog is checked, and the verdict names the bad blocks",
    {
      ...each(FLAG, "verify_dump experimental_verify"),
      ...each(TEXT, "verify_interval verify_offset verify_async verify_async_cpus verify_backlog_batch"),
    },
  ],
];

const ALIASES = new Map(
  Object.entries({
    readwrite: "rw",
    blocksize: "bs",
    wait_for_previous: "stonewall",
    timeout: "runtime",
    nr_files: "nrfiles",
    ratemin: "rate_min",
    iodepth_batch_submit: "iodepth_batch",
    iodepth_batch_complete: "iodepth_batch_complete_min",
    ba: "blockalign",
    fill_fs: "fill_device",
    io_limit: "io_size",
    blocksize_range: "bsrange",
  }),
);
const VALUES = new Map<string, Form>(
  Object.entries({
    name: TEXT,
    description: TEXT,
    directory: PATHS,
    filename: PATHS,
    filename_format: /^([^$\0]|\$(jobname|jobnum|filenum))+$/,
    ...each(POSITIVE, "nrfiles openfiles thinktime_blocks"),
    file_service_type: /^(sequential|roundrobin|random)(:[1-9]\d{0,8})?$/,
    rw: /^(readwrite|(rand)?(read|write|rw))$/,
    rwmixread: SHARE,
    rwmixwrite: SHARE,
    bs: perDirection(SIZE),
    bsrange: perDirection({ test: (value) => sizesOfRange(value).length > 0 }),
    bssplit: perDirection({ test: (value) => sizesOfSplit(value).length > 0 }),
    size: PART,
    filesize: { test: (value: string) => SIZE.test(value) || sizesOfRange(value).length > 0 },
    offset: orZero(PART),
    thinktime: TIME,
    ...each(FLAG, "fsync_on_close create_on_open allow_file_create norandommap zero_buffers refill_buffers"),
    ...each(COUNT, "iodepth_low iodepth_batch iodepth_batch_complete_min iodepth_batch_complete_max"),
    ...each(SHARE, "percentage_random buffer_compress_percentage"),
    buffer_pattern: { test: (value: string) => parsePattern(value)?.offsets.length === 0 },
    random_generator: /^(tausworthe|tausworthe64|lfsr)$/,
    fadvise_hint: /^(0|1|random|sequential)$/,
    rate_process: /^(linear|poisson)$/,
    continue_on_error: /^(0|1|none|read|write|io|verify|all)$/,
    ignore_error: { test: (value: string) => parseErrorLists(value) !== null },
    startdelay: TIME,
    exitall: FLAG,
    end_fsync: FLAG,
    readonly: FLAG,
    io_size: SIZE,
    loops: POSITIVE,
    runtime: TIME,
    ramp_time: TIME,
    time_based: FLAG,
    numjobs: POSITIVE,
    iodepth: POSITIVE,
    ioengine: { test: (value: string) => SYNCHRONOUS.test(value) || /^(libaio|io_uring|posixaio)$/.test(value) },
    direct: FLAG,
    buffered: FLAG,
    sync: /^(0|1|none|sync|dsync)$/,
    fsync: COUNT,
    fdatasync: COUNT,
    overwrite: FLAG,
    rate: perDirection(orZero(SIZE)),
    rate_iops: COUNTS,
    random_distribution: { test: (value: string) => value === "random" || parseZipf(value) !== null },
    ...each(FLAG, "stonewall group_reporting new_group clat_percentiles lat_percentiles slat_percentiles"),
    percentile_list: TEXT,
    ...each(/^[^\0]*$/, "write_bw_log write_iops_log write_lat_log write_hist_log"),
    ...each(FLAG, "per_job_logs log_offset log_unix_epoch log_max_value"),
    ...each(COUNT, "log_avg_msec log_hist_msec"),
    log_hist_coarseness: /^[0-6]$/,
    "status-interval": TIME,
    offset_increment: orZero(PART),
    number_ios: COUNT,
    blockalign: perDirection(SIZE),
    invalidate: FLAG,
    fallocate: /^(0|1|none|native|posix|truncate)$/,
    verify:
      /^(0|none|null|pattern|pattern_hdr|meta|md5|xxhash|crc(7|16|32|32c|32c-intel|64)|sha(1|256|512|3-(224|256|384|512)))$/,
    verify_pattern: { test: (value: string) => parsePattern(value) !== null },
    verify_backlog: orZero(SIZE),
    verify_policy: /^(completed|fsynced)$/,
    ...each(FLAG, "do_verify verify_only verify_fatal verify_state_save verify_state_load unlink exitall_on_error"),
    ...each(TEXT, "aux-path trigger trigger-file"),
    "trigger-timeout": TIME,
    // With these values, they describe what happens anyway.
    ...each(
      /^0$/,
      "create_only pre_read dedupe_percentage nowait atomic bs_unaligned file_append thinktime_spin trim_percentage",
    ),
    ...each(
      /^0$/,
      "cmdprio_percentage force_async write_barrier unlink_each_loop latency_target flow zonesize zoneskip",
    ),
    ...each(/^none$/, "lockfile zonemode write_hint"),
    io_submit_mode: /^inline$/,
    rw_sequencer: /^sequential$/,
    kb_base: /^1024$/,
    ...Object.fromEntries(WITHOUT_EFFECT.flatMap(([, options]) => Object.entries(options))),
  }),
);

const USE_FIO = "leave it out, or run the job with fio: `plogdb bench disk compare` reads its JSON";
const INSTEAD: readonly (readonly [names: RegExp, advice: string])[] = [
  [
    /^(ioengine|pool|rbdname|clientname|clustername)$/,
    "use libaio, io_uring or psync on a file or device; map an image of Ceph with `rbd map`",
  ],
  [/^(filename|directory|opendir)$/, "name files, folders or devices, with colons between them"],
  [/^(rw|rw_sequencer|trim_.*)$/, "use rw=read, write, rw, randread, randwrite or randrw"],
  [
    /^(bs|bs_unaligned|size|filesize|io_size|offset|offset_increment|kb_base)$/,
    "write one whole size, such as 4k or 1536m",
  ],
  [/^(thinktime_spin|rate_cycle|latency_.*|flow.*)$/, "set a fixed load with one number in rate_iops"],
  [/^(dedupe_.*)$/, "use zero_buffers, buffer_pattern or buffer_compress_percentage"],
  [/^pre_read$/, "a job begins with an empty page cache: leave it out, and use direct=1"],
  [/^(minimal|terse-version|append-terse|idle-prof)$/, "it belongs on the command line"],
  [/^(client|server|trigger-remote)$/, "use --verify write with `plogdb bench disk listen` on the other machine"],
  [/^verify$/, "use a checksum such as crc32c; --verify write and --verify check take no options of fio"],
  [/^verify_pattern$/, 'combine up to 512 bytes from 0xff, 255, "text" and %o'],
  [/^wait_for$/, "use stonewall"],
];

/** As in fio, k, kB and Ki mean 1024 bytes, and only KiB means 1000. */
export function bytesOf(text: string): number {
  const [, digits = "", unit = " ", decimal = ""] = SIZE.exec(text) ?? [];
  return Number(digits) * (decimal === "" ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase());
}

/** fio takes the units of sizes for counts too, as in `number_ios=4k`. Returns such a value in digits. */
export function inDigits(written: string, value: string): string {
  const form = VALUES.get(nameOf(written));
  if (form !== COUNT && form !== POSITIVE && form !== COUNTS) return value;
  return value.replaceAll(/[^,]+/g, (one) => (SIZE.test(one) ? String(bytesOf(one)) : one));
}

/** The options with a time whose unit fio does not know. */
export function misreadTimesOf(options: Options): string[] {
  return Object.keys(options).filter((name) => VALUES.get(name) === TIME && MISREAD_TIME.test(options[name] ?? ""));
}

/** Multiples of the smallest size, spread evenly. Empty: the text is no range. */
export function sizesOfRange(text: string): number[] {
  const bounds = text.split(/[-:]/).map(bytesOf);
  const [least = 0, most = 0] = bounds.toSorted((a, b) => a - b);
  if (bounds.length !== 2 || least === 0) return [];
  const steps = Math.floor(most / least) - 1;
  const length = Math.min(steps + 1, MOST_SIZES);
  return Array.from({ length }, (_, i) => least * (1 + Math.round((i * steps) / Math.max(1, length - 1))));
}

/** Each size as often as its percentage says. Sizes without one share the rest. Empty: the text is no such list. */
export function sizesOfSplit(text: string): number[] {
  const parts = text.split(":").map((part) => /^(\w+)(?:\/(\d{1,3})?)?$/.exec(part) ?? []);
  const open = parts.filter(([, , share]) => share === undefined).length;
  const rest = parts.reduce((left, [, , share = 0]) => left - Number(share), 100);
  if (rest < 0 || (rest > 0 && open === 0) || parts.some(([, size = ""]) => !SIZE.test(size))) return [];
  return parts.flatMap(([, size = "", share]) =>
    new Array<number>(Math.floor(Number(share ?? rest / open))).fill(bytesOf(size)),
  );
}

export type Direction = "read" | "write";

/** An empty part of a list leaves its direction at the default. */
export function valueFor(direction: Direction, text = ""): string | undefined {
  const [read, write = read] = text.split(",");
  return (direction === "read" ? read : write) || undefined;
}

/** Equally likely sizes of a block. */
export function sizesOf({ bs, bsrange, bssplit }: Options, direction: Direction): number[] {
  const [one = "4k", range, split] = [bs, bsrange, bssplit].map((text) => valueFor(direction, text));
  return split !== undefined ? sizesOfSplit(split) : sizesOfRange(range ?? `${one}-${one}`);
}

/** Operations per second of one stream; 0: as many as possible. */
export function rateOf(options: Options, direction: Direction): number {
  const [sizes, bytes] = [sizesOf(options, direction), bytesOf(valueFor(direction, options.rate) ?? "")];
  return (bytes * sizes.length) / sizes.reduce((a, b) => a + b) || Number(valueFor(direction, options.rate_iops) ?? 0);
}

export function directionsOf(readShare: number): Direction[] {
  return readShare === 1 ? ["read"] : readShare === 0 ? ["write"] : ["read", "write"];
}

export function pathsOf(list: string): string[] {
  return list.split(/(?<!\\):/).flatMap((path) => path.replaceAll("\\:", ":") || []);
}

export function secondsOf(text = "0", defaultUnit = "s"): number {
  const [, digits = "", unit = defaultUnit] = TIME.exec(text) ?? [];
  return Number(digits) * (SECONDS[unit.toLowerCase()] ?? 1);
}

export function isTimeBased({ time_based: isSet, runtime }: Options): boolean {
  return isSet === "1" && secondsOf(runtime) > 0;
}

/** The main names of all accepted options. */
export const FIO_OPTIONS: readonly string[] = [...VALUES.keys()];

/** The option that a word stands for. As on the command line of fio, it may be shortened. */
export function nameOf(written: string): string {
  const known = [...ALIASES.keys(), ...VALUES.keys()];
  const longer =
    written.length < LEAST_PREFIX || INSTEAD.some(([names]) => names.test(written))
      ? []
      : known.filter((one) => one.startsWith(written));
  const name = longer.length === 1 ? (longer[0] ?? written) : written;
  return ALIASES.get(name) ?? name;
}

/** Null: the option is not supported. */
export function formOfFioOption(written: string): "flag" | "valued" | null {
  const form = written === "section" ? TEXT : VALUES.get(nameOf(written));
  return form === undefined ? null : form === FLAG ? "flag" : "valued";
}

/** Null: the option is accepted with this value. */
export function refusalOf(written: string, value: string): string | null {
  const name = nameOf(written);
  const isValid = VALUES.get(name)?.test(value);
  if (isValid === true) return null;
  const similar = isValid === undefined ? nearest(name, [...VALUES.keys()]) : undefined;
  const advice =
    INSTEAD.find(([names]) => names.test(name))?.[1] ?? (similar === undefined ? USE_FIO : `did you mean ${similar}?`);
  return `${isValid === undefined ? `the option ${written}` : `the value of ${written}=${value}`} is not supported; ${advice}`;
}

/** One sentence for each kind of the given options that has no effect. */
export function remarksOn(names: ReadonlySet<string>): string[] {
  return WITHOUT_EFFECT.flatMap(([why, options]) => {
    const given = Object.keys(options).filter((name) => names.has(name));
    return given.length === 0 ? [] : `No effect here: ${given.join(", ")}. ${why}.`;
  });
}
