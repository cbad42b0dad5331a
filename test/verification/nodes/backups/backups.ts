/**
 * Backups as an operation of a workload. They run the code of `node.backup` at the client's node, over the simulated network
 * and on virtual time (realm.ts). Every node needs a SimulatedServer, which answers them.
 *
 *   const backups = new Backups(world);               once in a run
 *   backups.take(client, serverOfItsNode);            in `next`; it calls `client.done`
 *   for (const one of backups.taken) ...              in `check`; history.ts judges appends and flushes
 *
 * Half of them build on the one before. A backup may fail for lack of nodes or time, unless the run is healthy.
 */
import { join, resolve } from "node:path";
import type * as Directory from "../../../../src/backup/directory.ts";
import { assert } from "../../../../src/base/assert.ts";
import { DATABASES } from "../../../../src/base/key.ts";
import { PlogError } from "../../../../src/base/plog-error.ts";
import { type KeyValue, readKeyValues } from "../../../../src/codec/key-value.ts";
import type { SimulatedServer } from "../connections/server.ts";
import type { Span } from "../lists/history.ts";
import type { Client, World } from "../profile.ts";
import { realm } from "./realm.ts";

export interface TakenBackup extends Span {
  /** By database and name, what a restore would write. The value of a structure is its last part. */
  readonly databases: readonly ReadonlyMap<string, KeyValue>[];
}

const EXCUSES: readonly string[] = ["NOQUORUM", "BUSY", "LOADING"];
/** Further backups would only cost time. */
const MOST_RUNNING = 2;

export class Backups {
  /** The complete ones. */
  readonly taken: TakenBackup[] = [];
  readonly #world: World;
  #latest: string | undefined;
  #begun = 0;
  #running = 0;

  constructor(world: World) {
    this.#world = world;
    realm.files.clear();
  }

  take(client: Client, { backups }: SimulatedServer): void {
    if (backups === null || this.#running === MOST_RUNNING) return client.done(false);
    const world = this.#world;
    const directory = resolve(`/backups/${++this.#begun}`);
    const since = world.random.chance(0.5) ? this.#latest : undefined;
    const startUs = world.nowUs();
    const end = (outcome: string, hasSucceeded: boolean): void => {
      world.log(`${client.nodeId}: the backup that began at ${startUs} us ${outcome}`);
      this.#running--;
      client.done(hasSucceeded);
    };
    const done = ({ keys, unreadable }: { keys: number; unreadable: number }): void => {
      // Such a backup says that it is incomplete.
      if (unreadable > 0) return end(`lacks ${unreadable} damaged keys`, false);
      const databases = this.#read(directory);
      const found = databases.reduce((sum, { size }) => sum + size, 0);
      if (found !== keys) world.report("backups", `a backup reports ${keys} keys, and has ${found}`);
      this.taken.push({ startUs, endUs: world.nowUs(), databases });
      this.#latest = directory;
      world.count(since === undefined ? "backup" : "incremental backup");
      end(`has ${keys} keys`, true);
    };
    const fail = (error: unknown): void => {
      const isExcused = error instanceof PlogError && EXCUSES.includes(error.code) && world.plan.isHealthy !== true;
      if (!isExcused)
        world.report("backups", `a backup fails: ${error instanceof Error ? error.stack : String(error)}`);
      world.count("failed backup");
      end(`fails: ${String(error)}`, false);
    };
    this.#running++;
    client.onLost(() => this.#running--);
    backups.backUp(directory, { since }, done, fail);
  }

  /** Follows docs/internals/backup-format.md. */
  #read(directory: string): Map<string, KeyValue>[] {
    const { manifest, table } = (realm.load("backup/directory.ts") as typeof Directory).openBackup(directory);
    const itemsOf = (name: string): readonly KeyValue[] => {
      const items = readKeyValues(realm.files.read(join(directory, name)));
      assert(items !== null, "a data file consists of items");
      return items;
    };
    const saved = manifest.files.flatMap(({ name, group }, at) =>
      itemsOf(name).filter(({ bucket }) => table.files[table.at(group, bucket)] === at + 1),
    );
    const corrected = manifest.corrections === undefined ? [] : itemsOf(manifest.corrections.name);
    if (corrected.length > 0) this.#world.count("corrected backup");
    const databases = Array.from({ length: DATABASES }, () => new Map<string, KeyValue>());
    for (const item of [...saved, ...corrected]) {
      if (item.kind === "absent") databases[item.database]?.delete(item.key);
      else databases[item.database]?.set(item.key, item);
    }
    return databases;
  }
}
