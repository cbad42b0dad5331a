/** The lineage of the cluster, by which clients tell it from others of its name. A note keeps it for starts without a majority. */
import type { NodeNotes } from "../../node/node-notes.ts";
import type { Keys } from "../../values/keys.ts";
import { ensureLineage } from "./lineage.ts";

const NOTE = "lineage";

export class KeptLineage {
  /** Null: the node has not learned it yet. */
  name: string | null = null;
  readonly #service: Keys;
  readonly #notes: Pick<NodeNotes, "read" | "save"> | undefined;
  #learning: Promise<void> | null = null;

  constructor(service: Keys, notes: Pick<NodeNotes, "read" | "save"> | undefined) {
    this.#service = service;
    this.#notes = notes;
    notes?.read(NOTE, (note) => (this.name ??= note && Buffer.from(note).toString()));
  }

  /** Asks the cluster, unless that has succeeded since the start. Resolves also after a failure. */
  learn(): Promise<void> {
    return (this.#learning ??= this.#ask());
  }

  async #ask(): Promise<void> {
    const found = await ensureLineage(this.#service);
    if ("problem" in found || found.name === undefined) this.#learning = null;
    else if (found.name !== this.name) {
      this.name = found.name;
      // Without the note, the next start only has to ask again. So a full store is no error.
      this.#notes?.save(NOTE, Buffer.from(found.name), () => undefined);
    }
  }
}
