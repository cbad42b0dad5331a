/** The commands that need nothing but keys. They run alike at the node, in a transaction and in the thread for scripts. */
import type { DataHandler } from "../plans/data-plan.js";
import { BITMAP_COMMANDS } from "./bits/bitmaps.js";
import { HYPERLOGLOG_COMMANDS } from "./bits/hyperloglog.js";
import { LCS_COMMANDS } from "./bits/lcs.js";
import type { CommandSpec } from "../plans/command-table.js";
import { EXPIRY_COMMANDS } from "./expiry.js";
import { GEO_COMMANDS } from "./geo/geo.js";
import { KEY_COPY_COMMANDS } from "./key-copies.js";
import { KEY_COMMANDS } from "./keys.js";
import { STREAM_COMMANDS } from "./streams/index.js";
import { STRING_COMMANDS } from "./strings.js";
import { ALGEBRA_COMMANDS } from "./structures/algebra-commands.js";
import { HASH_COMMANDS } from "./structures/hashes.js";
import { LIST_COMMANDS } from "./structures/lists.js";
import { OBJECT_COMMANDS } from "./structures/objects.js";
import { SET_COMMANDS } from "./structures/sets.js";
import { SORT_COMMANDS } from "./structures/sort.js";
import { SORTED_RANGE_COMMANDS } from "./structures/sorted-ranges.js";
import { SORTED_SET_COMMANDS } from "./structures/sorted-sets.js";
import { DUMP_COMMANDS } from "./dump.js";

export const DATA_COMMANDS: readonly CommandSpec<DataHandler>[] = [
  ...KEY_COMMANDS,
  ...KEY_COPY_COMMANDS,
  ...DUMP_COMMANDS,
  ...STREAM_COMMANDS,
  ...STRING_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...HASH_COMMANDS,
  ...LIST_COMMANDS,
  ...SET_COMMANDS,
  ...SORTED_SET_COMMANDS,
  ...SORTED_RANGE_COMMANDS,
  ...ALGEBRA_COMMANDS,
  ...SORT_COMMANDS,
  ...OBJECT_COMMANDS,
  ...BITMAP_COMMANDS,
  ...LCS_COMMANDS,
  ...HYPERLOGLOG_COMMANDS,
  ...GEO_COMMANDS,
];
