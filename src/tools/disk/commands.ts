/** The commands and options of `plogdb bench disk`. What a command runs is imported when it is called. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { requireLinux } from "../../storage/native/addon-file.ts";
import { formatSize, parseSize } from "../../config/index.ts";
import { finish } from "../common/exit.ts";
import { makeOutput } from "../common/output.ts";
import type { BenchDiskFlags } from "./bench-disk.ts";
import type { CrashOptions } from "./crash/crash.ts";
import type { VerifyOptions } from "./crash/verify.ts";
import { DEFECTS } from "./crash/volatile-disk.ts";
import { MAX_CALLERS, parseZipf } from "./measure/jobs.ts";
import type { Job, Tool } from "./measure/results.ts";
import type { Format } from "./report/reporter.ts";
import { spelledOut, usage } from "./target.ts";
import { CommandWithFioOptions } from "./fio-command.ts";

type Flags<Options> = Omit<Options, "dir"> & { readonly dir?: readonly string[]; readonly json?: boolean };

const MIB = 2 ** 20;
const YCSB_SKEW = 0.99;
const GROUPS = { workload: "Workload:", how: "Tools and results:", verify: "Power-cut test:" };
const EXAMPLES = `
Examples:
  plogdb bench disk --dir /mnt/new --report new.html
  plogdb bench disk --dir /mnt/new --steady --size 64GiB
  plogdb bench disk jobs.fio --output-format json
  plogdb bench disk --name=t --directory=/mnt/new --rw=randread --direct=1 --ioengine=libaio --iodepth=32
  plogdb bench disk crash --dir /mnt/new --rounds 100`;
const JSON_HELP = "print JSON lines instead of text";

function whole(min: number, max = 999_999_999): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Use a whole number from ${min} to ${max}.`);
  };
}

function size(min: number, max = 2 ** 50): (text: string) => number {
  return (text) => {
    const parsed = parseSize(text);
    if (!parsed.ok) throw new InvalidArgumentError(`${parsed.problem}.`);
    if (parsed.value >= min && parsed.value <= max) return parsed.value;
    throw new InvalidArgumentError(`Use ${formatSize(min)} to ${formatSize(max)}.`);
  };
}

function percentage(text: string): number {
  if (/^(100|0|[1-9]\d?(\.\d+)?)%?$|^0\.\d+%$/.test(text)) return Number.parseFloat(text);
  throw new InvalidArgumentError("Use a percentage from 0 to 100, such as 70 or 0.5%.");
}

function distribution(text: string): Job["order"] {
  const order = text === "sequential" ? text : text === "uniform" ? 0 : text === "zipf" ? YCSB_SKEW : parseZipf(text);
  if (order !== null) return order;
  throw new InvalidArgumentError("Use uniform, sequential, zipf, or zipf:S with an exponent S up to 10 other than 1.");
}

function tool(text: string): Tool {
  if (text === "fio" || text === "plain" || text === "engine") return text;
  throw new InvalidArgumentError("Use fio, plain or engine, separated by commas.");
}

function format(text: string): Format {
  if (text === "normal" || text === "terse" || text === "json" || text === "json+") return text;
  throw new InvalidArgumentError("Use normal, terse, json or json+, separated by commas.");
}

function listOf<Item>(parse: (text: string) => Item): (text: string) => Item[] {
  return (text) => [...new Set(text.split(",").map(parse))];
}

function choice(flags: string, description: string, choices: readonly string[]): Option {
  return new Option(flags, description).choices(choices);
}

function withPlace(command: Command, dirHelp: string, defaultBytes: number): Command {
  return command
    .option("--dir <path>", `${dirHelp} (default: .)`, (path, before: string[] | undefined) => [
      ...(before ?? []),
      path,
    ])
    .addOption(
      new Option("--size <size>", "space to use, at most")
        .argParser(size(8 * MIB))
        .default(defaultBytes, formatSize(defaultBytes)),
    )
    .option("--destroy", "allow overwriting a block device, or a file with other data")
    .option("--seed <number>", "seed of the random choices", whole(0), 1)
    .option("--json", JSON_HELP);
}

function withWriter(command: Command, defaultData: string, defaultKeys: number): Command {
  return command
    .addOption(
      choice("--data <kind>", `write plain blocks, or records through the engine; by default ${defaultData}`, [
        "blocks",
        "records",
      ]),
    )
    .addOption(choice("--durability <how>", "device: the writer does not flush", ["flush", "device"]).default("flush"))
    .option("--keys <count>", "number of keys of the records", whole(1), defaultKeys);
}

function oneDir({ dir = [] }: { readonly dir?: readonly string[] }): string {
  return dir.length > 1 ? usage("--dir: a crash test takes one disk") : spelledOut(dir[0] ?? ".");
}

function givenTo(command: Command): readonly Option[] {
  return command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli");
}

/** `disk` parses the options that it knows even after the name of a subcommand. This passes them on. */
function passOptions(disk: Command, subcommand: Command): void {
  if (disk.getOptionValue("fioOptions") !== undefined) usage(`${subcommand.name()} takes no options of fio`);
  for (const option of givenTo(disk)) {
    if (!subcommand.options.some(({ long }) => long === option.long))
      usage(`--${option.name()} is no option of ${subcommand.name()}`);
    subcommand.setOptionValue(option.attributeName(), disk.getOptionValue(option.attributeName()));
  }
}

