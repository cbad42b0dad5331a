/** Turns a job file or a command line of fio into jobs. fio-options.ts lists the options. */
import { existsSync, readFileSync, readSync, statSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { dirname, resolve } from "node:path";
import { formatSize } from "../../../config/index.ts";
import { hasCode, usage } from "../target.ts";
import { jobOf } from "./fio-job.ts";
import { inDigits, LOG_OPTION, nameOf, refusalOf } from "./fio-options.ts";
import type { Section, Surroundings } from "./fio-regions.ts";
import { type Options, type PlainJob, regionsOf, writes } from "./jobs.ts";
import type { Job } from "./results.ts";

/** An option, or the title of a section. */
type Line = { readonly where: string } & (
  | { readonly title: string }
  | { readonly written: string; readonly value: string }
);

/** An option of fio's command line, without its dashes. */
export type FioOption = readonly [name: string, value: string];

const COMMAND_LINE = "the command line";
const MAX_JOB_FILE_BYTES = 2 ** 20;
/** It also ends files that include each other. */
const MAX_INCLUDES = 256;
const STDIN_POLL_MS = 10;

export interface JobText {
  readonly file: string;
  readonly text: string;
}

function readStdin(): string {
  const buffer = Buffer.alloc(MAX_JOB_FILE_BYTES + 1);
  let length = 0;
  for (let got = 1; got > 0 && length < buffer.length; length += got) got = readWaiting(buffer.subarray(length));
  if (length === buffer.length) usage(`stdin has no job file of at most ${formatSize(MAX_JOB_FILE_BYTES)}`);
  return buffer.toString("utf8", 0, length);
}

/** Another program can have made stdin non-blocking. */
function readWaiting(buffer: Buffer): number {
  for (;;) {
    try {
      return readSync(0, buffer);
    } catch (error) {
      if (!hasCode(error, "EAGAIN")) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STDIN_POLL_MS);
    }
  }
}

/** "-" is stdin. */
export function readJobFile(file: string): string {
  if (file === "-") return readStdin();
  if (!existsSync(file)) usage(`there is no job file ${file}`);
  const facts = statSync(file);
  if (!(facts.isFile() || facts.isFIFO()) || facts.size > MAX_JOB_FILE_BYTES) {
    usage(`${file} is no job file of at most ${formatSize(MAX_JOB_FILE_BYTES)}; name a disk with --dir`);
  }
  return readFileSync(file, "utf8");
}

/** What the `include` lines of a job file have read so far. */
interface Included {
  files: number;
  bytes: number;
}

/** As in fio, the name is tried in the current directory, and then beside the file that has the line. */
function linesOfInclude(name: string, file: string, where: string, included: Included): Line[] {
  const path = [name, resolve(dirname(file), name)].find((one) => existsSync(one));
  if (path === undefined) return usage(`${where}: there is no file ${name} to include`);
  const text = readJobFile(path === "-" ? resolve(path) : path);
  included.bytes += text.length;
  if (++included.files > MAX_INCLUDES || included.bytes > MAX_JOB_FILE_BYTES)
    usage(
      `${where}: at most ${MAX_INCLUDES} files and ${formatSize(MAX_JOB_FILE_BYTES)} can be included; does one include itself?`,
    );
  const lines = linesOfFile(text, path, included);
  const section = lines.find((line) => "title" in line);
  return section === undefined ? lines : usage(`${section.where}: an included file cannot begin a section`);
}

