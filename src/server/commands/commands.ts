/** All commands, by family. The dispatcher, COMMAND and docs/reference/commands.md use this list. */
import { CLIENT_COMMANDS } from "./clients.ts";
import { CLUSTER_COMMANDS } from "./cluster.ts";
import type { CommandSpec } from "../../redis/plans/command-table.ts";
import { CONFIG_COMMANDS } from "./config.ts";
import { CONNECTION_COMMANDS } from "./connection.ts";
import { DATA_COMMANDS } from "../../redis/commands/data-commands.ts";
import { DIAGNOSTIC_COMMANDS } from "./diagnostics.ts";
import { INTROSPECTION_COMMANDS } from "./introspection.ts";
import type { Handler } from "../calls/plan.ts";
import { PLOG_COMMANDS } from "./plog.ts";
import { PUBSUB_COMMANDS } from "./pubsub.ts";
import { REPLICA_COMMANDS } from "./replica.ts";
import { SENTINEL_COMMANDS } from "./sentinel.ts";
import { SCAN_COMMANDS } from "./scan.ts";
import { SCRIPTING_COMMANDS } from "./scripting.ts";
import { TRANSACTION_COMMANDS } from "./transactions.ts";
import { ACL_COMMANDS } from "./acl.ts";
import { DURABILITY_COMMANDS } from "./durability.ts";
import { FUNCTION_COMMANDS } from "./functions.ts";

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
