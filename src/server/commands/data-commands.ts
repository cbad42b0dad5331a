/** The commands that need nothing but keys. They run alike at the node, in a transaction and in the thread for scripts. */
import type { CommandSpec } from "./command-table.js";
import { EXPIRY_COMMANDS } from "./expiry.js";
import { KEY_COMMANDS } from "./keys.js";
import type { Handler } from "./plan.js";
import { STRING_COMMANDS } from "./strings.js";

export const DATA_COMMANDS: readonly CommandSpec<Handler>[] = [
  // by family
  ...KEY_COMMANDS,
  ...STRING_COMMANDS,
  ...EXPIRY_COMMANDS,
];
