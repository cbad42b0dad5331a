/** Joint commits as bytes: the commit itself, which is also the value of its record, and the messages. */
import { assert } from "../base/assert.ts";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import { copyOfBytes } from "../base/small-bytes.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import { decodeEntry, type Entry, isAbsent } from "../paxos/entry.ts";
import { readDataKey, readOwnBytes } from "./fields.ts";
import {
  blob,
  checked,
  choice,
  dataKey,
  flag,
  type Format,
  list,
  messages,
  readMessage,
  record,
  text,
  varint,
} from "./format.ts";

/** A place in the series of one coordinator's commits. A higher incarnation comes later. */
export interface Serial {
  readonly incarnation: number;
  readonly sequence: number;
}

export const NO_SERIAL: Serial = { incarnation: 0, sequence: 0 };

export function isAfter(a: Serial, b: Serial): boolean {
  return a.incarnation === b.incarnation ? a.sequence > b.sequence : a.incarnation > b.incarnation;
}

export interface CommitId extends Serial {
  readonly coordinator: ReplicaId;
}

export function isSame(a: CommitId, b: CommitId): boolean {
  return a.sequence === b.sequence && a.coordinator === b.coordinator && a.incarnation === b.incarnation;
}

export interface Part {
  readonly key: Key;
  /** The position of the key's chosen entry on which the commit is based. */
  readonly position: number;
  /** The entry for the next position. Null: the key is only read. */
  readonly entry: Entry | null;
}

export interface CommitFields {
  readonly id: CommitId;
  /** The replicas to which the commit is sent, and its coordinator, as a set (quorum.ts). */
  readonly members: number;
  /** By replica, the loss number that the coordinator has bound (J7). */
  readonly losses: readonly number[];
  /** When its oldest call arrived (T13). */
  readonly sinceMs: number;
  /** When the first of its bases expires, 0 = never. */
  readonly expiryMs: number;
  /** It only overwrites its keys, so it can be tried again on any newer entries (J8). */
  readonly isBlind: boolean;
  readonly parts: readonly Part[];
  /** Makes the commit a share: for each part, its entry under the verdict "intents", by `packEntries` (G1). */
  readonly intents: Uint8Array | null;
}

/** What the origin of a decision gets if that commits. The holders keep it in memory, in case the coordinator fails (G8). */
export interface KeptAnswer {
  /** The id of the transaction. */
  readonly transaction: string;
  /** By `packAnswer`. */
  readonly bytes: Uint8Array;
}

export interface Commit extends CommitFields {
  readonly bytes: Uint8Array;
  /** It is no part of `bytes`, and needs level 19. */
  readonly answer?: KeptAnswer;
}

const FORMAT = 1;
const FORMAT_OF_SHARE = 2;
const NO_BYTES = new Uint8Array(0);
/** Each message has an id, so this format is written by hand. */
const idFormat = checked<CommitId>(
  {
    write: (out, { coordinator, incarnation, sequence }) => {
      out.varint(coordinator);
      out.varint(incarnation);
      out.varint(sequence);
    },
    read: (reader) => ({ coordinator: reader.varint(), incarnation: reader.varint(), sequence: reader.varint() }),
  },
  ({ sequence }) => sequence > 0,
);
const numbers = list(varint);
const scratch = new ByteWriter(4096);

export function makeCommit({ id, members, losses, sinceMs, expiryMs, isBlind, parts, intents }: CommitFields): Commit {
  const out = scratch;
  out.reset();
  out.u8(intents === null ? FORMAT : FORMAT_OF_SHARE);
  idFormat.write(out, id);
  out.varint(members);
  numbers.write(out, losses);
  out.varint(sinceMs);
  out.varint(expiryMs);
  flag.write(out, isBlind);
  if (intents !== null) out.blob(intents);
  for (const { key, position, entry } of parts) {
    out.latin1(key);
    out.varint(position);
    out.blob(entry?.bytes ?? NO_BYTES);
  }
  return { id, members, losses, sinceMs, expiryMs, isBlind, parts, intents, bytes: copyOfBytes(out.view()) };
}

/** The commit of a group of one is neither stored nor sent, so it has no bytes (J9). */
export function loneCommit({ id, members, losses, sinceMs, expiryMs, isBlind, parts }: CommitFields): Commit {
  return { id, members, losses, sinceMs, expiryMs, isBlind, parts, intents: null, bytes: NO_BYTES };
}

export function withAnswer(commit: Commit, answer: KeptAnswer): Commit {
  const { id, members, losses, sinceMs, expiryMs, isBlind, parts, intents, bytes } = commit;
  return { id, members, losses, sinceMs, expiryMs, isBlind, parts, intents, bytes, answer };
}

export function packEntries(entries: readonly Entry[]): Uint8Array {
  scratch.reset();
  for (const { bytes } of entries) scratch.blob(bytes);
  return copyOfBytes(scratch.view());
}

/** A share can end with an intent on a key that it only reads (G1). */
export function mayWrite({ intents }: Commit, { entry }: Part): boolean {
  return entry !== null || intents !== null;
}

/** The parts with the entries that a verdict makes chosen. Few shares end as intents, so those are decoded only here. */
export function partsUnder({ parts, intents }: Commit, verdict: "commit" | "intents"): readonly Part[] {
  if (verdict === "commit") return parts;
  assert(intents !== null, "only a share ends as intents");
  const reader = new ByteReader(intents);
  return parts.map(({ key, position }) => {
    const entry = decodeEntry(reader.blob());
    assert(entry?.position === position + 1, "a share has an intent for each of its keys");
    return { key, position, entry };
  });
}

