/** The key whose conditional writes decide each attempt to flush (E4). */
import { settingKey } from "../../base/key.ts";
import { type Task, waitFor } from "../../base/task.ts";
import { decodeFlushes, encodeFlushes, type FlushState, joinFlushes, NO_FLUSHES } from "../../codec/flush.ts";
import { IGNORE_REPLIES, type Keys } from "../../values/keys.ts";
import { NO_EXPIRY, type ReadOutcome, type WriteOutcome } from "../../values/operation.ts";
import { PURPOSE } from "../../values/purpose.ts";

const KEY = settingKey("flushes");

export interface RegisterState {
  readonly state: FlushState;
  readonly version: number;
}

export class FlushRegister {
  readonly #keys: Keys;
  readonly #known: () => FlushState;

  /** `known`: what this node has learned. It is newer than the register only if an operator has accepted its loss. */
  constructor(keys: Keys, known: () => FlushState) {
    this.#keys = keys;
    this.#known = known;
  }

  /** A string says why the register cannot be read. */
  read(done: (result: RegisterState | string) => void): void {
    const known = this.#known();
    const onRead = (_tag: number, read: ReadOutcome): void => {
      if (read.status !== "ok") {
        done(`${read.code} ${read.message}`);
        return;
      }
      const stored = read.found ? decodeFlushes(read.value) : NO_FLUSHES;
      if (stored === null) done("CORRUPT the record of earlier flushes is unreadable");
      else done({ state: joinFlushes(stored, known), version: read.found ? read.version : 0 });
    };
    this.#keys.read(KEY, { ...IGNORE_REPLIES, onRead }, 0);
  }

  *write({ version }: RegisterState, next: FlushState): Task<WriteOutcome> {
    const condition = { kind: "version", version } as const;
    const set = { kind: "set", value: encodeFlushes(next), expiryMs: NO_EXPIRY, condition, returnOld: false } as const;
    const operation = { ...set, purpose: PURPOSE.removes }; // a flush is the way out of a full node
    return yield* waitFor<WriteOutcome>((done) =>
      this.#keys.write(KEY, operation, { ...IGNORE_REPLIES, onWrite: (_tag, outcome) => done(outcome) }, 0),
    );
  }

  /** Ends the attempt without a flush, unless it has ended. Returns a state after it, or null if that is not known. */
  *end(attempt: number): Task<FlushState | null> {
    for (;;) {
      const read = yield* waitFor<RegisterState | string>((done) => this.read(done));
      if (typeof read === "string") return null;
      if (read.state.attempts >= attempt) return read.state;
      const next = { ...read.state, attempts: attempt };
      const { status } = yield* this.write(read, next);
      if (status !== "failed") return status === "ok" ? next : null;
    }
  }
}
