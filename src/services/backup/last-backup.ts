/** When the last complete backup began of which this node was told. A note keeps that over a restart. */
import { z } from "zod";
import type { Clock } from "../../base/clock.ts";
import type { NodeNotes } from "../../node/node-notes.ts";
import { decodeMessage, encodeMessage } from "../common/node-message.ts";

const NOTE = "last-backup";
const noteShape = z.object({ startedMs: z.number() });

export interface LastBackupHost {
  readonly clock: Clock;
  readonly notes?: Pick<NodeNotes, "read" | "save"> | undefined;
}

export class LastBackup {
  readonly #host: LastBackupHost;
  #startedMs: number | undefined;

  constructor(host: LastBackupHost) {
    this.#host = host;
    host.notes?.read(NOTE, (note) => {
      if (note !== null) this.#startedMs ??= decodeMessage(noteShape, note)?.startedMs;
    });
  }

  /** Infinity: there was none. */
  get ageSeconds(): number {
    return Math.max(0, Math.round((this.#host.clock.wallMs() - (this.#startedMs ?? -Infinity)) / 1000));
  }

  /** If the note cannot be written, the backup only seems older after a restart. */
  onCompleted(ageMs: number): void {
    this.#startedMs = this.#host.clock.wallMs() - ageMs;
    this.#host.notes?.save(NOTE, encodeMessage({ startedMs: this.#startedMs }), () => undefined);
  }
}
