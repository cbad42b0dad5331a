/** What a start would refuse beyond the schema of the configuration, found without opening anything. */
import type { ServerConfig } from "../config/index.js";
import { CommandTable } from "../redis/plans/command-table.js";
import { checkFiles } from "../services/monitoring/certificates.js";
import { COMMANDS } from "./commands/commands.js";
import { configuredRules } from "./state/access/configured-rules.js";

/** Checks the certificates and the rules of users. Throws an OpenError. */
export function checkConfig(config: ServerConfig): void {
  checkFiles(config);
  const commands = new CommandTable(COMMANDS);
  for (const user of config.users) configuredRules(user, commands);
}
