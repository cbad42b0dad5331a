/** `plogdb bench disk crash`: starts a writer, crashes it at a random moment, checks the disk, and repeats that. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { Random } from "../../../base/random.ts";
import { formatSize } from "../../../config/index.ts";
import { CommandError, EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { exitNow, type StopSignal, watchStopSignals } from "../../common/stop-signal.ts";
import { Progress } from "../progress.ts";
import { checkResultFile, checkTarget, isBlockDevice, temporaryIn, usage } from "../target.ts";
import { releaseAll, UsedDevice } from "../used-device.ts";
import { withProgress } from "../zeros.ts";
import { checkBlocksSize } from "./block-file.ts";
import { BLOCK_BYTES, GROUP } from "./blocks.ts";
import { type Crasher, killer, powerCutter } from "./crashers.ts";
import { JUNIT_START, junitOf, type TestCase } from "./junit.ts";
import { addLine, type DataKind, type Round, type WriterOptions } from "./rounds.ts";
import { Verdict } from "./verdict.ts";
import { inspect } from "./verify.ts";
import type { Defect } from "./volatile-disk.ts";
import { isInMemory, mountOf, realPlaceOf } from "../../../storage/places/mounts.ts";
import { ownProgram } from "../../../storage/package-root.ts";

type Mode = "kill" | "power";

export interface CrashOptions extends WriterOptions {
  readonly isDirNamed: boolean;
  readonly rounds: number;
  readonly seed: number;
  readonly mode?: Mode;
  readonly data?: DataKind;
  readonly fs?: string;
  readonly mountOptions?: string;
  readonly defect?: Defect;
  readonly junit?: string;
}

const MAIN = ownProgram("cli/main");
/** A round ends after a random number of acknowledgements, or on a slow disk after this time. */
const MAX_ACKNOWLEDGEMENTS = 200;
const MAX_ROUND_MS = 2000;
const MAX_DELAY_MS = 5;
/** The simulated disk is in memory. XFS needs 300 MiB. */
const MAX_POWER_BYTES = 1 << 30;
const FILE_SYSTEM_BYTES = 320 << 20;

export async function crash(options: CrashOptions, output: Output): Promise<ExitCode> {
  const { fs, mountOptions, defect, junit } = options;
  const asksForPower = (fs ?? mountOptions ?? defect) !== undefined;
  if (asksForPower && options.mode === "kill") usage("--fs, --mount-options and --defect belong to --mode power");
  if (fs !== undefined && !/^\w+$/.test(fs)) usage(`--fs ${fs}: name a type of file system, such as ext4, or none`);
  if (junit !== undefined) checkResultFile("--junit", junit, JUNIT_START, options);
  const only = asksForPower ? "power" : options.mode;
  const test = new CrashTest(options, only === undefined ? ["kill", "power"] : [only], output);
  let code: ExitCode;
  let released: ExitCode;
  try {
    code = await test.run();
  } finally {
    released = await test.release();
    if (junit !== undefined) writeFileSync(junit, junitOf(test.cases));
  }
  return code === EXIT.ok ? released : code;
}

class CrashTest {
  readonly cases: TestCase[] = [];
  readonly #options: CrashOptions;
  readonly #modes: readonly Mode[];
  readonly #output: Output;
  readonly #random: Random;
  readonly #fs: string;
  readonly #stop: StopSignal = watchStopSignals(exitNow);
  readonly #devices: UsedDevice[] = [];

  constructor(options: CrashOptions, modes: readonly Mode[], output: Output) {
    this.#options = options;
    this.#modes = modes;
    this.#output = output;
    this.#random = new Random(options.seed);
    this.#fs = options.fs ?? (options.defect === undefined ? "ext4" : "none");
  }

  async run(): Promise<ExitCode> {
    for (const mode of this.#modes) {
      const suite =
        mode === "kill" ? `kill -9 in ${this.#options.dir}` : `power cuts of a simulated disk, file system ${this.#fs}`;
      let crasher: Crasher | undefined;
      this.#output.line(this.#output.bold(suite));
      try {
        crasher = await this.#crasherFor(mode);
        const code = await this.#runRounds(mode, suite, crasher);
        if (code !== EXIT.ok) return code;
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error);
        const isOptional = mode === "power" && this.#modes.length > 1 && crasher === undefined;
        this.cases.push({
          suite,
          name: "remaining rounds",
          seconds: 0,
          result: isOptional ? "skipped" : "error",
          lines: [why],
        });
        if (!isOptional) throw error;
        this.#output.event("skipped", { mode, why });
        this.#output.line(`NOT RUN: ${why}`);
      } finally {
        await crasher?.close();
      }
    }
    if (this.#options.isDirNamed) this.#reportUntested();
    return EXIT.ok;
  }

