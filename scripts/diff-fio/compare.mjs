// Compares two traces of one job file. What the options determine must be equal. What depends on chance or on time must
// agree within its statistical error.
// @ts-check
import { UNITS } from "./jobs.mjs";

/**
 * @typedef {import("./jobs.mjs").Section} Section
 * @typedef {import("./trace.mjs").Trace} Trace
 * @typedef {import("./trace.mjs").Transfer} Transfer
 * @typedef {{ sections: Section[], aspect: string, theirs: string, ours: string }} Difference
 * @typedef {string | { value: number, slack: number } | { hits: number, of: number }} Fact
 */

const SIGMAS = 4;
const PAGE_BYTES = 4096;

const setOf = (/** @type {unknown[]} */ list) => [...new Set(list)].sort().join(", ");
const sum = (/** @type {number[]} */ list) => list.reduce((a, b) => a + b, 0);
/** @type {(list: Transfer[], counts: (one: Transfer) => boolean) => Fact} */
const shareOf = (list, counts) => ({ hits: list.filter(counts).length, of: list.length });

/** @type {(a: Fact, b: Fact) => boolean} */
function agree(a, b) {
  if (typeof a === "string" || typeof b === "string") return a === b;
  if ("value" in a || "value" in b)
    return "value" in a && "value" in b && Math.abs(a.value - b.value) <= Math.max(a.slack, b.slack);
  if (a.of === 0 || b.of === 0) return true;
  const [share, weight] = [Math.min(1, (a.hits + b.hits) / (a.of + b.of)), 1 / a.of + 1 / b.of];
  return Math.abs(a.hits / a.of - b.hits / b.of) <= SIGMAS * Math.sqrt(share * (1 - share) * weight) + weight;
}

const sizeOf = (/** @type {Fact} */ fact) =>
  typeof fact === "string" ? Number.NaN : "value" in fact ? fact.value : fact.hits / fact.of;

/** @type {(theirs: Record<string, Fact>, ours: Record<string, Fact>, sections: Section[]) => Difference[]} */
function differencesOf(theirs, ours, sections) {
  return Object.keys({ ...theirs, ...ours }).flatMap((aspect) => {
    const [a = "none", b = "none"] = [theirs[aspect], ours[aspect]];
    const side = sizeOf(b) > sizeOf(a) ? ": more" : sizeOf(b) < sizeOf(a) ? ": less" : "";
    return agree(a, b) ? [] : [{ sections, aspect: aspect + side, theirs: JSON.stringify(a), ours: JSON.stringify(b) }];
  });
}

const unitOf = (/** @type {Transfer} */ { bytes }) => UNITS.findLast((unit) => bytes > 0 && bytes % unit === 0);
/** @type {(trace: Trace, section: Section) => Transfer[]} */
export const transfersOf = ({ transfers }, { unit }) => transfers.filter((one) => unitOf(one) === unit);

/** @type {(all: Transfer[], keyOf: (one: Transfer) => unknown, holds: (before: Transfer, one: Transfer) => boolean) => Fact} */
function shareOfNeighbours(all, keyOf, holds) {
  const pairs = [...Map.groupBy(all, keyOf).values()].flatMap((own) =>
    own.slice(1).map((one, i) => holds(own[i] ?? one, one)),
  );
  return { hits: pairs.filter(Boolean).length, of: pairs.length };
}

/** True if several threads work through one descriptor. */
function sharesOpenings(/** @type {Transfer[]} */ all) {
  return [...Map.groupBy(all, ({ opening }) => opening).values()].some((own) =>
    own.some(({ thread }) => thread !== own[0]?.thread),
  );
}

function pagesOf(/** @type {Transfer[]} */ all) {
  const pages = all.flatMap(({ opening, offset, bytes }) =>
    Array.from({ length: bytes / PAGE_BYTES }, (_, i) => `${opening.file} ${Math.floor(offset / PAGE_BYTES) + i}`),
  );
  return new Set(pages).size;
}

