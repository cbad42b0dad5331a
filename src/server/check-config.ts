/** What a start would refuse beyond the schema of the configuration, found without opening anything. */
import type { ServerConfig } from "../config/index.ts";
import { CommandTable } from "../redis/plans/command-table.ts";
import { secretsOf } from "../services/common/tls.ts";
import { checkFiles } from "../services/monitoring/certificates.ts";
import { COMMANDS } from "./commands/commands.ts";
import { configuredRules } from "./state/access/configured-rules.ts";

/** Checks the certificates, the file of the secret, and the rules of users. Throws an OpenError. */
export function checkConfig(config: ServerConfig): void {
  checkFiles(config);
  secretsOf(config);
  const commands = new CommandTable(COMMANDS);
  for (const user of config.users) configuredRules(user, commands);
}