  /** The verdict stays the last line. */
  release(): Promise<ExitCode> {
    return releaseAll(this.#devices, this.#stop, () => undefined);
  }

  /** The last line must not read as a verdict on the user's disk. */
  #reportUntested(): void {
    const { dir } = this.#options;
    const what = this.#modes.includes("kill") ? `a power cut of ${dir}` : dir;
    if (!this.#modes.includes("power")) return;
    this.#output.event("untested", { dir, what });
    this.#output.line(`NOT TESTED: ${what} (only a real power cut shows what that disk keeps: see --verify)`);
  }

  async #crasherFor(mode: Mode): Promise<Crasher> {
    const { dir, size, seed, mountOptions, defect } = this.#options;
    if (mode === "power") {
      if (size > MAX_POWER_BYTES)
        usage(`--size: the simulated disk is in memory, and takes at most ${formatSize(MAX_POWER_BYTES)}`);
      return powerCutter({ bytes: 2 * size + FILE_SYSTEM_BYTES, seed, fs: this.#fs, mountOptions, defect });
    }
    const hasBlocks = this.#options.data !== "records";
    if (hasBlocks) checkBlocksSize(size);
    checkTarget(dir, size, this.#options);
    if (!isBlockDevice(dir)) return killer(temporaryIn(dir));
    await withProgress(`preparing ${dir}`, this.#stop.isWanted, async (newPart) => {
      const erasing = newPart();
      const device = await UsedDevice.inspect(dir, erasing);
      this.#devices.push(device);
      await device.clearForStore(size, erasing);
    });
    return killer(dir);
  }

  /** Rounds with blocks and with records take turns. A device has space for only one kind. */
  async #runRounds(mode: Mode, suite: string, crasher: Crasher): Promise<ExitCode> {
    const { rounds, size } = this.#options;
    const verdicts = { blocks: new Verdict("blocks"), records: new Verdict("records") };
    const progress = new Progress(rounds);
    try {
      for (let number = 1; number <= rounds; number++) {
        const begun = performance.now();
        progress.show(`round ${number} of ${rounds}`, number - 1);
        const data = this.#options.data ?? (number % 2 === 1 || isBlockDevice(crasher.dir) ? "blocks" : "records");
        const round = await this.#writeAndCrash(data, crasher);
        if (round === null)
          throw new CommandError(EXIT.failed, `stopped after ${counted(number - 1, "round")} without a fault`);
        const verdict = verdicts[data];
        verdict.add(
          round,
          (await crasher.recover()) ?? (await inspect(data, { dir: crasher.dir, size }, this.#stop.isWanted)),
        );
        const [lines, result] = [verdict.lines(number), verdict.exitCode === EXIT.ok ? "passed" : "failure"] as const;
        this.cases.push({
          suite,
          name: `round ${number} (${data})`,
          seconds: (performance.now() - begun) / 1000,
          result,
          lines,
        });
        this.#output.event("round", { mode, round: number, data, ...verdict.fields() });
        if (result === "passed") continue;
        progress.clear();
        for (const line of lines) this.#output.line(line);
        return verdict.exitCode;
      }
    } finally {
      progress.end();
    }
    const acknowledged = verdicts.blocks.acknowledged + verdicts.records.acknowledged;
    this.#output.event("passed", { mode, rounds, acknowledged });
    const { dir } = this.#options;
    const isVolatile = !isBlockDevice(dir) && isInMemory(mountOf(realPlaceOf(dir)));
    const scope =
      mode === "power"
        ? `on a simulated disk only`
        : `after kill -9 in ${dir}${isVolatile ? ", which is in memory" : ""}`;
    this.#output.line(`PASSED: ${acknowledged} acknowledged writes in ${counted(rounds, "round")}, 0 wrong, ${scope}`);
    return EXIT.ok;
  }

  /** Null: the user has stopped the test. */
  async #writeAndCrash(data: DataKind, crasher: Crasher): Promise<Round | null> {
    const { size, keys, seed, durability, defect } = this.#options;
    // The writer inherits its directory. Given the name, it would create the directory anew if this process had died.
    const [cwd, dir] = isBlockDevice(crasher.dir) ? [".", crasher.dir] : [crasher.dir, "/proc/self/cwd"];
    const flags = Object.entries({ verify: "write", state: "-", dir, data, size, keys, seed, durability });
    const words = [MAIN, "bench", "disk", "--destroy", ...flags.map(([name, value]) => `--${name}=${value}`)];
    // Ctrl-C must not reach the writer. If this process dies, the writer ends at its next line.
    const child = spawn(process.execPath, words, { cwd, stdio: ["ignore", "pipe", "pipe"], detached: true });
    const closed = once(child, "close");
    let errors = "";
    child.stderr.on("data", (chunk) => (errors += String(chunk)));
    // A block can be stale only after it was overwritten twice.
    const least = defect === undefined ? 1 : Math.ceil((2 * size) / BLOCK_BYTES / GROUP);
    const wanted = least + this.#random.below(MAX_ACKNOWLEDGEMENTS);
    const rounds: Round[] = [];
    const due = new Promise<void>((resolve) => {
      createInterface({ input: child.stdout }).on("line", (line) => {
        addLine(rounds, line);
        const times = rounds[0]?.times ?? [];
        if (times.length >= ((times.at(-1) ?? 0) < MAX_ROUND_MS ? wanted : least)) resolve();
      });
    });
    await Promise.race([due, closed, this.#stop.wanted]);
    await setTimeout(this.#random.below(MAX_DELAY_MS));
    if (child.pid === undefined || (child.exitCode ?? child.signalCode) !== null) {
      throw new CommandError(EXIT.failed, `the writer has ended by itself: ${errors.trim()}`);
    }
    try {
      await crasher.crash(child.pid);
    } finally {
      child.kill("SIGKILL");
      await closed;
    }
    return this.#stop.isWanted() ? null : (rounds[0] ?? null);
  }
}
