/**
 * The plogdb command: its subcommands, their options, and the exit code. What a subcommand runs is imported when it is
 * called, so that a short command starts quickly.
 */
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { type FlagValues, SETTINGS } from "../config/index.ts";
import { addBackup } from "../tools/transfer/backup/commands.ts";
import { addBench } from "../tools/disk/commands.ts";
import { type ClusterFlags, withClusterOptions, withLogin } from "../tools/common/cluster-options.ts";
import { errorCodeOf, EXIT, type ExitCode, exitCodeOf, finish } from "../tools/common/exit.ts";
import { COMPLETION_HELP, completionScript } from "../tools/common/completion.ts";
import type { DoctorOptions } from "./doctor/doctor.ts";
import { jsonLine, makeOutput, visible } from "../tools/common/output.ts";
import type { CertificateOptions } from "./admin/certificates.ts";
import { addRedis } from "../tools/transfer/redis/commands.ts";
import { ignoreDebugSignal } from "../tools/common/stop-signal.ts";
import { withoutPasswords } from "../tools/common/secrets.ts";
import { PLOGDB_VERSION } from "../services/common/version.ts";
import { requireLinux } from "../storage/native/addon-file.ts";

const EXIT_CODES_HELP =
  "\nExit codes: 0 ok, 1 failed, 2 usage or configuration, 3 data refused (locked, foreign, damaged), 4 I/O";

interface ClusterUpFlags {
  readonly nodes: number;
  readonly workers?: number;
  readonly dir: string;
  readonly basePort: number;
  readonly size?: string;
  readonly json?: boolean;
}

interface CertificateFlags extends CertificateOptions {
  readonly json?: boolean;
}

interface ServerFlags extends FlagValues {
  readonly config: string;
  readonly stopWithStdin?: boolean;
  readonly asWorker?: string;
  readonly check?: boolean;
}

function wholeNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError("Use a whole number.");
  return Number(text);
}

function addServer(program: Command): void {
  const server = program
    .command("server")
    .description("run one node; PLOGDB_* variables override the configuration file, and options override both")
    .requiredOption("--config <file>", "configuration file (YAML)")
    .option("--stop-with-stdin", "stop when stdin ends, so that the node ends with its parent process")
    .addOption(new Option("--as-worker <id>", "run one worker of the machine").hideHelp())
    .option("--check", "only check the configuration, its certificates and its disks")
    .option("--json", "print errors as JSON lines");
  for (const one of SETTINGS) server.option(one.flag, `${one.description} (${one.variable})`);
  server.action(async (flags: ServerFlags) => {
    if (flags.check !== true) requireLinux();
    const { checkServer, runServer } = await import("./server-command.ts");
    if (flags.check === true) finish(checkServer(flags.config, flags));
    else finish(await runServer({ ...flags, stopWithStdin: flags.stopWithStdin === true, flags }));
  });
}

function addCluster(program: Command): void {
  const cluster = program.command("cluster").description("start a cluster on this machine, or manage a running one");
  addClusterAdmin(program, cluster);
  addMoves(cluster);
  cluster
    .command("up")
    .description("start a cluster on this machine, one process per node; Ctrl-C stops it")
    .option("--nodes <count>", "number of nodes: 1, 3, 5, 7, or a multiple of three from 6 on", wholeNumber, 3)
    .option("--workers <count>", "processes for each node, to use more cores (default: 1, or as before)", wholeNumber)
    .option("--dir <directory>", "directory for configuration, data and logs", "data")
    .option("--base-port <port>", "first port P: clients use P+1.., peers P+101.., HTTP P+201..", wholeNumber, 7000)
    .option("--size <size>", "size up to which each node's volume may grow (default: 4GiB, or less on a small disk)")
    .option("--json", "print JSON lines instead of text")
    .action(async (flags: ClusterUpFlags) => {
      requireLinux();
      const { clusterUp } = await import("./local/cluster-up.ts");
      const { nodes, workers, dir, basePort, size } = flags;
      finish(await clusterUp({ nodes, workers, dir, basePort, size }, makeOutput(flags)));
    });
}

const adminCommands = async () => import("./admin/cluster-admin.ts");

type NodeCommand = (admin: Awaited<ReturnType<typeof adminCommands>>, id: string) => Promise<ExitCode>;

async function onMachine(flags: ClusterFlags, name: string, run: NodeCommand): Promise<void> {
  const admin = await adminCommands();
  finish(await admin.forWorkers(flags, name, (id) => run(admin, id)));
}

/** A command that asks the nodes of a running cluster. */
function asking(command: Command, description: string): Command {
  return withClusterOptions(command.description(description));
}

