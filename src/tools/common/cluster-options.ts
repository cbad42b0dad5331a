/** The options of all commands that ask the nodes of a running cluster. */
import { type Command, Option } from "commander";
import type { AdminOptions } from "./access.ts";

export interface ClusterFlags extends AdminOptions {
  readonly json?: boolean;
}

export function withClusterOptions(command: Command): Command {
  return withLogin(
    command
      .option("--config <file>", "configuration file of any node", "data/n1/plogdb.yaml")
      .addOption(
        new Option(
          "--peers <addresses>",
          "for nodes inside programs: some of their addresses, such as 10.0.0.1:7101,10.0.0.2:7101",
        ).conflicts("config"),
      )
      .option("--cluster <name>", "with --peers: the name of the cluster")
      .option("--secret-file <file>", "with --peers: file with the secret of the cluster (default: PLOGDB_SECRET)")
      .option("--peer-ca <file>", "with --peers: the authority of nodes with certificates; needs --client-cert"),
  );
}

export function withLogin(command: Command): Command {
  return command
    .option("--json", "print JSON lines instead of text")
    .option("--user <name>", "user name for authentication (default: default)")
    .option("--password-file <file>", "file with the password of that user")
    .option("--client-cert <file>", "certificate for nodes that ask for one (default: that of the configured node)")
    .option("--client-key <file>", "private key of that certificate (default: in the same file)");
}
