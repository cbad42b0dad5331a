/** All commands, by family. The dispatcher, COMMAND and docs/reference/commands.md use this list. */
import { CLIENT_COMMANDS } from "./clients.js";
import { CLUSTER_COMMANDS } from "./cluster.js";
import type { CommandSpec } from "../../redis/plans/command-table.js";
import { CONFIG_COMMANDS } from "./config.js";
import { CONNECTION_COMMANDS } from "./connection.js";
import { DATA_COMMANDS } from "../../redis/commands/data-commands.js";
import { DIAGNOSTIC_COMMANDS } from "./diagnostics.js";
import { INTROSPECTION_COMMANDS } from "./introspection.js";
import type { Handler } from "../calls/plan.js";
import { PLOG_COMMANDS } from "./plog.js";
import { PUBSUB_COMMANDS } from "./pubsub.js";
import { REPLICA_COMMANDS } from "./replica.js";
import { SENTINEL_COMMANDS } from "./sentinel.js";
import { SCAN_COMMANDS } from "./scan.js";
import { SCRIPTING_COMMANDS } from "./scripting.js";
import { TRANSACTION_COMMANDS } from "./transactions.js";
import { ACL_COMMANDS } from "./acl.js";
import { DURABILITY_COMMANDS } from "./durability.js";
import { FUNCTION_COMMANDS } from "./functions.js";

export const COMMANDS: readonly CommandSpec<Handler>[] = [
  ...CONNECTION_COMMANDS,
  ...CLIENT_COMMANDS,
  ...ACL_COMMANDS,
  ...TRANSACTION_COMMANDS,
  ...SCRIPTING_COMMANDS,
  ...FUNCTION_COMMANDS,
  ...DATA_COMMANDS,
  ...PLOG_COMMANDS,
  ...SCAN_COMMANDS,
  ...PUBSUB_COMMANDS,
  ...CLUSTER_COMMANDS,
  ...SENTINEL_COMMANDS,
  ...REPLICA_COMMANDS,
  ...CONFIG_COMMANDS,
  ...DURABILITY_COMMANDS,
  ...INTROSPECTION_COMMANDS,
  ...DIAGNOSTIC_COMMANDS,
];
