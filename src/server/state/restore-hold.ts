/**
 * The commands that a restore keeps out (services/backup/restore-hold.ts). Applications reconnect to a new cluster by
 * themselves, so the configuration can keep them out before its restore has begun.
 */
import { IMPORT_CLIENT, RESTORE_CLIENT } from "../../backup/cluster/restore-calls.ts";
import type { Selection } from "../../backup/restore/selection.ts";
import type { ServerConfig } from "../../config/index.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import { indexesOf } from "../../redis/plans/key-places.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { KeyHold } from "../../services/backup/restore-hold.ts";
import type { Client } from "./client.ts";

export const HELD =
  "clients are kept out until `plogdb restore` has ended; `plogdb restore --end` lets them in without it";

/** They can use keys that they do not name. */
const LISTS: readonly string[] = ["listed", "database", "databases", "unstated"];
/** They can use the same names in another database. */
const CROSS_DATABASES: readonly string[] = ["move", "copy"];

export class RestoreHold extends KeyHold {
  constructor({ awaitRestore = false }: Pick<ServerConfig, "awaitRestore">, clients: Iterable<Client>) {
    super(awaitRestore);
    // Their commands were accepted earlier, and would take or change restored keys.
    this.onChange = () => {
      for (const client of this.keys === null ? [] : clients)
        if (client.mayBlock || client.queuedCommands !== null) client.destroy();
    };
  }

  /** Operators keep their commands, and all keep those that need no data. `database` is null if it is not certain. */
  refuses(command: Command, args: Arguments, clientName: string, database: number | null): boolean {
    if (this.importing !== undefined && clientName !== IMPORT_CLIENT && mayWrite(command)) this.onOtherWrite();
    if (this.keys === null && !this.isHeld) return false;
    if (command.runsDuringRecovery || command.role === "admin") return false;
    if (clientName === RESTORE_CLIENT || ["connection", "cluster"].includes(command.spec.group)) return false;
    return this.keys === null || this.keys.isAll || mayUse(this.keys, command, args, database);
  }
}

function mayWrite({ spec: { flags, group, name } }: Command): boolean {
  return flags.includes("write") || (group === "scripting" && /^(eval|evalsha|fcall)$/.test(name));
}

function mayUse(held: Selection, { rule, spec }: Command, args: Arguments, database: number | null): boolean {
  if (spec.group === "scripting" || rule.reach === "databases") return true;
  if (database !== null && !held.hasDatabase(database) && !CROSS_DATABASES.includes(rule.name)) return false;
  if (LISTS.includes(rule.reach) || rule.name.startsWith("sort")) return true;
  return rule.keys.some((places) => indexesOf(places, args, 0).some((at) => held.hasName(args.latin1(at))));
}
