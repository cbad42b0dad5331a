/**
 * The commands that a restore keeps out (services/backup/restore-hold.ts). Applications reconnect to a new cluster by
 * themselves, so the configuration can keep them out before its restore has begun.
 */
import { IMPORT_CLIENT, RESTORE_CLIENT, type StoredSelection } from "../../backup/cluster/restore-calls.ts";
import { clientBytes, databaseOf } from "../../base/key.ts";
import type { ServerConfig } from "../../config/index.ts";
import { mayUse, mayUseKeys, namesHeldKey } from "../../redis/access/held-keys.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import { KeyHold } from "../../services/backup/restore-hold.ts";
import type { Client } from "./client.ts";

export { HELD } from "../../redis/access/held-keys.ts";

export class RestoreHold extends KeyHold {
  constructor(config: Pick<ServerConfig, "awaitRestore" | "timeouts">, clients: Iterable<Client>) {
    super(config.awaitRestore, config.timeouts.requestMs);
    // Their commands were accepted earlier, and would take or change restored keys.
    this.onChange = () => {
      for (const client of this.keys === null ? [] : clients) if (this.#isInTheWay(client)) client.destroy();
    };
  }

  #isInTheWay({ name, awaitedKeys, queued }: Client): boolean {
    return (
      awaitedKeys.some((key) => this.keys?.has({ database: databaseOf(key), key: clientBytes(key) })) ||
      queued.some(({ command, args, database }) => this.#holds(command, args, name, database))
    );
  }

  /** Null unless the command can use keys, and the node does not know whether a restore has begun. */
  doubtAbout(command: Command, clientName: string): "asking" | "cut off" | null {
    if (this.isConfirmed || !isConcerned(command, clientName) || !mayUseKeys(command.rule)) return null;
    return this.isAsking ? "asking" : this.isUnconfirmed ? "cut off" : null;
  }

  /** `database` is null if it is not certain. */
  refuses(command: Command, args: Arguments, clientName: string, database: number | null): boolean {
    if (this.importing !== undefined && clientName !== IMPORT_CLIENT && mayWrite(command)) this.onOtherWrite();
    return this.#holds(command, args, clientName, database);
  }

  /** The keys that a script of this client must not use, besides those that it names. */
  keysHeldFrom(clientName: string): StoredSelection | undefined {
    return clientName === RESTORE_CLIENT ? undefined : this.keys?.stored;
  }

  #holds(command: Command, args: Arguments, clientName: string, database: number | null): boolean {
    const held = this.keys;
    if ((held === null && !this.isHeld) || !isConcerned(command, clientName)) return false;
    if (held === null || held.isAll) return true;
    if (command.spec.group !== "scripting") return mayUse(held, command.rule, args, database);
    return (database === null || held.hasDatabase(database)) && namesHeldKey(held, command.rule, args);
  }
}

/** Operators keep their commands, and all keep those that need no data. */
function isConcerned({ runsDuringRecovery, role, spec }: Command, clientName: string): boolean {
  if (runsDuringRecovery || role === "admin" || clientName === RESTORE_CLIENT) return false;
  return spec.group !== "connection" && spec.group !== "cluster";
}

function mayWrite({ spec: { flags, group, name } }: Command): boolean {
  return flags.includes("write") || (group === "scripting" && /^(eval|evalsha|fcall)$/.test(name));
}