function addCrash(disk: Command): void {
  const command = disk
    .command("crash")
    .description(
      "crash a writer again and again, and check the data: with kill -9, and as root with simulated power cuts",
    )
    .option("--rounds <count>", "crashes of each mode", whole(1), 10)
    .addOption(choice("--mode <mode>", "only one kind of crash", ["kill", "power"]))
    .option("--fs <type>", "file system for the power cuts, or none (default: ext4)")
    .option("--mount-options <list>", "its options, as for mount -o")
    .addOption(choice("--defect <kind>", "let the simulated disk misbehave, to see the test fail", DEFECTS))
    .option("--junit <file>", "write the results as JUnit XML");
  withPlace(command, "directory or block device for the rounds of kill -9", 32 * MIB);
  withWriter(command, "both in turn", 2000).action(async (flags: Flags<CrashOptions>) => {
    requireLinux();
    const isSimulated = flags.mode === "power" || (flags.fs ?? flags.mountOptions ?? flags.defect) !== undefined;
    if (isSimulated && flags.dir !== undefined)
      process.stderr.write("plogdb: --dir is not tested: simulated power cuts use a disk in memory\n");
    const { crash } = await import("./crash/crash.ts");
    finish(await crash({ ...flags, dir: oneDir(flags), isDirNamed: flags.dir !== undefined }, makeOutput(flags)));
  });
  disk
    .command("listen <host:port>")
    .description("keep the log of another machine's power-cut test; without a password, so use a trusted network")
    .option("--state <file>", "the log", "verify.jsonl")
    .option("--json", JSON_HELP)
    .action(async (address: string, flags: Flags<{ readonly state: string }>) => {
      const { listen } = await import("./crash/remote-log.ts");
      finish(await listen(address, flags.state, makeOutput(flags)));
    });
}

