/**
 * What transactions store in a key's entry beside its value, and the bytes of these fields. Entries and messages use the
 * same bytes, so they are validated when they are read. docs/internals/transactions.md has the rules.
 */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { type Key, rawKey } from "../base/key.ts";
import { type Content, KINDS } from "./content.ts";

/** One attempt to commit several keys. The state of its primary key alone shows its outcome (T4). */
export interface Transaction {
  /** Begins with the name of the writer, and is never used again. */
  readonly id: string;
  readonly primary: Key;
  /** The state of the primary key on which the transaction is based. */
  readonly stamp: number;
  readonly position: number;
  /** Other nodes wait this long for the decision before they abort the transaction. */
  readonly graceMs: number;
}

/** Lets any node find the outcome of a transaction, also after its last intent has ended (H4). */
export interface Receipt {
  readonly transaction: Transaction;
  /** A stamp of its witness from before the decision. */
  readonly witnessStamp: number;
}

/** The new content of a key. Null deletes the key. */
export type Next = Content | null | "unchanged";

/** Keeps a key unchanged until the transaction is decided. With "unchanged" it is a read intent. */
export interface Intent {
  readonly transaction: Transaction;
  readonly next: Next;
  /** Only at the primary key of a staged transaction. */
  readonly roster?: Roster | undefined;
}

/** The other keys of a staged transaction. It is committed when each of them has its intent (T23). */
export interface Roster {
  /** What the record will name, by `packKeys`: the keys with intents, and then perhaps a witness. */
  readonly keys: Uint8Array;
  /** The stamp and the position of the base of each key with an intent. */
  readonly bases: Uint8Array;
}

/** The end of the id of a transaction that takes effect before its decision. */
export const HOLDING = "!";
/** The end of the id of a staged transaction, which holds its keys too. */
export const STAGED = `+${HOLDING}`;

/** The end of the id of a transaction that commits by shares (G1). */
export const BY_SHARES = "=";

export function isOfShares({ id }: Pick<Transaction, "id">): boolean {
  return id.endsWith(BY_SHARES);
}

export function isStaged({ id }: Pick<Transaction, "id">): boolean {
  return id.endsWith(STAGED);
}

/**
 * Proves that a transaction is committed. At the primary key, it stays while other keys may have write intents. At
 * another key, it stands for an intent that was resolved before the decision, and names the primary key (T24).
 */
export interface TransactionRecord {
  readonly id: string;
  /** Those keys, by `packKeys`. Only a node that finishes the transaction unpacks them. */
  readonly keys: Uint8Array;
}

/** Aborts the transactions with this primary key that are based on at most this position and stamp (T7). */
export interface Barrier {
  readonly position: number;
  /** When the key's stamp is higher, the barrier is not needed any more. */
  readonly stamp: number;
}

export interface Writer {
  /** Names one process, or is PLAIN_WRITES. */
  readonly name: string;
  /** Wall-clock time at which its oldest call arrived. The older writer goes first (T13). */
  readonly sinceMs: number;
}

/** The writer that stands for all operations outside the executor, such as SET and INCR. */
export const PLAIN_WRITES = "";

/** Asks younger writers to wait. Safety never depends on it (C4). */
export interface Claim extends Writer {
  readonly untilMs: number;
}

export interface TransactionFields {
  /** One write intent, or any number of read intents. */
  readonly intents: readonly Intent[];
  readonly records: readonly TransactionRecord[];
  readonly barrier: Barrier | null;
  readonly claim: Claim | null;
}

/** Entries without such fields all share this object, so one comparison tests for them. */
export const NO_FIELDS: TransactionFields = { intents: [], records: [], barrier: null, claim: null };

export const MAX_CLAIM_MS = 1000;
/** Fields of this size fit into an entry beside the largest value. While they are larger, nothing is added. */
export const SPARE_BYTES = 32 << 10;
/** Upper bound for the numbers and lengths in one intent or record. */
const NUMBERS_BYTES = 48;

export function normalized(fields: TransactionFields): TransactionFields {
  return isPinning(fields) || fields.barrier !== null || fields.claim !== null ? fields : NO_FIELDS;
}

