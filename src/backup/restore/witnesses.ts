/**
 * A backup from before 0.10.0 does not name its cluster uniquely. But stamps only rise, also those of deleted keys (F17). So the
 * saved cluster still has at least the saved version of each key, and another one hardly has that for the highest ones.
 */
import { databaseKey } from "../../base/key.ts";
import type { KeyValue } from "../../codec/key-value.ts";
import { readKey } from "../cluster/key-copies.ts";
import type { KeyAccess } from "./key-writer.ts";

const WITNESSES = 256;

type Witness = Pick<KeyValue, "database" | "key" | "version">;

export class Witnesses {
  readonly #all: Witness[] = [];
  /** Keys up to this version are no longer among the highest. */
  #least = 0;

  get highest(): number {
    return Math.max(0, ...this.#all.map(({ version }) => version));
  }

  add({ database, key, version }: Witness): void {
    if (version <= this.#least || this.#all.push({ database, key, version }) < 2 * WITNESSES) return;
    this.#all.sort((a, b) => b.version - a.version).length = WITNESSES;
    this.#least = this.#all.at(-1)?.version ?? 0;
  }

  async agreeWith(cluster: KeyAccess): Promise<boolean> {
    const agrees = async (one: Witness): Promise<boolean> =>
      (await readKey((request) => cluster.ask(one, request), databaseKey(one.database, one.key))).version >=
      one.version;
    return (await Promise.all(this.#all.map(agrees))).every(Boolean);
  }
}
