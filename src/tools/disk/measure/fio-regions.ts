/** The files that fio gives to a section, the part of each on which it works, and its amounts. Nothing is opened here. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { Random } from "../../../base/random.ts";
import { bytesOf, isTimeBased, pathsOf, sizesOf } from "./fio-options.ts";
import { MAX_CALLERS, type Options, type Region, type Share } from "./jobs.ts";

export interface Section {
  readonly title: string;
  readonly options: Record<string, string>;
  readonly globalOptions?: Readonly<Record<string, string>>;
  /** Of the last line, if several add up. */
  lastFilename?: string;
  /** See PlainJob. */
  readonly notes: string[];
}

export interface Surroundings {
  /** The size of a file or device, after the earlier sections have extended it. Null: there is none. */
  readonly sizeOf: (path: string) => number | null;
  /** For a job without a size. */
  readonly defaultBytes: number;
  readonly refuse: (why: string) => void;
}

type Purpose = "reads" | "writes" | "verifies";

/** Of one section. All are open while it runs. */
const MAX_FILES = 65_536;

function filesOf(options: Options, jobname: string, jobnum: number): string[] {
  const { directory = ".", filename, filename_format: format = "$jobname.$jobnum.$filenum", nrfiles } = options;
  const folders = pathsOf(directory);
  const nameOf = (filenum: number): string =>
    format.replaceAll(/\$(jobname|jobnum|filenum)/g, (_, key: "jobname" | "jobnum" | "filenum") =>
      String({ jobname, jobnum, filenum }[key]),
    );
  const names =
    filename === undefined
      ? Array.from({ length: Number(nrfiles ?? 1) }, (_, filenum) => nameOf(filenum))
      : pathsOf(filename).slice(0, Number(nrfiles ?? Infinity));
  return names.map((name) => resolve(folders[filename === undefined ? jobnum % folders.length : 0] ?? ".", name));
}

/** Files have the name of the section's title. Those that version 0.6.0 has left behind follow the option `name`. */
function jobnameOf({ title, options }: Section, purpose: Purpose): string {
  const { name = title } = options;
  const isThere = (jobname: string): boolean => filesOf(options, jobname, 0).some((path) => existsSync(path));
  return purpose === "verifies" && isThere(name) && !isThere(title) ? name : title;
}

const roundedDown = (bytes: number, unit: number): number => Math.floor(bytes / unit) * unit;

class Regions {
  readonly #options: Options;
  readonly #purpose: Purpose;
  readonly #surroundings: Surroundings;
  readonly #blockBytes: number;
  readonly #random = new Random(1);

  constructor(options: Options, purpose: Purpose, surroundings: Surroundings) {
    this.#options = options;
    this.#purpose = purpose;
    this.#surroundings = surroundings;
    this.#blockBytes = Math.min(...sizesOf(options, "read"), ...sizesOf(options, "write"));
  }

  /** `files`: how many the stream has. They divide its size. */
  at(path: string, stream: number, files: number): Region {
    const [{ size = "", filesize }, { sizeOf, defaultBytes }] = [this.#options, this.#surroundings];
    const present = sizeOf(path);
    const whole = filesize === undefined ? present : this.#fileBytes(filesize, present);
    const offset = this.#offset(stream, this.#purpose === "verifies" ? whole : (present ?? (whole && 0)));
    const rest = (whole ?? Infinity) - offset;
    if (size.endsWith("%")) {
      const bytes = Math.min(rest, this.#partOf("size", whole));
      return { path, offset, bytes: this.#purpose === "verifies" ? bytes : roundedDown(bytes, this.#blockBytes) };
    }
    if (filesize !== undefined) return { path, offset, bytes: rest };
    if (size !== "") return { path, offset, bytes: Math.floor(bytesOf(size) / files) };
    return { path, offset, bytes: whole === null || this.#purpose === "writes" ? Math.min(defaultBytes, rest) : rest };
  }

  #fileBytes(filesize: string, present: number | null): number {
    const [least = 0, most = least] = filesize
      .split(/[-:]/)
      .map(bytesOf)
      .sort((a, b) => a - b);
    if (present !== null && present >= least && present <= most) return present;
    return Math.max(least, roundedDown(least + ((most - least) * this.#random.next32()) / 2 ** 32, this.#blockBytes));
  }

  #offset(stream: number, whole: number | null): number {
    const offset = this.#partOf("offset", whole) + stream * this.#partOf("offset_increment", whole);
    const isRounded =
      this.#purpose !== "verifies" && `${this.#options.offset}${this.#options.offset_increment}`.includes("%");
    return isRounded ? Math.ceil(offset / this.#blockBytes) * this.#blockBytes : offset;
  }

  /** The rounding of a verifying job must never change, or a check would look for its blocks in other places. */
  #partOf(name: string, whole: number | null): number {
    const text = this.#options[name] ?? "";
    if (!text.endsWith("%")) return bytesOf(text);
    if (whole === null)
      this.#surroundings.refuse(`${name}=${text} needs an existing file or device; write a size such as 1g`);
    return roundedDown(((whole ?? 0) * Number.parseInt(text, 10)) / 100, this.#purpose === "verifies" ? 4096 : 1);
  }
}

function shareOf(regions: readonly Region[], options: Options): Share {
  const { size = "", io_size: amount = "", loops = "1" } = options;
  if (isTimeBased(options)) return { regions, totalBytes: 0 };
  const sizeBytes = Math.min(
    bytesOf(size) || Infinity,
    regions.reduce((sum, { bytes }) => sum + bytes, 0),
  );
  return { regions, totalBytes: (bytesOf(amount) || sizeBytes) * Number(loops) };
}

export function sharesOf(section: Section, purpose: Purpose, surroundings: Surroundings): Share[] {
  const { options, notes, lastFilename } = section;
  if (purpose === "verifies" && lastFilename !== undefined && lastFilename !== options.filename) {
    notes.push(`verifies only its last filename; fio would use all of ${options.filename}.`);
    options.filename = lastFilename;
  }
  const length = Number(options.numjobs ?? 1);
  if (length > MAX_CALLERS) surroundings.refuse(`numjobs can be at most ${MAX_CALLERS}`);
  if (length * Number(options.nrfiles ?? 1) > MAX_FILES)
    surroundings.refuse(`numjobs times nrfiles can be at most ${MAX_FILES}`);
  const [regions, jobname] = [new Regions(options, purpose, surroundings), jobnameOf(section, purpose)];
  const all = Array.from({ length }, (_, stream) =>
    filesOf(options, jobname, stream).map((path, _at, files) => regions.at(path, stream, files.length)),
  );
  const bytes = all.flat().reduce((least, one) => Math.min(least, one.bytes), Infinity);
  if (purpose !== "verifies" || all.flat().every((one) => one.bytes === bytes))
    return all.map((own) => shareOf(own, options));
  notes.push("verifies, so each of its numjobs has the size of the smallest region.");
  return all.map((own) =>
    shareOf(
      own.map((one) => ({ ...one, bytes })),
      options,
    ),
  );
}
