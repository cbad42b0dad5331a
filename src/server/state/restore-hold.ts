/**
 * Keeps clients away from the keys until a restore has ended. Applications reconnect to a new cluster by themselves, and
 * what they write first would be in the way of the backup's keys. The state belongs to the cluster, and outlasts restarts.
 */
import { z } from "zod";
import { RESTORE_CLIENT } from "../../backup/cluster/restore-calls.js";
import { assert } from "../../base/assert.js";
import type { ServerConfig } from "../../config/index.js";
import type { Command } from "../../redis/plans/command-table.js";
import { type SettingHost, SharedSetting } from "../../services/common/shared-setting.js";
import type { Client } from "./client.js";

export const HELD =
  "clients are kept out until `plogdb restore` has ended; `plogdb restore --end` lets them in without it";

const stateShape = z.object({ isHeld: z.boolean() });

export class RestoreHold {
  isHeld: boolean;
  readonly #clients: ReadonlySet<Client>;
  #setting: SharedSetting<z.infer<typeof stateShape>> | null = null;

  /** The configuration counts only until the cluster has stored a state. */
  constructor({ awaitRestore = false }: Pick<ServerConfig, "awaitRestore">, clients: ReadonlySet<Client>) {
    this.isHeld = awaitRestore;
    this.#clients = clients;
  }

  open(host: SettingHost): Promise<void> {
    this.#setting = new SharedSetting("restore", stateShape, host, ({ isHeld }) => this.#apply(isHeld));
    return this.#setting.open();
  }

  close(): void {
    this.#setting?.close();
  }

  /** Resolves with null or an error. */
  set(isHeld: boolean): Promise<string | null> {
    assert(this.#setting !== null, "only an open node keeps clients out");
    return this.#setting.update(() => ({ isHeld }));
  }

  /** Operators keep their commands, and all keep those that need no data. */
  refuses(command: Command, clientName: string): boolean {
    if (!this.isHeld || command.runsDuringRecovery || command.role === "admin") return false;
    return clientName !== RESTORE_CLIENT && !["connection", "cluster"].includes(command.spec.group);
  }

  #apply(isHeld: boolean): void {
    this.isHeld = isHeld;
    if (!isHeld) return;
    // Their commands were accepted earlier, and would take or change restored keys.
    for (const client of this.#clients) if (client.mayBlock || client.queuedCommands !== null) client.destroy();
  }
}