/** Null if the bytes are no commit. Its entries are views of them, so nobody may overwrite them. */
export function decodeCommit(bytes: Uint8Array): Commit | null {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  if (format !== FORMAT && format !== FORMAT_OF_SHARE) return null;
  const [id, members, losses] = [idFormat.read(reader), reader.varint(), numbers.read(reader)];
  const [sinceMs, expiryMs, isBlind] = [reader.varint(), reader.varint(), flag.read(reader)];
  const intents = format === FORMAT_OF_SHARE ? reader.blob() : null;
  const parts: Part[] = [];
  while (reader.remaining > 0 && !reader.failed) {
    const key = readDataKey(reader);
    const position = reader.varint();
    const entryBytes = reader.blob();
    const entry = entryBytes.length === 0 ? null : decodeEntry(entryBytes);
    if (entryBytes.length > 0 && (entry?.position !== position + 1 || isAbsent(entry))) return null;
    parts.push({ key, position, entry });
  }
  const isValid = !reader.failed && id.coordinator < losses.length && members < 2 ** losses.length;
  return isValid ? { id, members, losses, sinceMs, expiryMs, isBlind, parts, intents, bytes } : null;
}

/**
 * Why a replica does not hold a commit.
 * - "older": an older commit holds one of the keys.
 * - "changed": a key has gone on from its base.
 * - "unfit": any other reason.
 */
export type Refusal = "older" | "changed" | "unfit";

/**
 * "not-held" is final: the replica will never hold the commit. "lost": the commit is from before the loss of its disk.
 * "at-work": the coordinator is still finding the verdict. It testifies on its own hold separately.
 */
export type Testimony = "held" | "not-held" | "lost" | "at-work";

/** "commit" makes the entries of the parts chosen. Only a share can get "intents" (G2). */
export type Verdict = "abort" | "commit" | "intents";

/** What a register has for a commit. "sure": the share has no verdict yet, but that cannot be "abort" (G2). */
export type Ruling = Verdict | "sure";

/** Their order is part of the formats. */
export const RULINGS: readonly [Ruling, ...Ruling[]] = ["abort", "commit", "intents", "sure"];
const ruling = choice(RULINGS);

export type JointMessage =
  | { readonly type: "hold"; readonly commit: Commit }
  | { readonly type: "vote"; readonly id: CommitId; readonly vote: "held" | Refusal }
  /** Only a replica itself gets "sure", from its register. */
  | { readonly type: "verdict"; readonly id: CommitId; readonly verdict: Ruling }
  /** `loss`: what the commit names for the receiver. */
  | { readonly type: "inquiry"; readonly id: CommitId; readonly loss: number }
  | { readonly type: "testimony"; readonly id: CommitId; readonly testimony: Testimony }
  /** By replica and coordinator, up to where the sender knows all commits to be settled (J6). It `asks` for the same in return. */
  | { readonly type: "settled"; readonly reports: readonly (readonly Serial[])[]; readonly asks: boolean }
  /** A blind request of the sender waits for one of its keys, and will begin when that is free (J8). Without keys: no longer. */
  | { readonly type: "waiting"; readonly sinceMs: number; readonly keys: readonly Key[] };

const UNREADABLE: Commit = makeCommit({
  ...{ id: { coordinator: 0, ...NO_SERIAL }, members: 0, losses: [] },
  ...{ sinceMs: 0, expiryMs: 0, isBlind: false, parts: [], intents: null },
});

const keptAnswer = record<KeptAnswer>({ transaction: text, bytes: blob });

/** No commit is empty. So an empty one announces an answer, behind which the commit follows. */
const commitFormat: Format<Commit> = {
  write: (out, { bytes, answer }) => {
    if (answer !== undefined) {
      out.blob(NO_BYTES);
      keptAnswer.write(out, answer);
    }
    out.shared(bytes);
  },
  read: (reader) => {
    const first = readOwnBytes(reader);
    const answer = first.length === 0 ? keptAnswer.read(reader) : null;
    const commit = decodeCommit(answer === null ? first : readOwnBytes(reader));
    if (commit === null) reader.failed = true;
    return commit === null ? UNREADABLE : answer === null ? commit : withAnswer(commit, answer);
  },
};

/** The order of the types and of their fields is part of the wire format: append only. */
const MESSAGES = messages<JointMessage>({
  hold: record({ commit: commitFormat }),
  vote: record({ id: idFormat, vote: choice(["held", "older", "changed", "unfit"]) }),
  verdict: record({ id: idFormat, verdict: ruling }),
  inquiry: record({ id: idFormat, loss: varint }),
  testimony: record({ id: idFormat, testimony: choice(["held", "not-held", "lost", "at-work"]) }),
  settled: record({ reports: list(list(record<Serial>({ incarnation: varint, sequence: varint }))), asks: flag }),
  waiting: record({ sinceMs: varint, keys: list(dataKey) }),
});

export const encodeJoint = MESSAGES.write;

/** Null for a message that is malformed, or does not fit a group of `replicas`. */
export function decodeJoint(reader: ByteReader, replicas: number): JointMessage | null {
  const message = readMessage(MESSAGES, reader);
  if (message === null) return null;
  if (message.type === "waiting") return message;
  if (message.type === "hold") return message.commit.losses.length === replicas ? message : null;
  if (message.type === "settled")
    return [message.reports, ...message.reports].every(({ length }) => length === replicas) ? message : null;
  return message.id.coordinator < replicas ? message : null;
}
