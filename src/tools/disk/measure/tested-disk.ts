/** One disk during a run: its files, its store, and its results. */
import { closeSync, constants, existsSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import type { KvStore } from "../../../kv/kv-store.ts";
import { openStore } from "../../../kv/open-store.ts";
import { MEDIUM, QUIET } from "../../../storage/native/disk-tools.ts";
import { openDirect, temporaryIn } from "../target.ts";
import { UsedDevice } from "../used-device.ts";
import { EngineLoad } from "./engine.ts";
import { factsOf, SIMULATED_FACTS } from "./facts.ts";
import { Failures } from "./failures.ts";
import { type Control, MAX_BUFFER_BYTES } from "./jobs.ts";
import { layOut } from "./layout.ts";
import type { JobFile, Target } from "./places.ts";
import type { DiskResult, Job, Measurement } from "./results.ts";
import { makeDirectory } from "../../../storage/make-directory.ts";

const MAX_READERS = 64;

export class TestedDisk {
  readonly result: DiskResult;
  /** By the names that the jobs use. */
  readonly files: ReadonlyMap<string, JobFile>;
  readonly allowsDirect: boolean = true;
  readonly failures = new Failures();
  /** From its first use on, if the test data must not stay on it. */
  device: UsedDevice | undefined;
  readonly #kind: Target["kind"];
  /** The file or device, or a temporary directory. */
  readonly #place: string;
  readonly #size: number;
  /** The files that are laid out. */
  readonly #ready = new Set<JobFile>();
  #closed: Promise<void> | undefined;
  #engine: { readonly store: KvStore; readonly load: EngineLoad } | null = null;

  constructor({ path, kind, bytes: size, files }: Target) {
    this.files = new Map(files.map((file) => [file.path, file]));
    this.#kind = kind;
    this.#size = size;
    if (kind === "as-is" && !existsSync(path)) makeDirectory(path);
    this.#place = kind === "directory" ? temporaryIn(path) : path;
    this.result = { path, facts: kind === "simulated" ? SIMULATED_FACTS : factsOf(path), measurements: [] };
    if (kind === "directory") {
      const { fd, direct } = openDirect(join(this.#place, "probe"), constants.O_RDWR | constants.O_CREAT);
      closeSync(fd);
      rmSync(join(this.#place, "probe"));
      this.allowsDirect = direct;
      this.result.facts.details["direct I/O"] = direct ? "yes" : "no";
    }
  }

  get ioMode(): string | undefined {
    return this.#engine?.store.facts.volumes[0]?.ioMode;
  }

  /** After `prepareEngine`. */
  get engine(): { readonly store: KvStore; readonly load: EngineLoad } {
    if (this.#engine === null) throw new Error("the store is not open");
    return this.#engine;
  }

  /** Where a file of the jobs really is. */
  pathOf(name: string): string {
    return this.files.get(name)?.isTemporary === true ? join(this.#place, relative(this.result.path, name)) : name;
  }

  /** A file exists from its first group to its last one. If two tools run its first group, both find it unwritten. */
  async prepareFiles(group: number, control: Control): Promise<void> {
    this.#removeFiles(
      ({ uses, layout }) =>
        (uses.at(-1)?.group ?? 0) < group || (uses[0]?.group === group && layout?.how !== "written"),
    );
    for (const file of this.files.values()) {
      if (file.uses[0]?.group !== group || this.#ready.has(file) || control.isStopped()) continue;
      await this.#beginUse(control);
      if (control.isStopped()) return;
      this.device?.written.add(0, file.layout?.bytes ?? 0);
      await layOut(this.pathOf(file.path), file, control);
      this.#ready.add(file);
    }
  }

  get isHealthy(): boolean {
    return this.result.error === undefined && !this.hasFault;
  }

  /** A verifying job has found a fault. */
  get hasFault(): boolean {
    return this.result.verifications?.some(({ result }) => result === "failed") === true;
  }

  /** Brings the failed reads and writes so far into the result. */
  noteFailures(): void {
    if (this.failures.total === 0) return;
    this.result.failures = this.failures.total;
    this.result.badBlocks = this.failures.ranges();
  }

  add(measurement: Measurement): void {
    if (measurement.perSecond > 0) this.result.measurements.push(measurement);
  }

  async prepareEngine(job: Job, control: Control): Promise<void> {
    await this.#beginUse(control);
    let store = this.#engine?.store;
    if (store === undefined) {
      this.#removeFiles(() => true);
      // A store can only be created on an empty device.
      await this.device?.clearForStore(this.#size, control);
      const options = {
        path: this.#place,
        size: this.#size,
        name: "bench",
        cache: 0,
        preallocate: true,
        maxPending: 2 * MAX_BUFFER_BYTES,
        readerThreads: Math.min(MAX_READERS, Math.max(2, Math.ceil(job.callers * job.readShare))),
        [QUIET]: true,
        [MEDIUM]: this.#kind === "simulated" ? "simulated-hdd" : undefined,
      };
      store = await openStore(options);
    }
    this.#engine = { store, load: new EngineLoad(store, job, control.seed) };
  }

  async close(): Promise<void> {
    await (this.#closed ??= this.#engine?.store.close());
  }

  /** A run that is stopped leaves the devices alone whose turn has not come. */
  async #beginUse(control: Control): Promise<void> {
    if (this.#kind === "device") this.device ??= await UsedDevice.inspect(this.#place, control);
  }

  #removeFiles(isDone: (file: JobFile) => boolean): void {
    for (const file of [...this.#ready].filter((one) => one.isTemporary && isDone(one))) {
      rmSync(this.pathOf(file.path), { force: true });
      this.#ready.delete(file);
    }
  }
}