/** @type {(all: Transfer[], section: Section) => Record<string, Fact>} These do not depend on the number of operations. */
function mannerOf(all, { unit, options }) {
  const [reads, writes] = [all.filter(({ isRead }) => isRead), all.filter(({ isRead }) => !isRead)];
  /** @type {Record<string, Fact>} */
  const facts = {
    "flags, of access": setOf(writes.concat(writes.length === 0 ? reads : []).map(({ opening }) => opening.flags)),
    "flags, direct reads": shareOf(reads, ({ opening }) => opening.flags.includes("DIRECT")),
    advice: setOf(all.flatMap(({ opening }) => [...opening.advice])),
    queue: setOf(all.map(({ depth }) => (depth > 0 ? "asynchronous" : "blocking"))),
    directions: shareOf(all, ({ isRead }) => isRead),
    "content, zeros": shareOf(writes, ({ head }) => head === "\\x00".repeat(16)),
    "content, pattern": shareOf(writes, ({ head }) => head === "\\xab\\x12".repeat(8)),
    "order, alignment": shareOfNeighbours(
      all,
      ({ opening }) => opening,
      (a, b) => (a.offset - b.offset) % unit === 0,
    ),
  };
  if (options.nrfiles !== undefined || options.filename?.includes(":"))
    facts["turns of files"] = shareOfNeighbours(
      all,
      ({ thread }) => thread,
      (a, b) => a.opening.file === b.opening.file,
    );
  // fio opens its files again for each pass. The jump between two passes counts for both tools.
  const hasPool = sharesOpenings(all);
  for (const [name, own] of Object.entries({ reads, writes })) {
    facts[`order, sequential ${name}`] = shareOfNeighbours(
      own,
      ({ opening, thread }) => (hasPool ? opening : `${thread} ${opening.file}`),
      (a, b) => a.offset + a.bytes === b.offset,
    );
    for (const units of [1, 2, 3, 4])
      facts[`sizes, ${name} of ${units} units`] = shareOf(own, ({ bytes }) => bytes === units * unit);
  }
  return facts;
}

const hasMixedSizes = (/** @type {Section} */ { options }) =>
  (options.bsrange ?? options.bssplit) !== undefined || /,/.test(options.bs ?? "");

/** @type {(all: Transfer[], section: Section) => Record<string, Fact>} */
function amountsOf(all, section) {
  const { unit, options } = section;
  const [streams, rw = ""] = [Number(options.numjobs ?? 1), options.rw];
  const [isMixed, bytes] = [hasMixedSizes(section), sum(all.map((one) => one.bytes))];
  const isChancy = isMixed || /rand|rw/.test(rw) || options.file_service_type === "random";
  /** @type {(value: number, slack?: number) => Fact} */
  const about = (value, slack = 0) => ({ value, slack });
  const error = SIGMAS / 2 / Math.sqrt(all.length);
  const depth = Math.max(...all.map((one) => one.depth));
  /** @type {Record<string, Fact>} */
  const facts = {
    files: setOf(all.map(({ opening }) => opening.file)),
    amount: about(
      bytes,
      !isMixed ? 0 : options.number_ios ? bytes * error : 4 * unit * streams * Number(options.loops ?? 1),
    ),
    "range, pages": about(pagesOf(all), isChancy ? pagesOf(all) * error : 0),
  };
  // At a fixed rate, the depth follows from the speed of the disk. Near number_ios, fio lets its queue drain early.
  if ((options.rate ?? options.rate_iops ?? options.number_ios) === undefined) {
    facts["depth, highest"] = about(depth, isMixed && depth > 8 ? depth * error : 0);
    facts["depth, share near the highest"] = shareOf(all, (one) => one.depth > depth * 0.75);
    facts["depth, batches"] = shareOf(all, ({ batch }) => batch > 1);
  }
  for (const [file, own] of Map.groupBy(all, ({ opening }) => opening.file)) {
    const [from, to] = [
      Math.min(...own.map(({ offset }) => offset)),
      Math.max(...own.map((one) => one.offset + one.bytes)),
    ];
    const slack = !isChancy
      ? 0
      : 4 * unit +
        (to - from) * (/rand/.test(rw) ? (8 * streams) / own.length : SIGMAS / Math.sqrt(own.length / streams));
    facts[`range, start in ${file}`] = about(from, /rand/.test(rw) ? slack : 0);
    facts[`range, end in ${file}`] = about(to, slack);
  }
  return facts;
}