function withMeasuring(disk: Command): void {
  disk
    .optionsGroup(GROUPS.workload)
    .addOption(
      choice("--preset <name>", "values of 120 B with 3.3 reads per write, or etcd's fdatasync check", [
        "memory-cloud",
        "etcd",
      ]),
    )
    .option("--value-size <size>", "size of a value (default: 120B, with --steady 2000B)", size(1, 16 * MIB))
    .option("--callers <count>", "operations at a time (default: 64)", whole(1, MAX_CALLERS))
    .option("--reads <percent>", "share of reads (default: 0)", percentage)
    .option("--distribution <name>", "uniform (default), sequential, zipf, or zipf:EXPONENT", distribution)
    .option(
      "--rate <count>",
      "fixed operations per second; latency counts from the time when each was due",
      whole(1, 10_000_000),
    )
    .option("--steady", "write all of --size, then measure a store that is 80 % full while merge runs")
    .option(
      "--merge-rates <sizes>",
      "merge's limits per second for --steady (default: 256MiB,1MiB,128KiB)",
      listOf(size(1024)),
    )
    .addOption(choice("--simulate <disk>", "run the engine on a simulated mechanical disk", ["hdd"]).conflicts("dir"))
    .optionsGroup(GROUPS.how)
    .option("--tools <list>", "some of fio, plain (system calls) and engine (default: all that apply)", listOf(tool))
    .option("--report <file.html>", "write one page with charts and the verdict")
    .option(
      "--output <file>",
      "write the results in fio's formats; by default JSON, but for jobs of fio text, unless the name ends with .json",
    )
    .addOption(
      new Option("--output-format <list>", "some of fio's formats: normal, terse, json, json+")
        .argParser(listOf(format))
        .conflicts("json"),
    )
    .addOption(
      new Option("--minimal", "the same as --output-format terse")
        .implies({ outputFormat: ["terse"] })
        .conflicts("json"),
    )
    .addOption(new Option("--append-terse", "add the terse format to the others").conflicts("json"))
    .addOption(choice("--terse-version <number>", "of that format (default: 3)", ["2", "3", "4", "5"]))
    .addOption(
      choice("--idle-prof <detail>", "add the idleness of the CPUs to fio's formats", ["system", "percpu"]).conflicts(
        "json",
      ),
    );
  disk
    .command("compare <A> <B>")
    .description(
      "say which differences between two runs exceed the noise; reads files of --report, --output and --json, and fio's JSON",
    )
    .option("--json", JSON_HELP)
    .action(async (a: string, b: string, flags: { readonly json?: boolean }) => {
      const { compare } = await import("./report/compare.ts");
      finish(compare(a, b, makeOutput(flags)));
    });
}

async function runDisk(
  jobFiles: readonly string[],
  flags: Flags<VerifyOptions & BenchDiskFlags> & { readonly verify?: string },
  disk: Command,
): Promise<void> {
  requireLinux();
  const [job] = jobFiles;
  const given = (...groups: string[]): string[] =>
    givenTo(disk).flatMap(({ long = "", helpGroupHeading = "" }) =>
      groups.includes(helpGroupHeading) || groups.includes(long) ? [long] : [],
    );
  if (flags.verify !== undefined) {
    const [other = job] = given(GROUPS.workload, GROUPS.how);
    if (other !== undefined) usage(`--verify does not go with ${other}`);
    const { verifyCheck, verifyWrite } = await import("./crash/verify.ts");
    finish(
      await (flags.verify === "write" ? verifyWrite : verifyCheck)({ ...flags, dir: oneDir(flags) }, makeOutput(flags)),
    );
    return;
  }
  const [other] = given(GROUPS.workload, "--seconds");
  if (job !== undefined && other !== undefined) usage(`the job file ${job} does not go with ${other}`);
  if (flags.fioOptions !== undefined && other !== undefined) usage(`the options of fio do not go with ${other}`);
  for (const flag of given(GROUPS.verify)) usage(`${flag} needs --verify`);
  const { benchDisk } = await import("./bench-disk.ts");
  finish(await benchDisk({ ...flags, isSizeNamed: given("--size").length > 0, jobFiles }, makeOutput(flags)));
}

export function addBench(program: Command): void {
  const disk = new CommandWithFioOptions("disk");
  program.command("bench").description("benchmarks for this machine").addCommand(disk);
  disk
    .description("measure a disk, or test that acknowledged data survive a crash")
    .argument(
      "[job-files...]",
      "fio job files to run in turn, or - for stdin; fio's options, such as --name and --section, work too",
    )
    .addHelpText("after", EXAMPLES)
    .hook("preSubcommand", passOptions);
  withPlace(disk, "a directory, or a block device (with --destroy); repeat it for several disks", 1024 * MIB).option(
    "--seconds <count>",
    "duration of each measurement (default: 5, with --steady 20), or of --verify write (default: until stopped)",
    whole(0),
  );
  withMeasuring(disk);
  disk
    .optionsGroup(GROUPS.verify)
    .addOption(
      choice(
        "--verify <step>",
        "write until the power fails and log what is acknowledged, or check the disk against that log",
        ["write", "check"],
      ),
    )
    .option(
      "--state <log>",
      "tcp://host:port of `listen`, a file, or - for stdout and stdin (default: verify.jsonl in --dir)",
    );
  withWriter(disk, "blocks with a log at tcp://, else records", 20_000);
  disk.optionsGroup("Options:").action(runDisk);
  addCrash(disk);
}
