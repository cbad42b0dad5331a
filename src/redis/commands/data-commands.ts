/** The commands that need nothing but keys. They run alike at the node, in a transaction and in the thread for scripts. */
import type { DataHandler } from "../plans/data-plan.ts";
import { BITMAP_COMMANDS } from "./bits/bitmaps.ts";
import { HYPERLOGLOG_COMMANDS } from "./bits/hyperloglog.ts";
import { LCS_COMMANDS } from "./bits/lcs.ts";
import type { CommandSpec } from "../plans/command-table.ts";
import { EXPIRY_COMMANDS } from "./expiry.ts";
import { GEO_COMMANDS } from "./geo/geo.ts";
import { KEY_COPY_COMMANDS } from "./key-copies.ts";
import { KEY_COMMANDS } from "./keys.ts";
import { STREAM_COMMANDS } from "./streams/index.ts";
import { STRING_COMMANDS } from "./strings.ts";
import { ALGEBRA_COMMANDS } from "./structures/algebra-commands.ts";
import { HASH_COMMANDS } from "./structures/hashes.ts";
import { LIST_COMMANDS } from "./structures/lists.ts";
import { OBJECT_COMMANDS } from "./structures/objects.ts";
import { SET_COMMANDS } from "./structures/sets.ts";
import { SORT_COMMANDS } from "./structures/sort.ts";
import { SORTED_RANGE_COMMANDS } from "./structures/sorted-ranges.ts";
import { SORTED_SET_COMMANDS } from "./structures/sorted-sets.ts";
import { DUMP_COMMANDS } from "./dump.ts";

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