/** @type {(all: Transfer[], section: Section) => Record<string, Fact>} */
function flushesOf(all, section) {
  const { time_based: isTimed, rw = "" } = section.options;
  const isExact = !isTimed && !hasMixedSizes(section) && !/rw/.test(rw);
  // A repeated flush has nothing to do. But in a pool of threads, the flushes of several writes can follow the last one.
  const hasPool = sharesOpenings(all);
  const calls = all.flatMap(({ flushes }) => (hasPool ? flushes : [...new Set(flushes)]));
  return Object.fromEntries(
    ["fsync", "fdatasync"].map((call) => {
      const hits = calls.filter((one) => one === call).length;
      return [
        `flushes, ${call}`,
        isExact ? { value: hits, slack: 0 } : { hits, of: all.filter(({ isRead }) => !isRead).length },
      ];
    }),
  );
}

/** @type {(trace: Trace, section: Section, before: Section[]) => Record<string, Fact>} */
function factsOfSection(trace, section, before) {
  const [all, { options }] = [transfersOf(trace, section), section];
  const [begun, ended] = [all[0]?.at ?? 0, all.at(-1)?.at ?? 0];
  const facts = {
    ...mannerOf(all, section),
    ...flushesOf(all, section),
    ...(options.time_based ? {} : amountsOf(all, section)),
  };
  if (options.stonewall)
    facts.waits = String(before.every((other) => (transfersOf(trace, other).at(-1)?.at ?? 0) < begun));
  // No drawn rate comes near this one, and a busy machine only slows a job down.
  if (options.rate ?? options.rate_iops ?? options.thinktime)
    facts.paced = String(all.length / Number(options.numjobs ?? 1) < 20 + 3000 * (ended - begun));
  return facts;
}

/** @type {(trace: Trace, file: string) => Record<string, Fact>} */
function factsOfFile({ files, openings }, file) {
  const { size = 0, allocated = 0, written = 0, lives = 0 } = files.get(file) ?? {};
  return {
    [`layout of ${file}`]: `${size} bytes, ${allocated} allocated, ${written} written`,
    [`lives of ${file}`]: String(Math.max(1, lives)),
    [`flags of the writers of ${file}`]: setOf(
      openings.flatMap((one) => (one.file === file && one.flags.includes("RDWR O_CREAT") ? one.flags : [])),
    ),
  };
}

/** @type {(trace: Trace, sections: Section[]) => Record<string, Fact>} */
function factsOfRings({ rings }, sections) {
  const all = [...rings.values()];
  const isExact = !sections.some((one) => one.options.time_based || hasMixedSizes(one));
  return {
    "queue, rings": all
      .map(({ entries }) => entries)
      .sort()
      .join(),
    "submitted to rings": isExact ? String(sum(all.map(({ submitted }) => submitted))) : "",
  };
}

/** @type {(theirs: Trace, ours: Trace, sections: Section[]) => Difference[]} */
export function compareTraces(theirs, ours, sections) {
  /** @type {(factsOf: (trace: Trace) => Record<string, Fact>, whose: Section[]) => Difference[]} */
  const compare = (factsOf, whose) => differencesOf(factsOf(theirs), factsOf(ours), whose);
  const hidden = sections.filter(({ options }) => options.ioengine === "io_uring");
  const usersOf = (/** @type {string} */ file) =>
    sections.filter(
      (one) =>
        hidden.includes(one) ||
        one.options.filename?.includes(file) ||
        file.startsWith(one.options.filename_format?.startsWith("f.") ? "f." : one.title) ||
        [theirs, ours].some((trace) => transfersOf(trace, one).some(({ opening }) => opening.file === file)),
    );
  // plogdb reads samples of existing files, in powers of two.
  const isStray = (/** @type {Transfer} */ one) => unitOf(one) === undefined && !one.isRead;
  return [
    ...sections.flatMap((one, i) => {
      if (hidden.includes(one)) return [];
      if ([theirs, ours].some((trace) => transfersOf(trace, one).length === 0))
        return compare((trace) => ({ idle: { value: Number(transfersOf(trace, one).length === 0), slack: 0 } }), [one]);
      return compare((trace) => factsOfSection(trace, one, sections.slice(0, i)), [one]);
    }),
    ...[...new Set([...theirs.files.keys(), ...ours.files.keys()])].flatMap((file) =>
      compare((trace) => factsOfFile(trace, file), usersOf(file)),
    ),
    ...compare((trace) => factsOfRings(trace, hidden), hidden),
    ...compare(
      ({ transfers }) => ({ "stray writes": setOf(transfers.filter(isStray).map(({ bytes }) => bytes)) }),
      sections,
    ),
  ];
}