function linesOfFile(text: string, file: string, included: Included = { files: 0, bytes: 0 }): Line[] {
  return text.split(/\r\n?|\n/).flatMap((raw, i): Line[] => {
    const line = raw
      .replace(/[;#].*/s, "")
      .replaceAll(/\$\{(\w+)\}/g, (_, name: string) => process.env[name] ?? "")
      .replaceAll("$ncpus", () => String(cpus().length))
      .replaceAll("$mb_memory", () => String(Math.floor(totalmem() / 2 ** 20)))
      .trim();
    const [where, title] = [`${file}:${i + 1}`, /^\[(.+)\]$/.exec(line)?.[1]];
    if (/^include\s/.test(line)) return linesOfInclude(line.slice("include".length).trim(), file, where, included);
    const [written = "", value = LOG_OPTION.test(nameOf(written)) ? "" : "1"] = line
      .split(/=(.*)/s)
      .map((part) => part.trim());
    return line === ""
      ? []
      : [title === undefined ? { where, written, value: inDigits(written, value) } : { where, title }];
  });
}

/** As in fio, each --name begins a job, and the options before the first one are global. */
function linesOfCommand(options: readonly FioOption[]): Line[] {
  const where = COMMAND_LINE;
  const own = options.filter(([name]) => name !== "section");
  const lines = own.map(([written, value]) =>
    written === "name" ? { where, title: value } : { where, written, value: inDigits(written, value) },
  );
  return lines.length === 0 ? [] : [{ where, title: "global" }, ...lines];
}

/** Drops the sections that --section does not name. */
function chosen(lines: readonly Line[], names: readonly string[]): readonly Line[] {
  let isChosen = true;
  return lines.filter((line) => {
    if ("title" in line) isChosen = names.length === 0 || ["global", ...names].includes(line.title);
    return isChosen;
  });
}

/** For each chosen section: see PlainJob. */
function skippedStreamsOf(files: readonly (readonly Line[])[], names: readonly string[]): number[] {
  const counts = (line: Line): boolean =>
    "title" in line || (nameOf(line.written) === "numjobs" && refusalOf(line.written, line.value) === null);
  const skipped: number[] = [];
  let sum = 0;
  for (const { title, options } of files.flatMap((lines) => sectionsOf(lines.filter(counts)))) {
    if (names.includes(title)) skipped.push(sum);
    else sum += Number(options.numjobs ?? 1);
  }
  return skipped;
}

function setOption(options: Section["options"], name: string, value: string): void {
  if (name === "buffered") options.direct = String(1 - Number(value));
  else if (name === "rwmixwrite") options.rwmixread = String(100 - Number(value));
  else options[name] = value;
}

/**
 * Several `filename` lines of a section add up, as in fio. But a section never uses a file that it seems to replace.
 * `isOwn`: the present file name is not inherited.
 */
function setPlace(section: Section, name: string, value: string, isOwn: boolean): void {
  const { options, notes } = section;
  const { filename } = options;
  options[name] = name === "filename" && isOwn ? `${filename}:${value}` : value;
  if (name === "filename") section.lastFilename = value;
  if (filename === undefined || isOwn) return;
  notes.push(
    name === "filename"
      ? `has filename=${value} in place of ${filename}; fio would use both.`
      : `has the global filename in directory=${value}; fio would not move it there.`,
  );
}

function sectionsOf(lines: readonly Line[]): Section[] {
  const global: Section = { title: "global", options: {}, notes: [] };
  const sections: Section[] = [];
  const problems: string[] = [];
  let present: Section | undefined;
  let hasOwnFile = false;
  for (const line of lines) {
    if ("title" in line) {
      const { title } = line;
      hasOwnFile = false;
      present =
        title === "global"
          ? global
          : {
              ...global,
              title,
              globalOptions: global.options,
              options: { ...global.options, name: title },
              notes: [...global.notes],
            };
      if (present !== global) sections.push(present);
      continue;
    }
    const { where, written, value } = line;
    const [name, refusal] = [nameOf(written), refusalOf(written, value)];
    if (refusal !== null) problems.push(`${where}: ${refusal}`);
    else if (name.startsWith("trigger") && where !== COMMAND_LINE)
      problems.push(`${where}: ${written} belongs on the command line`);
    else if (present === undefined) problems.push(`${where}: ${written} stands before the first [section]`);
    else if (name === "filename" || name === "directory") setPlace(present, name, value, hasOwnFile);
    else setOption(present.options, name, value);
    hasOwnFile ||= name === "filename";
  }
  if (problems.length > 0)
    usage([...problems.slice(0, 50), "docs/operate/fio.md lists the supported options"].join("\n"));
  return sections;
}

/** Describes a job that fio has run, as far as its options are known here. */
export function jobOfFio(given: Options, name: string): Job {
  const options: Section["options"] = {};
  for (const [written, text] of Object.entries(given)) {
    const value = inDigits(written, text);
    if (refusalOf(written, value) === null) setOption(options, nameOf(written), value);
  }
  return jobOf({ title: name, options, notes: [] }, name, {
    defaultBytes: 0,
    sizeOf: () => null,
    refuse: () => undefined,
  });
}

/** Each file has global options of its own, after those of the command line. The jobs of the command line run once. */
function linesByFile(texts: readonly JobText[], command: readonly FioOption[]): Line[][] {
  const lines = linesOfCommand(command);
  const globals = chosen(lines, ["global"]);
  if (texts.length === 0) return [lines];
  return texts.map(({ text, file }, at) => [...(at === 0 ? lines : globals), ...linesOfFile(text, file)]);
}

/** Returns groups of jobs. The jobs of a group run at the same time. `stonewall` and each file begin a new group. */
export function parseJobFiles(
  texts: readonly JobText[],
  defaultBytes: number,
  command: readonly FioOption[] = [],
  sizeOfPlace: Surroundings["sizeOf"] = () => null,
): PlainJob[][] {
  const wanted = command.flatMap(([name, value]) => (name === "section" ? [value] : []));
  const files = linesByFile(texts, command);
  const missing = wanted.find((name) => !files.flat().some((line) => "title" in line && line.title === name));
  if (missing !== undefined) usage(`--section: there is no job ${missing}`);
  const byFile = files.map((lines) => sectionsOf(chosen(lines, wanted)));
  const sections = byFile.flat();
  const skipped = skippedStreamsOf(files, wanted);
  const empty = byFile.findIndex(({ length }) => length === 0);
  if (sections.length === 0 || (empty >= 0 && wanted.length === 0))
    usage(`${texts[empty]?.file ?? COMMAND_LINE} has no job; one begins with [NAME] or --name=NAME`);
  const groups: PlainJob[][] = [];
  const names = new Set<string>();
  // An earlier job may create a file, or make it longer.
  const ends = new Map<string, number>();
  const sizeOf = (path: string): number | null => Math.max(sizeOfPlace(path) ?? 0, ends.get(path) ?? 0) || null;
  for (const [at, section] of sections.entries()) {
    const { title, options, globalOptions = {} } = section;
    // As in fio, a title can name the device.
    if (title.startsWith("/dev/") && options.filename === undefined && options.directory !== undefined)
      usage(`job ${title}: its name is a device, but it has a directory; choose the place with filename`);
    if (title.startsWith("/dev/")) options.filename ??= title.replaceAll(":", "\\:");
    const { name: given = "" } = options;
    const name = names.has(given) ? `${given} #${names.size + 1}` : given;
    names.add(name);
    if (byFile.some(([first]) => first === section) || options.stonewall === "1") groups.push([]);
    const job = jobOf(section, name, { defaultBytes, sizeOf, refuse: (why) => usage(`job ${name}: ${why}`) });
    if (job.verifying?.onlyChecks !== true)
      for (const { path, offset, bytes } of regionsOf(job))
        ends.set(path, Math.max(ends.get(path) ?? 0, offset + bytes));
    groups.at(-1)?.push({ ...job, globalOptions, group: groups.length - 1, skippedStreams: skipped[at] ?? 0 });
  }
  if (sections.some(({ options }) => options.readonly === "1") && groups.flat().some(writes))
    usage("readonly: a job would write");
  return withResults(groups);
}

/** As in fio, a stream with group_reporting joins the result before it, unless it begins a group. */
function withResults(groups: readonly PlainJob[][]): PlainJob[][] {
  let reportGroup = -1;
  let result = -1;
  let number = 0;
  return groups.map((jobs) =>
    jobs.map((job, at) => {
      const beginsGroup = at === 0 || job.options?.new_group === "1";
      const joins = (stream: number): boolean => job.options?.group_reporting === "1" && (stream > 0 || !beginsGroup);
      const shares = job.shares.map((share, stream) => ({
        ...share,
        number: number++,
        result: joins(stream) ? result : ++result,
      }));
      return { ...job, shares, reportGroup: beginsGroup ? ++reportGroup : reportGroup };
    }),
  );
}
