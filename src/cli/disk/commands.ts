/** The commands and options of `plogdb bench disk`. What a command runs is imported when it is called. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { formatSize, parseSize } from "../../config/index.js";
import { finish } from "../exit.js";
import { makeOutput } from "../output.js";
import type { CrashOptions } from "./crash/crash.js";
import type { VerifyOptions } from "./crash/verify.js";
import { DEFECTS } from "./crash/volatile-disk.js";
import { usage } from "./target.js";

type Flags<Options> = Omit<Options, "dir"> & { readonly dir?: readonly string[]; readonly json?: boolean };

const MIB = 2 ** 20;
const JSON_HELP = "print JSON lines instead of text";

function whole(min: number, max = 999_999_999): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Use a whole number from ${min} to ${max}.`);
  };
}

function size(min: number, max = 2 ** 44): (text: string) => number {
  return (text) => {
    const parsed = parseSize(text);
    if (!parsed.ok) throw new InvalidArgumentError(`${parsed.problem}.`);
    if (parsed.value >= min && parsed.value <= max) return parsed.value;
    throw new InvalidArgumentError(`Use ${formatSize(min)} to ${formatSize(max)}.`);
  };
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
  return dir.length > 1 ? usage("--dir: a crash test takes one disk") : (dir[0] ?? ".");
}

function givenTo(command: Command): readonly Option[] {
  return command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli");
}

/** `disk` parses the options that it knows even after the name of a subcommand. This passes them on. */
function passOptions(disk: Command, subcommand: Command): void {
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
    const { crash } = await import("./crash/crash.js");
    finish(await crash({ ...flags, dir: oneDir(flags) }, makeOutput(flags)));
  });
  disk
    .command("listen <host:port>")
    .description("keep the log of another machine's power-cut test; without a password, so use a trusted network")
    .option("--state <file>", "the log", "verify.jsonl")
    .option("--json", JSON_HELP)
    .action(async (address: string, flags: Flags<{ readonly state: string }>) => {
      const { listen } = await import("./crash/remote-log.js");
      finish(await listen(address, flags.state, makeOutput(flags)));
    });
}

export function addBench(program: Command): void {
  const disk = program
    .command("bench")
    .description("benchmarks for this machine")
    .command("disk")
    .description("measure a disk, or test that acknowledged data survive a crash")
    .hook("preSubcommand", passOptions);
  withPlace(disk, "a directory, or a block device (with --destroy)", 1024 * MIB).option(
    "--seconds <count>",
    "duration of each measurement (default: 5), or of --verify write (default: until stopped)",
    whole(0),
  );
  disk
    .optionsGroup("Power-cut test:")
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
  disk.action(async (flags: Flags<VerifyOptions> & { readonly verify?: string }) => {
    if (flags.verify === undefined) {
      const { benchDisk } = await import("./bench-disk.js");
      finish(await benchDisk({ ...flags, dir: oneDir(flags) }, makeOutput(flags)));
      return;
    }
    const { verifyCheck, verifyWrite } = await import("./crash/verify.js");
    finish(
      await (flags.verify === "write" ? verifyWrite : verifyCheck)({ ...flags, dir: oneDir(flags) }, makeOutput(flags)),
    );
  });
  addCrash(disk);
}
