/**
 * The register of a hash range: a key of the cluster that decides each attempt once (F5, F6). It is an ordinary key,
 * which this file reads and writes as any client does.
 */
import { clusterKey, type Key } from "../../base/key.ts";
import { decodeRegister, encodeRegister, HASH_RANGES, type RegisterValue } from "../../codec/collection.ts";
import type { Store } from "../../storage/store.ts";
import { IGNORE_REPLIES } from "../../values/keys.ts";
import { NO_EXPIRY, type ReadOutcome, type WriteOutcome } from "../../values/operation.ts";
import type { CollectionHost } from "./host.ts";

/** A register as it was read. `version` is 0 if it was never written. */
export interface RegisterState extends RegisterValue {
  readonly version: number;
}

export class Registers {
  readonly #host: CollectionHost;

  constructor(host: CollectionHost) {
    this.#host = host;
  }

  /** Calls `done` once, with null if no majority answered in time. */
  read(range: number, done: (state: RegisterState | null) => void): void {
    const onRead = (_tag: number, outcome: ReadOutcome): void => {
      if (outcome.status !== "ok") done(null);
      else if (!outcome.found) done({ attempt: 0, horizon: 0, version: 0 });
      else {
        const value = decodeRegister(outcome.value);
        if (value === null) this.#host.onAlarm(`the register of hash range ${String(range)} is unreadable`);
        done(value === null ? null : { ...value, version: outcome.version });
      }
    };
    this.#host.keys.read(registerKey(range), { ...IGNORE_REPLIES, onRead }, 0);
  }

  /**
   * Decides an attempt, if the register still has `version`. `done` gets true if this write decided the attempt.
   * Otherwise another replica has decided it, or the outcome is unknown.
   */
  decide(range: number, value: RegisterValue, version: number, done: (decided: boolean) => void): void {
    const operation = {
      kind: "set",
      value: encodeRegister(value),
      expiryMs: NO_EXPIRY,
      condition: { kind: "version", version },
      returnOld: false,
    } as const;
    const onWrite = (_tag: number, { status }: WriteOutcome): void => done(status === "ok");
    this.#host.keys.write(registerKey(range), operation, { ...IGNORE_REPLIES, onWrite }, 0);
  }
}

export function registerKey(range: number): Key {
  return clusterKey(`horizon-${String(range)}`);
}

/** Number of registers that each call of `look` examines, except for the first call. */
const LOOKED_AT = 256;

/** Counts the registers that this replica holds. A register is never deleted. */
export class HeldRegisters {
  readonly #store: Store;
  readonly #keyOf: (number: number) => Key;
  /** By number: 1 = held. */
  readonly #held: Uint8Array;
  #looks = 0;
  count = 0;

  /** By default, those of the hash ranges. */
  constructor(store: Store, total = HASH_RANGES, keyOf: (number: number) => Key = registerKey) {
    this.#store = store;
    this.#keyOf = keyOf;
    this.#held = new Uint8Array(total);
  }

  /**
   * Updates the count. The first call examines all registers, and each later call up to LOOKED_AT of the missing ones.
   */
  look(): void {
    const total = this.#held.length;
    const end = this.#looks + total;
    for (let left = this.#looks === 0 ? total : LOOKED_AT; left > 0 && this.#looks < end; this.#looks++) {
      const number = this.#looks % total;
      if (this.#held[number] === 1) continue;
      left--;
      if (this.#store.newest(this.#keyOf(number)) === null) continue;
      this.#held[number] = 1;
      this.count++;
    }
  }
}