/** True if the key must not be forgotten, because a transaction is not finished (T15). */
export function isPinning({ intents, records }: TransactionFields): boolean {
  return intents.length > 0 || records.length > 0;
}

export function isCrowded({ intents, records }: TransactionFields): boolean {
  let bytes = 0;
  for (const { transaction, roster } of intents) {
    bytes += NUMBERS_BYTES + transaction.id.length + transaction.primary.length;
    if (roster !== undefined) bytes += roster.keys.length + roster.bases.length;
  }
  for (const { id, keys } of records) bytes += NUMBERS_BYTES + id.length + keys.length;
  return bytes > SPARE_BYTES;
}

/** What the key holds if its write intent commits; "unchanged" if it has none. */
export function intendedOf({ intents }: TransactionFields): Next {
  const first = intents.length === 0 ? undefined : intents[0];
  return first === undefined ? "unchanged" : first.next;
}

/** The claim, unless it has ended. One that ends too far ahead was made by a wrong clock, and does not count. */
export function claimAt({ claim }: TransactionFields, wallMs: number): Claim | null {
  return claim !== null && wallMs < claim.untilMs && claim.untilMs - wallMs <= 2 * MAX_CLAIM_MS ? claim : null;
}

/** True if plain writes of the key have to wait (T8). */
export function blocksWrites(fields: TransactionFields, wallMs: number): boolean {
  if (fields === NO_FIELDS) return false;
  const claim = claimAt(fields, wallMs);
  return fields.intents.length > 0 || (claim !== null && claim.name !== PLAIN_WRITES) || isCrowded(fields);
}

/**
 * - committed: the primary key has the record
 * - undecided: the transaction can still commit
 * - aborted: it has not committed and never will
 * - over: it is aborted, or it has committed and has no write intent left
 */
export type Verdict = "committed" | "undecided" | "aborted" | "over";

/** What the stamp and the fields of the primary key say about a transaction (T4). */
export function verdictOf(transaction: Transaction, stamp: number, fields: TransactionFields): Verdict {
  if (fields.records.some(({ id }) => id === transaction.id)) return "committed";
  if (stamp > transaction.stamp) return "over";
  // A barrier beside a staged intent came after it, and is meant for another transaction (T23).
  return isBarred(transaction, fields) && !hasStagedIntent(transaction, fields) ? "aborted" : "undecided";
}

export function isBarred({ stamp, position }: Barrier, { barrier }: TransactionFields): boolean {
  return barrier !== null && barrier.position >= position && barrier.stamp >= stamp;
}

export function hasStagedIntent({ id }: Transaction, { intents }: TransactionFields): boolean {
  return id.endsWith(STAGED) && intents.some(({ transaction }) => transaction.id === id);
}

export function rosterOf(named: readonly Key[], bases: readonly Barrier[]): Roster {
  const out = new ByteWriter();
  for (const { stamp, position } of bases) {
    out.varint(stamp);
    out.varint(position);
  }
  return { keys: packKeys(named), bases: out.copy() };
}

/** The transaction as each key of its roster sees it: with that key and its base in place of the primary key's. */
export function partsOf(transaction: Transaction, { keys, bases }: Roster): Transaction[] {
  const reader = new ByteReader(bases);
  const parts: Transaction[] = [];
  for (const primary of unpackKeys(keys)) {
    if (reader.remaining > 0)
      parts.push({ ...transaction, primary, stamp: reader.varint(), position: reader.varint() });
  }
  return parts;
}

export function packKeys(keys: readonly Key[]): Uint8Array {
  const out = new ByteWriter();
  for (const key of keys) out.latin1(key);
  return out.copy();
}

export function unpackKeys(bytes: Uint8Array): Key[] {
  const reader = new ByteReader(bytes);
  const keys: Key[] = [];
  while (reader.remaining > 0 && !reader.failed) keys.push(rawKey(reader.latin1()));
  return reader.failed ? keys.slice(0, -1) : keys;
}

const NEXT_UNCHANGED = 0;
const NEXT_DELETED = 1;
/** Plus the index of the kind. */
const NEXT_CONTENT = 2;
/** Stands before a roster, in place of the shape of the new content. */
const HAS_ROSTER = 0xff;
const HAS_BARRIER = 1;
const HAS_CLAIM = 2;

