/**
 * Messages for the collection of dead keys (docs/internals/forgetting.md), and the value of a register. Each message
 * names a hash range. `token` is drawn for each attempt: an answer belongs to the attempt whose token it repeats.
 */
import type { ByteReader } from "../base/cursor.ts";
import { type KeyState, keyState } from "./anti-entropy.ts";
import { checked, choice, flag, type Format, list, messages, optional, readMessage, record, varint } from "./format.ts";
import { byDatabase, type FlushState, flushState } from "./flush.ts";

/** The keys of a group are divided into this many hash ranges. */
export const HASH_RANGES = 4096;

/**
 * Asks the receiver to begin no new write in the hash range for a short time. It answers "held" when no write is in
 * flight there (F3).
 */
export interface HoldMessage {
  readonly type: "hold";
  readonly range: number;
  readonly token: number;
}

export interface HeldMessage {
  readonly type: "held";
  readonly range: number;
  readonly token: number;
}

/** Asks the receiver to freeze the hash range until the attempt is decided, and to report what it holds there (F4). */
export interface FreezeMessage {
  readonly type: "freeze";
  readonly range: number;
  /** Identifies the attempt, and is also the seed of the sums in the answer. */
  readonly token: number;
  readonly attempt: number;
  readonly horizon: number;
  /** Values with an expiry time at or before this second are dead (F12). */
  readonly cutoff: number;
}

/** What a frozen replica holds (F5). Equal sums mean the same keys with the same entries. */
export interface SurveyMessage {
  readonly type: "survey";
  readonly range: number;
  readonly token: number;
  /** Number of the sender's last loss. */
  readonly loss: number;
  readonly horizon: number;
  /** The highest position of any key. */
  readonly highest: number;
  readonly sums: readonly [number, number, number, number];
  /** Number of dead keys. */
  readonly dead: number;
}

export const REFUSALS = ["busy", "differs", "clock", "learner", "lost", "level"] as const;
export type CollectionRefusal = (typeof REFUSALS)[number];

/** The sender did not freeze. */
export interface FreezeRefusedMessage {
  readonly type: "freeze-refused";
  readonly range: number;
  readonly token: number;
  readonly reason: CollectionRefusal;
}

/** How an attempt has ended: the new value of the register of the hash range (F7). */
export interface DecidedMessage extends RegisterValue {
  readonly type: "decided";
  readonly range: number;
}

/** A replica that lost all state asks for the horizons (F14). `loss`: its last loss, as in anti-entropy. */
export interface HorizonsQuery {
  readonly type: "horizons-query";
  readonly loss: number;
  /** Hash ranges whose registers the sender wants to vote for again. */
  readonly registers: readonly number[];
}

/** What the sender holds of the register of a hash range; null = nothing. */
export interface HeldRegister {
  readonly range: number;
  readonly state: KeyState | null;
}

export interface HorizonsReply {
  readonly type: "horizons";
  readonly loss: number;
  /** The sender has lost all state too, and may have voted for registers that it does not list. */
  readonly open: boolean;
  /** The hash ranges whose horizon is above 0, each with its horizon, sorted by range. */
  readonly horizons: readonly (readonly [range: number, horizon: number])[];
  /** Hash ranges that are frozen at the sender, each with the attempt for which it is frozen. */
  readonly frozen: readonly (readonly [range: number, attempt: number])[];
  /** The registers that the query named. */
  readonly registers: readonly HeldRegister[];
  readonly flushes: FlushNotes;
}

export interface FlushNotes {
  readonly state: FlushState;
  /** By database, the attempt to flush it for which the sender is frozen, or 0. */
  readonly frozen: readonly number[];
}

/** What the sender knows of flushes (E5). */
export interface FlushesMessage {
  readonly type: "flushes";
  readonly state: FlushState;
  readonly isAnswer: boolean;
}

export type CollectionMessage =
  | HoldMessage
  | HeldMessage
  | FreezeMessage
  | SurveyMessage
  | FreezeRefusedMessage
  | DecidedMessage
  | HorizonsQuery
  | HorizonsReply
  | FlushesMessage;

const range = checked(varint, (value) => value < HASH_RANGES);

const pair: Format<readonly [range: number, number: number]> = {
  write: (out, [first, second]) => {
    out.varint(first);
    out.varint(second);
  },
  read: (reader) => [range.read(reader), reader.varint()],
};

const sums: Format<SurveyMessage["sums"]> = {
  write: (out, all) => {
    for (const sum of all) out.u32(sum);
  },
  read: (reader) => [reader.u32(), reader.u32(), reader.u32(), reader.u32()],
};

const notes = record<FlushNotes>({ state: flushState, frozen: byDatabase });

/** The order of the types and of their fields is part of the wire format: append only. */
const FORMAT = messages<CollectionMessage>({
  hold: record({ range, token: varint }),
  held: record({ range, token: varint }),
  freeze: record({ range, token: varint, attempt: varint, horizon: varint, cutoff: varint }),
  survey: record({ range, token: varint, loss: varint, horizon: varint, highest: varint, sums, dead: varint }),
  "freeze-refused": record({ range, token: varint, reason: choice(REFUSALS) }),
  decided: record({ range, attempt: varint, horizon: varint }),
  "horizons-query": record({ loss: varint, registers: list(range, HASH_RANGES) }),
  horizons: record<Omit<HorizonsReply, "type">>({
    loss: varint,
    open: flag,
    horizons: list(pair, HASH_RANGES),
    frozen: list(pair, HASH_RANGES),
    registers: list(record({ range, state: optional(keyState) }), HASH_RANGES),
    flushes: notes,
  }),
  flushes: record({ state: flushState, isAnswer: flag }),
});

export const encodeCollection = FORMAT.write;

/** Null for a malformed message. The reader has failed then. */
export function decodeCollection(reader: ByteReader): CollectionMessage | null {
  return readMessage(FORMAT, reader);
}

/** A register: the last attempt that was decided, and the horizon since then. */
export interface RegisterValue {
  readonly attempt: number;
  readonly horizon: number;
}

export function encodeRegister({ attempt, horizon }: RegisterValue): Uint8Array {
  return Uint8Array.from(`${attempt} ${horizon}`, (character: string) => character.charCodeAt(0));
}

/** Null if the bytes are not the value of a register. */
export function decodeRegister(value: Uint8Array): RegisterValue | null {
  const match = /^([0-9]{1,16}) ([0-9]{1,16})$/.exec(String.fromCharCode(...value.subarray(0, 40)));
  if (match === null) return null;
  const [attempt, horizon] = [Number(match[1]), Number(match[2])];
  return Number.isSafeInteger(attempt) && Number.isSafeInteger(horizon) ? { attempt, horizon } : null;
}
