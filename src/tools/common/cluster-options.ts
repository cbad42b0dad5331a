/** The options of all commands that ask the nodes of a running cluster. */
import type { Command } from "commander";
import type { AdminOptions } from "./access.js";

export interface ClusterFlags extends AdminOptions {
  readonly json?: boolean;
}

export function withClusterOptions(command: Command): Command {
  return withLogin(command.option("--config <file>", "configuration file of any node", "data/n1/plogdb.yaml"));
}

export function withLogin(command: Command): Command {
  return command
    .option("--json", "print JSON lines instead of text")
    .option("--user <name>", "user name for authentication (default: default)")
    .option("--password-file <file>", "file with the password of that user")
    .option("--client-cert <file>", "certificate for nodes that ask for one (default: that of the configured node)")
    .option("--client-key <file>", "private key of that certificate (default: in the same file)");
}