/** Reads a length and that many bytes, as a view or as a copy. */
type ReadBytes = (reader: ByteReader) => Uint8Array;

export function writeNext(out: ByteWriter, next: Next): void {
  if (next === "unchanged") out.u8(NEXT_UNCHANGED);
  else if (next === null) out.u8(NEXT_DELETED);
  else {
    out.u8(NEXT_CONTENT + KINDS.indexOf(next.kind));
    out.varint(next.expiryMs);
    out.blob(next.value);
  }
}

export function readNext(reader: ByteReader, readBytes: ReadBytes): Next {
  const shape = reader.u8();
  if (shape === NEXT_UNCHANGED) return "unchanged";
  if (shape === NEXT_DELETED) return null;
  const kind = KINDS[shape - NEXT_CONTENT];
  if (kind === undefined) reader.failed = true;
  return { kind: kind ?? "string", expiryMs: reader.varint(), value: readBytes(reader) };
}

export function writeTransaction(out: ByteWriter, transaction: Transaction): void {
  out.latin1(transaction.id);
  out.latin1(transaction.primary);
  out.varint(transaction.stamp);
  out.varint(transaction.position);
  out.varint(transaction.graceMs);
}

export function readTransaction(reader: ByteReader): Transaction {
  return {
    id: reader.latin1(),
    primary: rawKey(reader.latin1()),
    stamp: reader.varint(),
    position: reader.varint(),
    graceMs: reader.varint(),
  };
}

export function writeFields(out: ByteWriter, { intents, records, barrier, claim }: TransactionFields): void {
  out.varint(intents.length);
  for (const { transaction, next, roster } of intents) {
    writeTransaction(out, transaction);
    if (roster !== undefined) {
      out.u8(HAS_ROSTER);
      out.blob(roster.keys);
      out.blob(roster.bases);
    }
    writeNext(out, next);
  }
  out.varint(records.length);
  for (const { id, keys } of records) {
    out.latin1(id);
    out.blob(keys);
  }
  out.u8((barrier === null ? 0 : HAS_BARRIER) | (claim === null ? 0 : HAS_CLAIM));
  if (barrier !== null) {
    out.varint(barrier.position);
    out.varint(barrier.stamp);
  }
  if (claim !== null) {
    out.latin1(claim.name);
    out.varint(claim.sinceMs);
    out.varint(claim.untilMs);
  }
}

function readRoster(reader: ByteReader, readBytes: ReadBytes): Roster | undefined {
  const { position } = reader;
  if (reader.u8() === HAS_ROSTER) return { keys: readBytes(reader), bases: readBytes(reader) };
  if (!reader.failed) reader.rewind(position);
  return undefined;
}

export function readFields(reader: ByteReader, readBytes: ReadBytes): TransactionFields {
  const intents: Intent[] = [];
  for (let left = reader.varint(); left > 0 && !reader.failed; left--) {
    const transaction = readTransaction(reader);
    const roster = readRoster(reader, readBytes);
    intents.push({ transaction, next: readNext(reader, readBytes), roster });
  }
  const records: TransactionRecord[] = [];
  for (let left = reader.varint(); left > 0 && !reader.failed; left--) {
    records.push({ id: reader.latin1(), keys: readBytes(reader) });
  }
  const has = reader.u8();
  const barrier = (has & HAS_BARRIER) === 0 ? null : { position: reader.varint(), stamp: reader.varint() };
  const claim =
    (has & HAS_CLAIM) === 0 ? null : { name: reader.latin1(), sinceMs: reader.varint(), untilMs: reader.varint() };
  const isWriteShared = intents.length > 1 && intents.some(({ next }) => next !== "unchanged");
  if (has > HAS_BARRIER + HAS_CLAIM || isWriteShared) reader.failed = true;
  return normalized({ intents, records, barrier, claim });
}

/** True if an older writer has claimed the key. */
export function mustYield(fields: TransactionFields, { name, sinceMs }: Writer, wallMs: number): boolean {
  const claim = claimAt(fields, wallMs);
  if (claim === null || claim.name === name) return false;
  return claim.sinceMs < sinceMs || (claim.sinceMs === sinceMs && claim.name < name);
}