function addClusterAdmin(program: Command, cluster: Command): void {
  asking(cluster.command("status"), "show the state of every node: votes, missing updates, verification, scrub").action(
    async (flags: ClusterFlags) => finish(await (await adminCommands()).clusterStatus(flags, makeOutput(flags))),
  );
  asking(cluster.command("load"), "show the requests and bytes of each user, and the busiest prefixes").action(
    async (flags: ClusterFlags) =>
      finish(await (await import("../tools/load/cluster-load.ts")).clusterLoad(flags, makeOutput(flags))),
  );
  asking(cluster.command("wait"), "wait until all nodes vote, are up to date and have loaded their values")
    .option("--timeout <seconds>", "give up after this time", "3600")
    .action(async (flags: ClusterFlags & { timeout: string }) =>
      finish(await (await import("./admin/cluster-wait.ts")).clusterWait(flags, makeOutput(flags))),
    );
  asking(cluster.command("restart"), "restart one node after the other, each when the cluster can spare it")
    .option("--with <command>", "restarts $RESTART_NODE at $RESTART_HOST; default: the node ends, for its supervisor")
    .option("--timeout <seconds>", "give up if a step takes longer", "3600")
    .action(async (flags: ClusterFlags & { timeout: string; with?: string }) =>
      finish(await (await import("./admin/cluster-restart.ts")).clusterRestart(flags, makeOutput(flags))),
    );
  asking(
    cluster.command("drain <node> <on|off>"),
    "move work away from a node before you stop it (on), or back (off)",
  ).action(async (node: string, word: string, flags: ClusterFlags) =>
    onMachine(flags, node, (admin, id) => admin.clusterDrain(flags, id, word, makeOutput(flags))),
  );
  asking(cluster.command("learner <node> <on|off>"), "stop a node from voting (on), or let it vote again (off)").action(
    async (node: string, word: string, flags: ClusterFlags) =>
      onMachine(flags, node, (admin, id) => admin.clusterLearner(flags, id, word, makeOutput(flags))),
  );
  asking(
    cluster.command("accept-loss <node>"),
    "give up data that this node and another one have both lost; acknowledged writes can be lost",
  ).action(async (node: string, flags: ClusterFlags) =>
    onMachine(flags, node, (admin, id) => admin.clusterAcceptLoss(flags, id, makeOutput(flags))),
  );
  const replace = cluster
    .command("replace <node> [new-node]")
    .description(
      "let a new node take the place of another one while clients continue; without a new node: start the node on an empty " +
        "disk in place of its old one, in this process. Its old data are deleted if the new ones need their space",
    )
    .requiredOption("--config <file>", "configuration file of any node; without a new node, that of <node>")
    .option("--wait", "with a new node: return when it votes for every key");
  withLogin(replace).action(async (node: string, by: string | undefined, flags: MoveFlags) => {
    if (by === undefined) requireLinux();
    const output = makeOutput(flags);
    if (by === undefined) finish(await (await import("./admin/replace-disks.ts")).replaceDisks(flags, node, output));
    else finish(await (await import("./admin/replace-machine.ts")).replaceMachine(flags, node, by, output));
  });
  asking(program.command("verify"), "compare the data of all nodes")
    .requiredOption("--now", "run a full comparison on every node now; the nodes also repeat it by themselves")
    .action(async (flags: ClusterFlags) => finish(await (await adminCommands()).verifyNow(flags, makeOutput(flags))));
}

interface MoveFlags extends ClusterFlags {
  readonly wait?: boolean;
  readonly anyway?: boolean;
  readonly by?: string;
  readonly overlapping?: boolean;
}

const moveCommands = async () => import("./admin/move-slots.ts");

/** The commands that decide which nodes hold the keys. */
function addMoves(cluster: Command): void {
  const moving = (command: Command, description: string): Command =>
    asking(command.option("--wait", "return when the slots have moved"), description);
  moving(cluster.command("add <nodes...>"), "give running nodes without keys a share of them").action(
    async (nodes: string[], flags: MoveFlags) =>
      finish(await (await moveCommands()).addNodes(flags, nodes, makeOutput(flags))),
  );
  const anyway = "also if the others have little space, or would hold the keys less evenly";
  moving(cluster.command("remove <nodes...>"), "move all keys away from nodes, so that you can stop them")
    .option("--anyway", anyway)
    .action(async (nodes: string[], flags: MoveFlags) =>
      finish(await (await moveCommands()).removeNodes(flags, nodes, makeOutput(flags))),
    );
  moving(cluster.command("replicas <3|5>"), "change the number of copies of each key")
    .option("--anyway", anyway)
    .action(async (copies: string, flags: MoveFlags) =>
      finish(await (await moveCommands()).changeCopies(flags, copies, makeOutput(flags))),
    );
  moving(
    cluster.command("move <slots> <nodes>"),
    "keep slots (0-1023) at certain nodes (n1,n2,n3) until the next rebalance",
  ).action(async (slots: string, nodes: string, flags: MoveFlags) =>
    finish(await (await moveCommands()).moveSlots(flags, slots, nodes, makeOutput(flags))),
  );
  moving(cluster.command("rebalance"), "form as few groups of nodes as possible, with equal shares of the slots")
    .option("--overlapping", "keep each node in about four groups")
    .option("--by <slots|bytes>", "what is to be equal", "slots")
    .action(async (flags: MoveFlags) => finish(await (await moveCommands()).rebalance(flags, makeOutput(flags))));
  asking(cluster.command("moves <pause|resume>"), "stop moving slots (pause), or continue (resume)").action(
    async (word: string, flags: ClusterFlags) =>
      finish(await (await moveCommands()).switchMoves(flags, word, makeOutput(flags))),
  );
}

function buildProgram(): Command {
  const program = new Command("plogdb")
    .description("A strongly consistent key-value store: lease-free Paxos, one log per key")
    .version(PLOGDB_VERSION, "--version")
    .addHelpText("after", EXIT_CODES_HELP)
    .exitOverride()
    .configureOutput({ outputError: printUnlessJson });
  addServer(program);
  addCluster(program);
  addBench(program);
  addBackup(program);
  addRedis(program);
  withLogin(program.command("doctor"))
    .description("check this machine, its disk, a configuration and its node, and say what to change")
    .option("--config <file>", "configuration file of the node that will run here")
    .option("--dir <directory>", "without a configuration: directory for data", ".")
    .action(async (flags: DoctorOptions & { readonly json?: boolean }) => {
      requireLinux();
      const { doctor } = await import("./doctor/doctor.ts");
      finish(await doctor(flags, makeOutput(flags)));
    });
  program
    .command("completion <shell>")
    .description("print the completion script for bash, zsh or fish; --help shows how to load it")
    .addHelpText("after", COMPLETION_HELP)
    .action((shell: string) => {
      process.stdout.write(completionScript(program, shell));
    });
  program
    .command("certificates")
    .description("make TLS certificates for all nodes of a configuration, and one for clients; needs openssl")
    .requiredOption("--config <file>", "configuration file of any node")
    .requiredOption("--to <directory>", "directory for the files; certificates that are there stay")
    .option("--days <count>", "validity of the certificates", wholeNumber, 365)
    .option("--json", "print JSON lines instead of text")
    .action(async (flags: CertificateFlags) => {
      const { makeCertificates } = await import("./admin/certificates.ts");
      finish(makeCertificates(flags, makeOutput(flags)));
    });
  program
    .command("erase <device>")
    .description("prepare a block device with other data for a new volume; faster than overwriting all of it")
    .option("--destroy", "confirm that its data are lost")
    .option("--json", "print JSON lines instead of text")
    .action(async (device: string, flags: { readonly destroy?: boolean; readonly json?: boolean }) => {
      requireLinux();
      const { erase } = await import("../tools/disk/erase.ts");
      finish(await erase(device, flags, makeOutput(flags)));
    });
  program
    .command("hash-password")
    .description("read a password from stdin and print its hash for a configuration file")
    .action(async () => {
      const { hashFromStdin } = await import("./admin/hash-password.ts");
      finish(await hashFromStdin());
    });
  for (const command of program.commands) inherit(program, command);
  return program;
}

/** Subcommands do not inherit settings that the program got after their creation. */
function inherit(parent: Command, command: Command): void {
  command.copyInheritedSettings(parent);
  for (const child of command.commands) inherit(command, child);
}

/** Prints a usage error and its hints on one line. In JSON mode, reportError prints the error instead. */
function printUnlessJson(text: string, write: (text: string) => void): void {
  if (!json) write(`${shown(text).trimEnd().replaceAll("\n", " ")} (--help lists commands and options)\n`);
}

/** Needed before the options are parsed: parsing errors are JSON, too. */
const json = process.argv.includes("--json");

function shown(message: string): string {
  return withoutPasswords(message, process.argv.slice(2));
}

function reportError(error: unknown): ExitCode {
  if (error instanceof CommanderError) {
    const code = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
    if (json && code !== EXIT.ok) printJsonError("USAGE", code, shown(error.message));
    return code;
  }
  const code = exitCodeOf(error);
  const message = shown(error instanceof Error ? error.message : String(error));
  if (json) printJsonError(errorCodeOf(error), code, message);
  else process.stderr.write(`plogdb: ${message.split("\n").map(visible).join("\n")}\n`);
  return code;
}

function printJsonError(code: string, exitCode: ExitCode, message: string): void {
  process.stdout.write(`${jsonLine({ event: "error", code, exitCode, message })}\n`);
}

ignoreDebugSignal();
try {
  await buildProgram().parseAsync(process.argv);
} catch (error) {
  finish(reportError(error));
}
// Handles that a library keeps open must not keep a finished command alive.
process.stdout.write("", () => process.exit());
